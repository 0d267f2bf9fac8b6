// The events of send() that the agent has yet to accept.
//
// They share one queue, so that a burst needs one connection and backs off as a whole, and they time
// out only if that queue makes no progress.
"use strict";

const { BusyError, CserfError, TooLargeError, isRetryable } = require("./errors.js");
const { abortable } = require("./timers.js");
const { Window } = require("./window.js");

/** @import { AnyAgent } from "./agent.js" */
/** @typedef {{ path: string, body: Buffer, queuedAt: number, isInFlight: boolean, accepted: PromiseWithResolvers<void> }} Entry */

const SEND_TIMEOUT_MS = 5000;
const QUEUED_EVENTS_MAX = 16384;

class Sender {
  /** @type {Set<Entry>} In the order of the calls, which a retry keeps. */
  #queue = new Set();
  /** @type {number | undefined} The time of the first attempt since the queue last made progress. */
  #tryingSince;
  #closed = false;
  #window;

  /** @param {AnyAgent} agent */
  constructor(agent) {
    this.#window = new Window(agent, () => this.#sendWaiting());
  }

  get queued() {
    return this.#queue.size;
  }

  /** @param {string} path @param {Buffer} body @param {AbortSignal} [signal] */
  async send(path, body, signal) {
    if (this.#closed) throw closedError();
    if (this.#queue.size >= QUEUED_EVENTS_MAX) throw new BusyError(`${QUEUED_EVENTS_MAX} events are already waiting`, "busy");
    if (this.queued === 0) this.#tryingSince = undefined;
    /** @type {Entry} */
    const entry = { path, body, queuedAt: performance.now(), isInFlight: false, accepted: Promise.withResolvers() };
    this.#queue.add(entry);
    this.#sendWaiting();
    try {
      await abortable(entry.accepted.promise, signal);
    } finally {
      this.#finish(entry, undefined); // After an abort, it is neither sent nor repeated.
    }
  }

  /** Resolves once each of the events that are queued now has been accepted, or has failed. */
  flush() {
    return Promise.allSettled([...this.#queue].map((entry) => entry.accepted.promise));
  }

  close() {
    this.#closed = true;
    for (const entry of this.#queue) {
      if (!entry.isInFlight) this.#finish(entry, closedError());
    }
  }

  #sendWaiting() {
    for (const entry of this.#queue) {
      if (!this.#window.isOpen) return;
      if (!entry.isInFlight) this.#post(entry);
    }
  }

  /** @param {Entry} entry */
  async #post(entry) {
    this.#tryingSince ??= performance.now();
    entry.isInFlight = true;
    const error = await this.#window.post(entry.path, entry.body);
    entry.isInFlight = false;
    if (!error || !isRetryable(error) || this.#closed) this.#finish(entry, error);
    if (!error || error instanceof TooLargeError) this.#tryingSince = undefined;
    else this.#failOverdue(error);
    this.#sendWaiting();
  }

  /** @param {CserfError} error */
  #failOverdue(error) {
    const overdueAt = performance.now() - SEND_TIMEOUT_MS;
    for (const entry of this.#queue) {
      if (Math.max(entry.queuedAt, this.#tryingSince ?? Infinity) > overdueAt) return;
      if (!entry.isInFlight) this.#finish(entry, error);
    }
  }

  /** @param {Entry} entry @param {CserfError | undefined} error */
  #finish(entry, error) {
    this.#queue.delete(entry);
    if (error) entry.accepted.reject(error);
    else entry.accepted.resolve();
  }
}

function closedError() {
  return new CserfError("cannot send: the cluster has been closed", "closed");
}

exports.SEND_TIMEOUT_MS = SEND_TIMEOUT_MS;
exports.Sender = Sender;
exports.closedError = closedError;
