// Driver recipe|default URL: sends a POST for each line of its input, and prints the line with the result.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;

class Driver {
    static final HttpClient DEFAULT = HttpClient.newHttpClient();

    static String post(boolean recipe, String url) {
        var request = HttpRequest.newBuilder(URI.create(url)).POST(HttpRequest.BodyPublishers.noBody());
        try {
            var response = recipe
                ? Services.send(request)
                : DEFAULT.send(request.timeout(Duration.ofSeconds(10)).build(), HttpResponse.BodyHandlers.ofString());
            return "ok " + response.body();
        } catch (Exception error) {
            return "failed " + error;
        }
    }

    public static void main(String[] words) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line ->
            new Thread(() -> System.out.println(line + " " + post(words[0].equals("recipe"), words[1]))).start());
    }
}
