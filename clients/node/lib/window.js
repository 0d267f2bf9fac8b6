// Flow control for a queue of events: how many of them may await their response.
//
// After a failure, the whole queue pauses, and then tries a single event until one is accepted.
"use strict";

const { TooLargeError, toCserfError } = require("./errors.js");
const { backoffMs } = require("./timers.js");

/** @import { AnyAgent } from "./agent.js" */

const WINDOW_SIZE = 256;
const BUSY_FAILURES_MAX = 2; // A busy agent's queue drains all the time, so a long pause would waste its capacity.

class Window {
  /** How many times in a row the queue has had to pause. */
  failures = 0;
  #inFlight = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #pause;
  #agent;
  #onResume;

  /** @param {AnyAgent} agent @param {() => void} onResume Is called at the end of a pause. */
  constructor(agent, onResume) {
    this.#agent = agent;
    this.#onResume = onResume;
  }

  get isPaused() {
    return this.#pause !== undefined;
  }

  get isOpen() {
    return !this.isPaused && this.#inFlight < (this.failures > 0 ? 1 : WINDOW_SIZE);
  }

  /**
   * Sends an event once, and resolves to the error if that fails.
   * @param {string} path @param {Buffer} body @param {() => void} [onStall]
   */
  async post(path, body, onStall) {
    this.#inFlight++;
    const error = await this.#agent.submit(path, body, onStall).then(() => undefined, toCserfError);
    this.#inFlight--;
    if (!error) {
      this.failures = 0;
    } else if (!this.isPaused && !(error instanceof TooLargeError && body.length > 0)) { // A shorter payload may fit.
      const delayMs = backoffMs(error.code === "busy" ? Math.min(this.failures, BUSY_FAILURES_MAX) : this.failures);
      this.#pause = setTimeout(() => this.resume(), delayMs);
      this.failures++;
    }
    return error;
  }

  /** Ends any pause. */
  resume() {
    clearTimeout(this.#pause);
    this.#pause = undefined;
    this.#onResume();
  }
}

exports.Window = Window;
