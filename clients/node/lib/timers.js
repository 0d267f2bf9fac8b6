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
 * Resolves like `promise`, or to undefined after the timeout.
 * @template T
 * @param {number} timeoutMs @param {Promise<T>} promise
 * @returns {Promise<T | undefined>}
 */
function within(timeoutMs, promise) {
  return new Promise((resolve, reject) => {
    // After the event loop was blocked, timers fire before the waiting input is read. Without
    // setImmediate, the application's own stall would look like a hung agent.
    const timer = setTimeout(() => setImmediate(resolve, undefined), timeoutMs);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

exports.backOff = backOff;
exports.backoffMs = backoffMs;
exports.within = within;
