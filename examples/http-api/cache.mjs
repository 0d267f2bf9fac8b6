#!/usr/bin/env node
// A cache that follows its cluster. Type `store KEY` or `invalidate KEY`. See docs/http-api.md.
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

const cache = new Set();
let peers = new Map(); // only the healthy ones: an unreachable peer stays listed, but must get no traffic
const headers = { Authorization: `Bearer ${process.env.SERF_RPC_AUTH ?? "none"}` };

async function agent(method, path, body) {
  const url = `http://${process.env.SERF_RPC_ADDR ?? "127.0.0.1:7373"}/v1/${path}`;
  const response = await fetch(url, { method, headers, body });
  if (!response.ok) console.log("refused:", (await response.clone().json()).error);
  return response;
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
  const { body } = await agent("GET", "watch?event=invalidate&event=size");
  for await (const line of createInterface(Readable.fromWeb(body))) {
    if (line.startsWith("data: ")) await handle(JSON.parse(line.slice(6)));
    else if (line.startsWith("id: ")) headers["Last-Event-ID"] = line.slice(4);
  }
}

(async () => {
  for (; ; await sleep(1000)) await watch().catch(() => {}); // it fails while the agent restarts
})();
for await (const line of createInterface(process.stdin)) {
  const [, command, key] = line.match(/^(\S*) ?(.*)/s);
  if (command === "store") cache.add(key);
  else if (command === "invalidate")
    await agent("POST", "event/invalidate", key).catch((error) => console.log("not sent, try again:", error.message));
}
process.exit();
