// A local cache whose invalidations reach every process of the cluster.
"use strict";

const { inspect } = require("node:util");
const { CLEAR } = require("./outbox.js");

/** @import * as api from ".." */

/** @param {unknown} key */
function checkKey(key) {
  // The key 42 would arrive in other processes as "42", and invalidate nothing.
  if (typeof key !== "string") throw new TypeError(`a cache key must be a string, not ${inspect(key)}`);
}

/** @template Value */
class Cache {
  /**
   * A load may store its value only if its ticket is still here. An invalidation removes the
   * ticket, because the load may have read the data before the write.
   * @type {Map<string, symbol>}
   */
  #tickets = new Map();
  #damaged = false;
  #mayHaveLostEvents;
  #store;
  #watch;
  #outbox;
  #logger;

  /**
   * @param {string} eventName @param {api.Store<Value>} store @param {import("./watch.js").Watch} watch
   * @param {import("./outbox.js").Outbox} outbox @param {api.Logger} logger
   */
  constructor(eventName, store, watch, outbox, logger) {
    this.#store = store;
    this.#watch = watch;
    this.#outbox = outbox;
    this.#logger = logger;
    this.#mayHaveLostEvents = !this.active;
    this.#drop(CLEAR);
    // The cache goes first, so that the application's listeners find it up to date.
    watch.prependListener("record", ({ event, name, payload, reason, member_list: state }) => {
      if (event === "user" && name === eventName) this.#drop(payload);
      // "missed" and "dropped" concern what this member receives. They can reach all members at
      // once, so answering them with a broadcast would cause a storm of clears.
      if (event === "reset") this.#repair({ missed: true, lost: reason !== "missed" && reason !== "dropped" });
      if (state) this.#repair({ missed: state !== "usable", lost: state === "not-joined" || state === "isolated" });
    });
  }

  get active() {
    return this.#watch.state === "usable" && !this.#damaged;
  }

  /** @param {string} key @param {() => Value | PromiseLike<Value>} load */
  async get(key, load) {
    checkKey(key);
    if (!this.active) return load();
    const cached = this.#store.get(key);
    if (cached instanceof Promise) throw new TypeError("a cache needs a synchronous store, but its get() returned a promise");
    if (cached !== undefined) return cached;
    const ticket = this.#tickets.get(key) ?? Symbol();
    this.#tickets.set(key, ticket);
    try {
      const value = await load();
      if (value !== undefined && this.#tickets.get(key) === ticket) this.#store.set(key, value);
      return value;
    } finally {
      if (this.#tickets.get(key) === ticket) this.#tickets.delete(key);
    }
  }

  /** @param {string} key */
  async invalidate(key) {
    checkKey(key);
    this.#drop(key);
    this.#outbox.add(key);
  }

  clear() {
    return this.invalidate(CLEAR);
  }

  /**
   * Makes up for invalidations that this process may have missed, or its agent may have lost.
   *
   * An agent that restarts or is cut off can lose events that it has accepted, and no other member
   * can know. So a process that has sent any broadcasts a clear once its agent is back.
   * @param {{ missed: boolean, lost: boolean }} cause
   */
  #repair({ missed, lost }) {
    if (missed) this.#drop(CLEAR);
    this.#mayHaveLostEvents ||= lost;
    if (this.#mayHaveLostEvents && this.#watch.state === "usable") {
      this.#mayHaveLostEvents = false;
      if (this.#outbox.used) this.#outbox.add(CLEAR);
    }
  }

  /** @param {string} key */
  #drop(key) {
    try {
      if (key === CLEAR || this.#damaged) {
        this.#tickets.clear();
        this.#store.clear();
      } else {
        this.#tickets.delete(key);
        this.#store.delete(key);
      }
      this.#damaged = false;
    } catch (error) {
      this.#logger.error(`cserf: Bypassing a cache until its store can be cleared: ${inspect(error)}`);
      this.#damaged = true;
    }
  }
}

module.exports = { Cache };
