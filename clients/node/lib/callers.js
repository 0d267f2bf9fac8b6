// Tells whether a function has called the running code, or may be waiting for it.
//
// V8's stack traces include the async functions that await the running one, and cost nothing until one
// is taken. But they end at a promise that has a second listener, as a scheduler's task often does.
// AsyncLocalStorage finds all that the function has started. Before Node.js 24, it would slow down every
// promise for as long as a job runs, so those releases have only the stack trace.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");

/** @type {AsyncLocalStorage<string> | undefined} */
const origin = parseInt(process.versions.node) >= 24 ? new AsyncLocalStorage() : undefined;

/**
 * Wraps a function in one that has this name in stack traces.
 * @template Argument
 * @param {string} name @param {(argument: Argument) => unknown} run
 * @returns {(argument: Argument) => Promise<void>}
 */
function withFrame(name, run) {
  return {
    /** @param {Argument} argument */
    async [name](argument) {
      await (origin ? origin.run(name, run, argument) : run(argument));
    },
  }[name];
}

/** @param {{ name: string }} wrapper A result of withFrame(). */
function isCalledBy(wrapper) {
  if (origin?.getStore() === wrapper.name) return true;
  const { prepareStackTrace, stackTraceLimit } = Error;
  // Unlike an assignment, Reflect.set does not throw under --frozen-intrinsics.
  Reflect.set(Error, "stackTraceLimit", Infinity);
  Reflect.set(Error, "prepareStackTrace", undefined);
  const stack = String(new Error().stack);
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  return stack.includes(wrapper.name);
}

module.exports = { isCalledBy, withFrame };
