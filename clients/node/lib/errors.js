// The client's errors. index.d.ts lists their codes.
"use strict";

const { connectionFix } = require("./default-agent.js");

class CserfError extends Error {
  /** @param {string} message @param {string} code @param {ErrorOptions} [options] */
  constructor(message, code, options) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
  }
}

class TooLargeError extends CserfError {}
class BusyError extends CserfError {}
class UnavailableError extends CserfError {}

/** @type {Record<number, typeof CserfError>} */
const BY_STATUS = { 413: TooLargeError, 429: BusyError, 431: TooLargeError, 503: UnavailableError };

/**
 * Returns the error in a response of the agent. Throws if the body is not JSON.
 * @param {number} status @param {string} body
 */
function refusalError(status, body) {
  const { error, code } = JSON.parse(body);
  return new (BY_STATUS[status] ?? CserfError)(error, code);
}

/**
 * Whether a request may succeed later, and was certainly not carried out, so that a retry sends nothing twice.
 * @param {CserfError} error
 */
function isRetryable({ code }) {
  return code === "busy" || code === "unavailable" || code === "unreachable";
}

/**
 * Classifies whatever a request to the agent has thrown.
 * @param {any} error
 * @returns {CserfError}
 */
function toCserfError(error) {
  if (error instanceof CserfError) return error;
  const first = error?.errors?.[0] ?? error ?? {}; // "localhost" can fail at two addresses.
  const { message, syscall } = first;
  const options = { cause: error };
  if (syscall === "connect" || syscall === "getaddrinfo") {
    return new UnavailableError(`cannot reach the agent: ${message}; ${connectionFix(first)}`, "unreachable", options);
  }
  return new UnavailableError(`lost the connection to the agent: ${message}`, "disconnected", options);
}

exports.BusyError = BusyError;
exports.CserfError = CserfError;
exports.TooLargeError = TooLargeError;
exports.UnavailableError = UnavailableError;
exports.isRetryable = isRetryable;
exports.refusalError = refusalError;
exports.toCserfError = toCserfError;
