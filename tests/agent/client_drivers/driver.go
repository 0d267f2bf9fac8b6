// driver recipe|default URL: sends a POST for each line of its input, and prints the line with the result.
package main

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

func post(sender *http.Client, url string) string {
	response, err := sender.Post(url, "text/plain", nil)
	if err != nil {
		return "failed " + err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return "failed " + err.Error()
	}
	return "ok " + string(body)
}

func main() {
	sender := &http.Client{Timeout: 10 * time.Second}
	if os.Args[1] == "recipe" {
		sender = client
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go func(line string) { fmt.Println(line, post(sender, os.Args[2])) }(lines.Text())
	}
}
