// An EventEmitter that logs a listener's exception or rejection, and goes on to the next listener.
//
// It also calls each listener in the AsyncLocalStorage context that has added it. Otherwise, all of them would
// run in the context of connect(), which may be that of another user's request.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");
const { EventEmitter } = require("node:events");
const { inspect } = require("node:util");

/** @typedef {(...args: any[]) => unknown} Listener */

class Emitter extends EventEmitter {
  #logger;

  /** @param {import("..").Logger} logger */
  constructor(logger) {
    super();
    this.#logger = logger;
  }

  /** @param {string} event @param {Listener} listener */
  on(event, listener) {
    return super.on(event, this.#bound(event, listener, false));
  }

  /** @param {string} event @param {Listener} listener */
  addListener(event, listener) {
    return this.on(event, listener);
  }

  /** @param {string} event @param {Listener} listener */
  once(event, listener) {
    return super.on(event, this.#bound(event, listener, true));
  }

  /** @param {string} event @param {Listener} listener */
  prependListener(event, listener) {
    return super.prependListener(event, this.#bound(event, listener, false));
  }

  /** @param {string} event @param {Listener} listener */
  prependOnceListener(event, listener) {
    return super.prependListener(event, this.#bound(event, listener, true));
  }

  /** @param {string} event @param {unknown[]} args */
  emit(event, ...args) {
    const listeners = this.rawListeners(event);
    listeners.forEach(async (listener) => {
      try {
        await listener.apply(this, args);
      } catch (error) {
        this.#logger.error(`cserf: A callback for "${event}" has failed: ${inspect(error)}`);
      }
    });
    return listeners.length > 0;
  }

  /**
   * off() and listeners() see through the wrapper by its property `listener`, as they do for EventEmitter's own.
   * @param {string} event @param {Listener} listener @param {boolean} isOnce
   */
  #bound(event, listener, isOnce) {
    const inContext = AsyncLocalStorage.bind(listener);
    /** @type {Listener} */
    const wrapper = (...args) => {
      if (isOnce) this.off(event, wrapper);
      return inContext.apply(this, args);
    };
    return Object.assign(wrapper, { listener });
  }
}

exports.Emitter = Emitter;
