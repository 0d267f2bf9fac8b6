// Notices a second Ctrl-C while a job is closing.
//
// If the application has no listener for SIGINT, or has used once(), the signal ends the process by
// itself. So this only listens beside the application, and never changes what a signal does otherwise.
"use strict";

const ECHO_MS = 1000; // npm and other wrappers pass the first Ctrl-C on, so it can arrive twice.

/** @type {Set<() => void>} */
const callbacks = new Set();

function notify() {
  callbacks.forEach((callback) => callback());
}

/**
 * Calls back at the next Ctrl-C. Returns a function that cancels this.
 * @param {() => void} callback
 */
function onInterrupt(callback) {
  const timer = setTimeout(() => {
    callbacks.add(callback);
    process.off("SIGINT", notify);
    if (process.listenerCount("SIGINT") > 0) process.prependOnceListener("SIGINT", notify);
  }, ECHO_MS);
  return () => {
    clearTimeout(timer);
    callbacks.delete(callback);
    if (callbacks.size === 0) process.off("SIGINT", notify);
  };
}

exports.onInterrupt = onInterrupt;
