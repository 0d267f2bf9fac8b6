// A live list of peers, and the owners of keys.
"use strict";

const { createHash } = require("node:crypto");
const { Emitter } = require("./emitter.js");

/** @import * as api from ".." */
/** @import { Json } from "./agent.js" */

/** @type {typeof api.owner} */
function owner(key, names) {
  let best;
  for (const name of names) {
    const score = createHash("sha256").update(`${key}\n${name}`).digest("hex");
    if (!best || score > best.score) best = { name, score };
  }
  return best?.name;
}

class Peers extends Emitter {
  /** @type {Map<string, api.Peer>} */
  #byName = new Map();
  #watch;

  /** @param {import("./watch.js").Watch} watch @param {api.Logger} logger */
  constructor(watch, logger) {
    super(logger);
    this.#watch = watch;
    watch.on("record", (record, previousState) => this.#handle(record, previousState));
  }

  get state() {
    return this.#watch.state;
  }

  get trusted() {
    return this.state === "usable";
  }

  get all() {
    return this.state === "disconnected" ? [] : [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  get available() {
    return this.all.filter((peer) => peer.healthy && !peer.unreachable);
  }

  /** @param {string} key */
  owner(key) {
    const name = this.trusted && owner(key, this.#byName.keys());
    return name ? this.#byName.get(name) : undefined;
  }

  /** @param {string} key */
  owns(key) {
    return this.trusted && this.owner(key)?.name === this.#watch.memberName;
  }

  /** @param {Json} record @param {string} previousState */
  #handle(record, previousState) {
    if (record.event === "members") {
      this.#byName.clear();
      for (const member of record.members) this.#add(member);
    } else if (record.event === "member-up") {
      this.#add(record.member);
    } else if (record.event === "member-down") {
      this.#byName.delete(record.name);
    } else if (this.state === previousState) {
      return;
    }
    this.emit("change", this);
  }

  /** @param {Json} member */
  #add({ name, ip, tags, services, healthy, unreachable = false }) {
    const ports = Object.fromEntries(Object.entries(services).map(([service, { port }]) => [service, port]));
    this.#byName.set(name, { name, ip, tags, ports, healthy, unreachable });
  }
}

exports.Peers = Peers;
exports.owner = owner;
