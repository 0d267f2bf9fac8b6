// Reads the agent's address and token by the rules of the serf command, which takes the same variables.
"use strict";

const { readFileSync } = require("node:fs");
const { isIPv6 } = require("node:net");

const DEFAULT_PORT = 7373;

/** @param {string} text */
function trim(text) {
  return text.replace(/^[ \t\r\n\v\f\u00a0\ufeff]+|[ \t\r\n\v\f\u00a0\ufeff]+$/g, "");
}

/**
 * Removes the newline of a Secret, an editor's byte order mark, and the quotes that `docker run --env-file` leaves.
 * @param {string} text
 */
function bare(text) {
  return trim(trim(String(text)).replace(/^(["'])(.*)\1$/s, "$2"));
}

/** @param {string} text */
function parseToken(text) {
  const token = bare(text);
  if (/[^\t -~\u0080-\uffff]/.test(token)) {
    throw new TypeError("the agent's token contains a control character, such as a newline, which HTTP cannot carry; " +
      "use a token of one line");
  }
  return token || "none";
}

/** @param {string} service A number, or a name from /etc/services. */
function parsePort(service) {
  if (/^\+?\d+$/.test(service)) return Number(service);
  try {
    const entries = readFileSync("/etc/services", "utf8").split("\n").map((line) => line.replace(/#.*/, "").trim().split(/\s+/));
    const entry = entries.find((words) => words.length > 1 && words.includes(service.toLowerCase()));
    return parseInt(entry?.[1] ?? "", 10);
  } catch {
    return NaN;
  }
}

/**
 * @param {string} text
 * @returns {{ socketPath: string } | { host: string, port: number }}
 */
function parseAddress(text) {
  const address = bare(text);
  if (/^unix:.*\D/.test(address)) return { socketPath: address.slice("unix:".length) };
  const [valid, host = "", service = ""] = /^\[?([\w.:%-]*)\]?:([^:]+)$/.exec(address) ?? [];
  const endsInPort = /^\d{4,5}$/.test(service) && isIPv6(host);
  const whole = address.replace(/^\[(.*)\]$/, "$1");
  if (!endsInPort && isIPv6(whole)) return { host: whole, port: DEFAULT_PORT };
  const port = parsePort(service);
  if (!valid || !(port <= 65535)) throw new TypeError(`invalid agent address "${text}": expected HOST:PORT or unix:PATH`);
  // Not every C library knows all these names.
  return { host: /^(.+\.)?localhost\.?$/i.test(host) ? "localhost" : host, port };
}

module.exports = { parseAddress, parseToken };
