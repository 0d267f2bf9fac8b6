// An HTTP client that follows cserf's DNS, for Java 16 or later. README.md has the options for the JVM.
//
// HttpClient looks the name up for each request, so without the JVM's address cache, it follows a drain.
// To get past a dead machine too, it must not reuse connections, which "Connection: close" prevents.
import java.io.IOException;
import java.net.ConnectException;
import java.net.http.*;
import java.time.Duration;
import java.util.concurrent.ExecutionException;

class Services {
    static final HttpClient CLIENT = HttpClient.newBuilder()
        .version(HttpClient.Version.HTTP_1_1)
        .connectTimeout(Duration.ofMillis(250))
        .build();

    static HttpResponse<String> send(HttpRequest.Builder builder) throws IOException, InterruptedException {
        HttpRequest request = builder.setHeader("Connection", "close").timeout(Duration.ofSeconds(10)).build();
        for (int retries = 30; ; retries--) {
            try {
                return CLIENT.sendAsync(request, HttpResponse.BodyHandlers.ofString()).get();
            } catch (ExecutionException failure) {
                // Some connect timeouts differ from a response timeout only by their cause, which send() drops.
                IOException error = failure.getCause() instanceof IOException io ? io : new IOException(failure);
                boolean unsent = error instanceof ConnectException || error.getCause() instanceof ConnectException;
                if (!unsent || retries == 0) throw error;
                Thread.sleep(50);
            }
        }
    }
}
