// What a strict TypeScript application writes. test_client_conventions.py compiles it.
import { type Cache, connect, CserfError, type Store } from "cserf";
import { MemoryCluster } from "cserf/testing";
import { LRUCache } from "lru-cache";

await using cluster = await connect({ standalone: true });
await using job = cluster.job("scheduler", { start() {}, stop() {} }, { sticky: true, stopTimeout: 20_000 });
export const reason: string | undefined = job.reason;
export const cause: unknown = new CserfError("failed", "busy", { cause: 1 }).cause;

const pages = cluster.cache("pages", new LRUCache<string, string>({ max: 10_000, ttl: 600_000 }), { shareLoads: true });
export const page: string = await pages.get("home", async () => "text");
export const absent: string | undefined = await pages.get("home", () => undefined);
// @ts-expect-error A loader that can find nothing makes the result optional.
export const unchecked: string = await pages.get("home", async () => process.env.PAGE);
// @ts-expect-error The store holds strings.
await pages.get("home", () => 1);

const products = cluster.cache("products", new LRUCache<string, { price: number }>({ max: 10_000 }));
export const price: number = (await products.get("1", async () => ({ price: 1 }))).price;

// Every option accepts undefined, also with exactOptionalPropertyTypes.
const none = undefined;
await using other = await connect({ standalone: true, address: none, token: none, logger: none });
other.cache("pages", new Map(), { shareLoads: none });
other.job("report", { start() {}, stop() {} }, { service: none, tags: none, alive: none, delay: none, stopTimeout: none, sticky: none,
  onStart: none, onStop: none });
await other.peers({ service: none, tags: none });
await other.send("news", none, { signal: none });
await other.ask("size", none, { service: none, tags: none, nodes: none, timeout: none, signal: none });

await using members = new MemoryCluster();
export const queued: number = (await members.connect("web-1", { tags: none, services: { web: 80 } })).queued + pages.hits;

await members.crash("web-1");
await other.closeJobs();

export const untyped: number = await cluster.cache("untyped", new Map()).get("1", () => 1);
export const optional: Cache<string | undefined> = cluster.cache("optional", new Map<string, string | undefined>());
export const nullable = await cluster.cache("nullable", new Map<string, string | null>()).get("1", () => null);
export const explicit: Cache<string> = cluster.cache<string>("explicit", new Map());
export function generic<Value>(store: Store<Value>, value: Value): Promise<Value> {
  store.set("1", value);
  return cluster.cache("generic", store).get("1", () => value);
}
