// An EventEmitter that logs a listener's exception or rejection, and goes on to the next listener.
"use strict";

const { EventEmitter } = require("node:events");
const { inspect } = require("node:util");

class Emitter extends EventEmitter {
  #logger;

  /** @param {import("..").Logger} logger */
  constructor(logger) {
    super();
    this.#logger = logger;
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
}

exports.Emitter = Emitter;
