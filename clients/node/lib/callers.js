// Tells whether a function has called the running code, or may be waiting for it.
//
// AsyncLocalStorage finds all that the function has started. It misses a task that was started elsewhere,
// and that the function only awaits. V8's stack traces show that case, because they include the async
// functions that await the running one. They are not enough by themselves, because they end at a promise
// that has a second listener, as a scheduler's task often does.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");

/** @type {AsyncLocalStorage<string>} */
const origin = new AsyncLocalStorage();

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
      await origin.run(name, run, argument);
    },
  }[name];
}

/** @param {{ name: string }} wrapper A result of withFrame(). */
function isCalledBy(wrapper) {
  if (origin.getStore() === wrapper.name) return true;
  const { prepareStackTrace, stackTraceLimit } = Error;
  // Unlike an assignment, Reflect.set does not throw under --frozen-intrinsics.
  Reflect.set(Error, "stackTraceLimit", Infinity);
  Reflect.set(Error, "prepareStackTrace", undefined);
  const stack = String(new Error().stack);
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  return stack.includes(wrapper.name);
}

exports.isCalledBy = isCalledBy;
exports.withFrame = withFrame;
