// A connection on which requests are written at once, without waiting for earlier responses.
//
// A round trip takes a turn of the event loop, and a busy server makes many requests in each turn.
// node:http cannot pipeline, so this uses a plain socket. It suits only requests that the agent
// answers immediately with status 204: events, and answers to queries.
"use strict";

const net = require("node:net");
const { UnavailableError, refusalError, toCserfError } = require("./errors.js");

// Silence is counted in ticks, so that the application's own stall does not look like a hung agent.
const TICK_MS = 250;
const STALL_TICKS = 4;
const TIMEOUT_TICKS = 20;

class Pipeline {
  /** @type {{ resolve(): void, reject(error: Error): void, onStall?: () => void }[]} In the order of their responses. */
  #pending = [];
  /** @type {net.Socket | undefined} */
  #socket;
  /** @type {NodeJS.Timeout | undefined} */
  #ticker;
  #silentTicks = 0;
  #input = ""; // one character for each byte
  #endpoint;
  #headers;

  /** @param {() => net.NetConnectOpts} endpoint @param {Record<string, string>} headers */
  constructor(endpoint, headers) {
    this.#endpoint = endpoint;
    this.#headers = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`).join("");
  }

  /**
   * Makes a request once.
   * @param {string} path @param {Buffer} body
   * @param {() => void} [onStall] Is called if the agent has been silent for a second, which is well before the timeout.
   * @returns {Promise<void>}
   */
  post(path, body, onStall) {
    const head = `POST ${path} HTTP/1.1\r\n${this.#headers}Content-Length: ${body.length}\r\n\r\n`;
    return new Promise((resolve, reject) => {
      this.#socket ??= this.#connect();
      this.#socket.write(head + body.toString("latin1"), "latin1");
      this.#pending.push({ resolve, reject, onStall });
      this.#ticker ??= setInterval(() => this.#tick(), TICK_MS);
    });
  }

  /** Disconnects, and fails the pending requests. The next request reconnects. @param {Error} error */
  close(error) {
    this.#socket?.destroy();
    this.#socket = undefined;
    this.#input = "";
    this.#stopTicking();
    for (const { reject } of this.#pending.splice(0)) reject(error);
  }

  #connect() {
    // Only the ticker keeps the process alive, so an idle connection does not.
    const socket = net.connect(this.#endpoint()).setNoDelay().setEncoding("latin1").unref();
    /** @param {unknown} error */
    const fail = (error) => {
      if (socket === this.#socket) this.close(toCserfError(error));
    };
    socket.on("error", fail);
    socket.on("end", () => fail(new UnavailableError("the agent has closed the connection", "disconnected")));
    socket.on("data", (chunk) => {
      try {
        this.#receive(String(chunk));
      } catch (error) {
        fail(error);
      }
    });
    return socket;
  }

  /** @param {string} chunk */
  #receive(chunk) {
    this.#silentTicks = 0;
    this.#input += chunk;
    for (let headSize; (headSize = this.#input.indexOf("\r\n\r\n")) >= 0;) {
      const head = this.#input.slice(0, headSize);
      const bodyStart = headSize + "\r\n\r\n".length;
      const bodyEnd = bodyStart + Number(/^content-length: *(\d+)/im.exec(head)?.[1] ?? 0);
      if (this.#input.length < bodyEnd) break;
      this.#settle(head, Buffer.from(this.#input.slice(bodyStart, bodyEnd), "latin1"));
      this.#input = this.#input.slice(bodyEnd);
    }
    if (this.#pending.length === 0) this.#stopTicking();
  }

  /** @param {string} head @param {Buffer} body */
  #settle(head, body) {
    const status = Number(head.split(" ", 2)[1]);
    if (status === 204) return this.#pending.shift()?.resolve();
    const refusal = refusalError(status, body.toString());
    if (/^connection: *close/im.test(head)) throw refusal; // The agent will not read the later requests either.
    this.#pending.shift()?.reject(refusal);
  }

  #tick() {
    this.#silentTicks++;
    if (this.#silentTicks >= TIMEOUT_TICKS) {
      this.close(new UnavailableError(`the agent has not responded for ${TIMEOUT_TICKS * TICK_MS} ms`, "disconnected"));
    } else if (this.#silentTicks >= STALL_TICKS) {
      for (const { onStall } of this.#pending) onStall?.();
    }
  }

  #stopTicking() {
    clearInterval(this.#ticker);
    this.#ticker = undefined;
    this.#silentTicks = 0;
  }
}

exports.Pipeline = Pipeline;
