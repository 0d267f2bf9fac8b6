#!/usr/bin/env node
// A cache that follows its cluster. Type `store KEY` or `invalidate KEY`. See docs/http-api.md.
import { request } from "node:http";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const cache = new Set();
let peers = new Map(); // only the healthy ones: an unreachable peer stays listed, but must get no traffic
const address = process.env.SERF_RPC_ADDR ?? "127.0.0.1:7373"; // after serf setup: unix:/var/lib/serf/rpc.sock
const headers = { Authorization: `Bearer ${process.env.SERF_RPC_AUTH ?? "none"}` };

async function agent(method, path, body) {
  const socketPath = address.match(/^unix:(.*)/)?.[1];
  const url = `http://${socketPath ? "localhost" : address}/v1/${path}`;
  const response = await new Promise((resolve, reject) => {
    const sent = request(url, { method, headers, socketPath, agent: false, timeout: 45000 }, resolve);
    sent.on("error", reject).on("timeout", () => sent.destroy()).end(body);
  });
  if (response.statusCode >= 400) return console.log("refused:", (await json(response)).error);
  return method === "GET" ? response : response.resume();
}

async function handle({ event, name, payload, id, member, members }) {
  if (event === "reset") cache.clear(); // invalidations may have been missed
  else if (event === "user" && name === "invalidate") cache.delete(payload);
  else if (event === "query" && name === "size") await agent("POST", `response/${id}`, `${cache.size}`);
  else if (event === "members") peers = new Map(members.filter(({ healthy }) => healthy).map(({ name, ip }) => [name, ip]));
  else if (event === "member-up" && member.healthy) peers.set(member.name, member.ip);
  else if (event === "member-up") peers.delete(member.name);
  else if (event === "member-down") peers.delete(name);
  console.log(`${event}: ${peers.size} peers, ${cache.size} keys`);
}

async function watch() {
  const response = await agent("GET", "watch?event=invalidate&event=size");
  if (!response) return;
  for await (const line of createInterface(response)) {
    if (line.startsWith("data: ")) await handle(JSON.parse(line.slice(6)));
    else if (line.startsWith("id: ")) headers["Last-Event-ID"] = line.slice(4);
  }
}

(async () => {
  for (; ; await sleep(1000))
    await watch().catch((error) => console.error(`waiting for the agent at ${address}: ${error.message}`));
})();
for await (const line of createInterface(process.stdin)) {
  const [, command, key] = line.match(/^(\S*) ?(.*)/s);
  if (command === "store") cache.add(key);
  else if (command === "invalidate")
    await agent("POST", "event/invalidate", key).catch((error) => console.log("not sent, try again:", error.message));
}
process.exit();
