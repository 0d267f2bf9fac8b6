// The client's errors. index.d.ts lists their codes.
"use strict";

class CserfError extends Error {
  /** @param {string} message @param {string} code */
  constructor(message, code) {
    super(message);
    this.name = new.target.name;
    this.code = code;
  }
}

class TooLargeError extends CserfError {}
class BusyError extends CserfError {}
class UnavailableError extends CserfError {}

/**
 * Classifies whatever a request to the agent has thrown.
 * @param {any} error
 * @returns {CserfError}
 */
function toCserfError(error) {
  if (error instanceof CserfError) return error;
  const cause = error.errors?.[0] ?? error; // "localhost" can fail at two addresses.
  if (cause.syscall === "connect" || cause.syscall === "getaddrinfo") {
    return new UnavailableError(`cannot reach the agent: ${cause.message}; start it, or check SERF_RPC_ADDR`, "unreachable");
  }
  return new UnavailableError(`lost the connection to the agent: ${cause.message}`, "disconnected");
}

module.exports = { BusyError, CserfError, TooLargeError, UnavailableError, toCserfError };
