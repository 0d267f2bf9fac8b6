// Backoff and timeouts.
"use strict";

const { setImmediate } = require("node:timers"); // jsdom has no such global.
const timers = require("node:timers/promises");

/**
 * Returns the time until the next attempt. Jitter keeps workers from retrying together.
 * @param {number} failures
 */
function backoffMs(failures) {
  return Math.min(25 * 2 ** failures, 1000) * (1 - Math.random() / 2);
}

/**
 * Waits before another attempt, unless the signal aborts.
 * @param {number} failures @param {AbortSignal} [signal]
 */
function backOff(failures, signal) {
  return timers.setTimeout(backoffMs(failures), undefined, { signal }).catch(() => {});
}

/**
 * Settles like `promise`, or resolves to undefined after the timeout, or rejects with the signal's reason.
 * @template T
 * @param {number} timeoutMs @param {Promise<T>} promise @param {AbortSignal} [signal]
 * @returns {Promise<T | undefined>}
 */
function within(timeoutMs, promise, signal) {
  return new Promise((resolve, reject) => {
    // After the event loop was blocked, timers fire before the waiting input is read. Without
    // setImmediate, the application's own stall would look like a hung agent.
    const timer = setTimeout(() => setImmediate(resolve, undefined), timeoutMs);
    abortable(promise, signal).then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/**
 * Settles like `promise`, unless the signal aborts first.
 * @template T
 * @param {Promise<T>} promise @param {AbortSignal | undefined} signal
 * @returns {Promise<T>}
 */
function abortable(promise, signal) {
  if (!signal) return promise;
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

exports.abortable = abortable;
exports.backOff = backOff;
exports.backoffMs = backoffMs;
exports.within = within;
