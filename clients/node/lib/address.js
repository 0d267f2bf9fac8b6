// Reads the agent's address and token.
"use strict";

/**
 * Removes the newline of a Secret, an editor's byte order mark, and the quotes that `docker run --env-file` leaves.
 * @param {string} text
 */
function bare(text) {
  return String(text).trim().replace(/^(["'])(.*)\1$/s, "$2").trim();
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

/**
 * @param {string} text
 * @returns {{ socketPath: string } | { host: string, port: number }}
 */
function parseAddress(text) {
  const address = bare(text);
  if (/^unix:.*\D/.test(address)) return { socketPath: address.slice("unix:".length) };
  try {
    const { href, host, hostname, port } = new URL(`tcp://${address.replace(/^:/, "localhost:")}`);
    if (port && href === `tcp://${host}`) return { host: hostname.replace(/^\[(.*)\]$/, "$1"), port: Number(port) };
  } catch {
    // The error below says what is expected.
  }
  throw new TypeError(`invalid agent address "${text}": expected HOST:PORT, [IPV6]:PORT or unix:PATH, with a numeric port`);
}

exports.parseAddress = parseAddress;
exports.parseToken = parseToken;
