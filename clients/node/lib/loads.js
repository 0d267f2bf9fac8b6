// Loads in progress: which of them may store their result, how readers wait for a shared one, and
// whether the running code is part of one.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");

const TURN_MS = 5000; // how long readers wait for a shared load, before one of them starts another
const TURNS_MAX = 4; // how many loads a reader waits for, before it calls its own loader regardless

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

/** @type {AsyncLocalStorage<{ isLoading: boolean }>} A task that a loader has started can outlive the load. */
const loading = new AsyncLocalStorage();
let pendingLoads = 0; // Most cache hits need only this, which is cheaper to read than the storage.

/** @template Value @param {() => Value | PromiseLike<Value>} load */
async function runLoader(load) {
  const state = { isLoading: true };
  pendingLoads++;
  try {
    // The await is inside, because a query builder does its work only when then() is called.
    return await loading.run(state, async () => await load());
  } finally {
    state.isLoading = false;
    pendingLoads--;
  }
}

/** Whether the running code is part of a load that has not ended. */
function isInLoader() {
  return pendingLoads > 0 && loading.getStore()?.isLoading === true;
}

exports.TURNS_MAX = TURNS_MAX;
exports.Ticket = Ticket;
exports.isInLoader = isInLoader;
exports.runLoader = runLoader;
