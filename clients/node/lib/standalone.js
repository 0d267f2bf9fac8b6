// The standalone mode: a cluster of one process, with an in-memory substitute for the agent.
"use strict";

const { TooLargeError } = require("./errors.js");
const { within } = require("./timers.js");

/** @import { Json } from "./agent.js" */

const NAME = "standalone";
const MEMBER = { name: NAME, ip: "127.0.0.1", tags: {}, services: {}, healthy: true };
const MEMBERS = { event: "members", self: NAME, member_list: "usable", members: [MEMBER] };
const EVENT_SIZE_MAX = 482; // what an agent's default limit leaves for the name and the payload

/** Delivers a process's events and queries to itself. The methods are those of Agent. */
class Standalone {
  #clock = 0;
  /** @type {Map<string, (answer: Json) => void>} */
  #queries = new Map();
  #deliver;

  /** @param {(record: Json) => void} deliver */
  constructor(deliver) {
    this.#deliver = deliver;
  }

  /**
   * @param {string} path @param {Buffer} body
   * @returns {Promise<Json[]>}
   */
  async post(path, body, timeoutMs = 0) {
    const [route, name] = path.split(/[/?]/).slice(2).map(decodeURIComponent);
    const record = { name, from: NAME, ltime: ++this.#clock, payload: body.toString(), payload_base64: body.toString("base64") };
    if (route === "query") return [await this.#ask(record, timeoutMs)];
    if (route === "response") this.#queries.get(name)?.(record);
    else if (Buffer.byteLength(name) + body.length <= EVENT_SIZE_MAX) this.#deliver({ ...record, event: "user" });
    else throw new TooLargeError("the event exceeds the default user_event_size_limit of 512 bytes", "too-large");
    return [];
  }

  /** @param {string} path @param {Buffer} body */
  async submit(path, body) {
    await Promise.resolve(); // As with an agent, send() returns before any subscriber is called.
    await this.post(path, body);
  }

  close() {}

  /** @param {Json} record @param {number} timeoutMs */
  async #ask(record, timeoutMs) {
    const id = String(record.ltime);
    const answered = new Promise((resolve) => this.#queries.set(id, resolve));
    this.#deliver({ ...record, event: "query", id });
    const answer = await within(timeoutMs, answered);
    this.#queries.delete(id);
    return answer ?? { from: NAME, error: "timeout" };
  }
}

exports.MEMBERS = MEMBERS;
exports.Standalone = Standalone;
