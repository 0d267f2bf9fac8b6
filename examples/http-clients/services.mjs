// An HTTP client that follows cserf's DNS. Call `request` as you would `http.request`.
//
// `fetch` and the default agent of `http` both reuse connections, so they stay on a drained instance. `fetch` does
// not accept an agent like this one, so for `fetch`, limit the age of connections on the server, as in keepalive.conf.
import http from "node:http";
import net from "node:net";

class RetryingAgent extends http.Agent {
  /** @param {any} options @param {(error: Error | null, socket?: any) => void} done @returns {undefined} */
  createConnection(options, done, retries = 30) {
    const socket = net.connect(options);
    const timer = setTimeout(() => socket.destroy(new Error("connect timeout")), 250);
    /** @param {Error} error */
    const failed = (error) => {
      clearTimeout(timer);
      if (retries === 0) done(error);
      else setTimeout(() => this.createConnection(options, done, retries - 1), 50);
    };
    socket.once("error", failed).once("connect", () => {
      clearTimeout(timer);
      done(null, socket.off("error", failed));
    });
  }
}

const agent = new RetryingAgent({ keepAlive: false });

/** @param {string | URL} url @param {http.RequestOptions} options @param {(response: http.IncomingMessage) => void} onResponse */
export function request(url, options, onResponse) {
  return http.request(url, { agent, signal: AbortSignal.timeout(10_000), ...options }, onResponse);
}
