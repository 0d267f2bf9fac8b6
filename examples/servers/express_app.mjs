// A job and a cache in Express: node express_app.mjs
//
// With node:cluster or PM2, run this same program in every worker.
import { connect } from "cserf";
// @ts-ignore: Express has no types of its own.
import express from "express";
import { LRUCache } from "lru-cache";
// @ts-ignore: This is your own code.
import { consumeOne, render, save } from "./shop.mjs";

/** @typedef {(request: { params: { name: string }, body: string }, response: { send(body: unknown): void }) => unknown} Route */

const cluster = await connect();
cluster.job("consumer", async (signal) => {
  while (!signal.aborted) await consumeOne();
});
const pages = cluster.cache("pages", new LRUCache({ max: 10_000, ttl: 600_000 }));

/** @type {{ get(path: string, route: Route): void, put(path: string, parser: unknown, route: Route): void, listen: Function }} */
const app = express();
app.get("/pages/:name", async ({ params: { name } }, response) => {
  response.send(await pages.get(name, () => render(name)));
});
app.put("/pages/:name", express.text(), async ({ params: { name }, body }, response) => {
  await save(name, body);
  await pages.invalidate(name);
  response.send("saved");
});
const server = app.listen(process.env.PORT ?? 8080);

// Stop the jobs first, because one with a `service` has only five seconds once the port has closed.
// Close the client after the last request, because a closed client cannot invalidate.
process.once("SIGTERM", async () => {
  await cluster.closeJobs();
  server.close(async () => {
    await cluster.close();
    process.exit();
  });
});
