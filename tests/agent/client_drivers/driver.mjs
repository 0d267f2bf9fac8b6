// driver.mjs recipe|default|fetch URL: sends a POST for each line of its input, and prints the line with the result.
import http from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { request } from "./services.mjs";

const [mode, url] = process.argv.slice(2);

async function post() {
  const limited = { method: "POST", signal: AbortSignal.timeout(10_000) };
  if (mode === "fetch") return (await fetch(url, limited)).text();
  return text(await new Promise((resolve, reject) => {
    const sent = mode === "recipe" ? request(url, { method: "POST" }, resolve) : http.request(url, limited, resolve);
    sent.on("error", reject).end();
  }));
}

for await (const line of createInterface(process.stdin)) {
  post().then((body) => console.log(line, "ok", body), (error) => console.log(line, "failed", error.message));
}
