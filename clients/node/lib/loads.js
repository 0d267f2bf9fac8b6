// Loads in progress: which of them may store their result, how readers wait for a shared one, and
// whether the running code is part of one.
"use strict";

const TURN_MS = 5000; // how long readers wait for a shared load, before one of them starts another
const TURNS_MAX = 4; // how many loads a reader waits for, before it calls its own loader regardless
const STACK_SAMPLES_PER_SECOND = 20;
const STACK_DEPTH = 32;

/**
 * Stands for the loads of one key that began after its last invalidation.
 *
 * A load may store its value only if the cache still has its ticket. An invalidation removes the
 * ticket, because the load may have read the data before the write. Later readers get a new ticket,
 * so they never wait for such a load either.
 * @template Value
 */
class Ticket {
  loads = 0;
  /** @type {{ value: Value } | undefined} That of the first load that succeeds. */
  result;
  /** @type {Promise<void> | undefined} Set while one reader loads and the others wait. */
  turn;
  /** Ends the turn, as any load does when it ends. */
  endTurn = () => {};

  beginTurn() {
    this.turn ??= new Promise((resolve) => {
      const timer = setTimeout(() => this.endTurn(), TURN_MS);
      this.endTurn = () => {
        clearTimeout(timer);
        this.turn = undefined;
        resolve();
      };
    });
  }
}

// AsyncLocalStorage would show whether a loader is the caller, but before Node.js 24, it slows down
// every promise of the application. V8's stack traces cost nothing until one is taken, and include
// the async functions that await the running one. So we take a few of those while a load is pending.

let pendingLoads = 0;
let runningLoaders = 0; // those that have not yet reached their first await
let samples = 0;
let nextSamplesAt = 0;

const LOADER_FRAME = "cserf loader";
/** @type {Record<string, <Value>(load: () => Value | PromiseLike<Value>) => Promise<Value>>} */
const frames = {
  // A minifier keeps a name of this form.
  async [LOADER_FRAME](load) {
    pendingLoads++;
    try {
      return await startLoader(load);
    } finally {
      pendingLoads--;
    }
  },
};
const runLoader = frames[LOADER_FRAME];

/** @template T @param {() => T} load */
function startLoader(load) {
  runningLoaders++;
  try {
    return load();
  } finally {
    runningLoaders--;
  }
}

function stackHasLoader() {
  const { prepareStackTrace, stackTraceLimit } = Error;
  // Unlike an assignment, Reflect.set does not throw under --frozen-intrinsics.
  Reflect.set(Error, "stackTraceLimit", STACK_DEPTH);
  Reflect.set(Error, "prepareStackTrace", undefined); // Source maps are slow.
  const stack = String(new Error().stack);
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  return stack.includes(LOADER_FRAME);
}

/** Whether a loader has called the running code. After the loader's first await, this can miss it. */
function isInLoader() {
  if (pendingLoads === 0) return false;
  if (runningLoaders > 0) return true;
  if (samples === 0) {
    if (performance.now() < nextSamplesAt) return false;
    nextSamplesAt = performance.now() + 1000;
    samples = STACK_SAMPLES_PER_SECOND;
  }
  samples--;
  return stackHasLoader();
}

module.exports = { TURNS_MAX, Ticket, isInLoader, runLoader };
