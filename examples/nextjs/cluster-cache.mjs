// A cache handler for self-hosted Next.js, with which revalidateTag and revalidatePath reach every replica.
//
// Each process keeps its own entries, and only the names of tags are broadcast. Next.js reads and writes
// its cache in separate calls, so the client's get(key, load) cannot protect a page that is invalidated
// while it renders. Instead, a counter orders the invalidations that this process has seen, and an entry
// is valid only if none of its tags has been invalidated since the request that produced it began.
import { serialize } from "node:v8";
import { connect } from "cserf";
import { LRUCache } from "lru-cache";

const SIZE_MAX = 100 * 1024 * 1024;
const TTL_MS = 600_000; // limits how long an entry is stale if an invalidation is lost
const REMEMBERED_TAGS_MAX = 100_000;
const NEVER_VALID = -1;

/** @typedef {{ headers?: Record<string, string> } | null} Value */
/** @typedef {{ tags?: string[], softTags?: string[], cacheControl?: object }} Context */
/** @typedef {{ value: Value, lastModified: number, cacheControl?: object, tags: string[], began: number }} Entry */

/** @type {LRUCache<string, Entry>} */
const entries = new LRUCache({ maxSize: SIZE_MAX, ttl: TTL_MS, sizeCalculation: (entry) => serialize(entry).length });

/** The store of the client's cache. It holds no values, and only records when each tag was deleted. */
class Invalidations {
  count = 0;
  #clearedAt = 0;
  /** @type {Map<string, number>} */
  #deletedAt = new Map();

  get() {}

  set() {}

  /** @param {string} tag */
  delete(tag) {
    this.#deletedAt.set(tag, ++this.count);
    if (this.#deletedAt.size > REMEMBERED_TAGS_MAX) this.clear();
  }

  clear() {
    this.#clearedAt = ++this.count;
    this.#deletedAt.clear();
    entries.clear();
  }

  /** @param {number} began @param {string[]} tags */
  anySince(began, tags) {
    return this.#clearedAt > began || tags.some((tag) => (this.#deletedAt.get(tag) ?? 0) > began);
  }
}

// `next build` loads the handler too. It needs no agent, and must not talk to one.
const cluster = await connect({ standalone: process.env.NEXT_PHASE === "phase-production-build" });
const invalidations = new Invalidations();
const cache = cluster.cache("next", invalidations);

/** Next.js creates a handler for each request, before that request reads any data. */
export default class ClusterCache {
  // An inactive cache may be missing invalidations.
  #began = cache.active ? invalidations.count : NEVER_VALID;

  /** @param {string} key @param {Context} context */
  async get(key, { tags = [], softTags = [] } = {}) {
    const entry = cache.active && entries.get(key);
    // The soft tags of a fetch are the paths of the page that makes it.
    return entry && !invalidations.anySince(entry.began, [...entry.tags, ...tags, ...softTags]) ? entry : null;
  }

  /** @param {string} key @param {Value} value @param {Context} context */
  async set(key, value, { tags = [], cacheControl } = {}) {
    const allTags = [...tags, ...(value?.headers?.["x-next-cache-tags"]?.split(",") ?? [])];
    if (invalidations.anySince(this.#began, allTags)) return;
    const lastModified = performance.timeOrigin + performance.now(); // the clock with which Next.js compares it
    entries.set(key, { value, lastModified, cacheControl, tags: allTags, began: this.#began });
  }

  /** Next.js also calls this for revalidatePath, with a tag that stands for the path. @param {string | string[]} tags */
  async revalidateTag(tags) {
    for (const tag of [tags].flat()) await cache.invalidate(tag);
    // Next.js exits without closing the client, but it waits for this call.
    if (cluster.connected) await cluster.flush();
  }

  resetRequestCache() {}
}
