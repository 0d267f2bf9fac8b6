// Invalidation by tag, which drops every page that shows a product.
//
//     await getTagged("home", ["product-7", "prices"], renderHome);
//     await tags.invalidate("product-7"); // after a write
//
// Each tag has a random version in a second cache, and the versions are part of the page's key. After an invalidation,
// every process makes up a new version, and its old pages stay unused until they are evicted.
import { randomUUID } from "node:crypto";
import { connect } from "cserf";
import { LRUCache } from "lru-cache";

export const cluster = await connect();
const pages = cluster.cache("pages", new LRUCache({ max: 10_000, ttl: 600_000 }));
export const tags = cluster.cache("tags", new LRUCache({ max: 10_000, ttl: 600_000 }));

/** @param {string} key @param {string[]} names @param {() => {}} load */
export async function getTagged(key, names, load) {
  const versions = await Promise.all(names.map((name) => tags.get(name, () => randomUUID())));
  return pages.get([key, ...versions].join(":"), load);
}
