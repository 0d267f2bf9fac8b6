// The application's logger, made safe for background loops to call.
"use strict";

/** @import * as api from ".." */

/**
 * Returns a logger that never throws. If the application's does, the message goes to standard error.
 * @param {api.Logger} logger
 * @returns {Required<api.Logger>}
 */
function safeLogger(logger) {
  /** @param {"warn" | "error"} level */
  const write = (level) => async (/** @type {string} */ message) => {
    try {
      await logger[level](message);
    } catch {
      process.stderr.write(`${message}\n`);
    }
  };
  /** @param {string} message */
  async function info(message) {
    // console.info cannot be turned off, and would write into the program's standard output.
    if (logger !== console) await logger.info?.(message);
  }
  return { warn: write("warn"), error: write("error"), info: (message) => void info(message).catch(() => {}) };
}

exports.safeLogger = safeLogger;
