// A job and a cache in Fastify: node fastify_app.mjs
import { connect } from "cserf";
import Fastify from "fastify";
import { LRUCache } from "lru-cache";
// @ts-ignore: This is your own code.
import { consumeOne, render, save } from "./shop.mjs";

const cluster = await connect();
cluster.job("consumer", async (signal) => {
  while (!signal.aborted) await consumeOne();
});
const pages = cluster.cache("pages", new LRUCache({ max: 10_000, ttl: 600_000 }));

const app = Fastify();
app.get("/pages/:name", async (request) => {
  const { name } = /** @type {{ name: string }} */ (request.params);
  return pages.get(name, () => render(name));
});
app.put("/pages/:name", async (request) => {
  const { name } = /** @type {{ name: string }} */ (request.params);
  await save(name, request.body);
  await pages.invalidate(name);
  return "saved";
});
await app.listen({ host: process.env.HOST ?? "0.0.0.0", port: Number(process.env.PORT ?? 8080) });

// Stop the jobs first, because one with a `service` has only five seconds once the port has closed.
// Close the client after the last request, because a closed client cannot invalidate.
process.once("SIGTERM", async () => {
  await cluster.closeJobs();
  await app.close();
  await cluster.close();
  process.exit();
});
