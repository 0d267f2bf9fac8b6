// The sending side of a cache: invalidations that the agent has yet to accept.
//
// A clear covers any set of keys, so it is the fallback for everything that can go wrong: a full
// queue, a key that does not fit into an event, or an agent that may have lost what it had accepted.
"use strict";

const { Agent, url } = require("./agent.js");
const { CserfError, TooLargeError } = require("./errors.js");
const { backOff, within } = require("./timers.js");

/** @import { Standalone } from "./standalone.js" */

const CLEAR = ""; // the payload that stands for all keys
const QUEUED_KEYS_MAX = 4096;
const CLEAR_INTERVAL_MS = 1000; // Clears are merged, since each one makes the whole cluster reload.

class Outbox {
  used = false;
  closed = false;
  /** @type {Promise<void> | undefined} Resolves when the queue is empty. */
  draining;
  /** @type {Set<string>} */
  #keys = new Set();
  #mustClear = false;
  #nextClearAt = 0;
  #failures = 0;
  /** @type {((value?: unknown) => void) | undefined} */
  #wake;
  #agent;
  #logger;
  #eventName;
  #path;

  /** @param {Agent | Standalone} agent @param {import("..").Logger} logger @param {string} eventName */
  constructor(agent, logger, eventName) {
    this.#agent = agent;
    this.#logger = logger;
    this.#eventName = eventName;
    this.#path = url("event", eventName);
  }

  /** @param {string} key */
  add(key) {
    if (this.closed) throw new CserfError("cannot invalidate: the cluster has been closed", "closed");
    if (!(this.#agent instanceof Agent)) return;
    this.used = true;
    this.#enqueue(key);
    this.#wake?.();
    this.draining ??= this.#drain();
  }

  /** @param {string} key */
  #enqueue(key) {
    if (key === CLEAR) this.#mustClear = true;
    else if (/\p{Surrogate}/u.test(key)) this.#clearInstead("a key is not valid Unicode");
    else if (this.#keys.size < QUEUED_KEYS_MAX) this.#keys.add(key);
    else this.#clearInstead(`more than ${QUEUED_KEYS_MAX} keys are waiting`);
  }

  /** @param {string} reason */
  #clearInstead(reason) {
    if (!this.#mustClear) this.#logger.warn(`cserf: Sending "${this.#eventName}" for the whole cache: ${reason}`);
    this.#mustClear = true;
  }

  async #drain() {
    while (!this.closed && (this.#mustClear || this.#keys.size > 0)) {
      const delayMs = this.#nextClearAt - performance.now();
      if (this.#mustClear && delayMs <= 0) {
        this.#mustClear = false;
        this.#nextClearAt = performance.now() + CLEAR_INTERVAL_MS;
        this.#keys = new Set([CLEAR]);
      }
      const [key] = this.#keys;
      if (key === undefined) await within(delayMs, new Promise((resolve) => (this.#wake = resolve)));
      else await this.#send(key);
    }
    this.draining = undefined;
  }

  /** @param {string} key */
  async #send(key) {
    // Another invalidation of this key during the request must get an event of its own.
    this.#keys.delete(key);
    try {
      await this.#agent.post(this.#path, Buffer.from(key));
      this.#failures = 0;
    } catch (error) {
      if (error instanceof TooLargeError) return this.#clearInstead(error.message);
      if (this.#failures === 0) this.#logger.warn(`cserf: Cannot send "${this.#eventName}", and will keep trying: ${error}`);
      this.#enqueue(key);
      await backOff(this.#failures++);
    }
  }
}

module.exports = { CLEAR, Outbox };
