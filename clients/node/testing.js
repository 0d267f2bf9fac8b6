// A cluster of several members in memory, for an application's tests. testing.d.ts documents it.
"use strict";

const { connectTo } = require("./lib/cluster.js");
const { Member, Network } = require("./lib/memory.js");
const { within } = require("./lib/timers.js");
const { DISCONNECTED } = require("./lib/watch.js");

/** @import { Cluster } from "./index.js" */
/** @import * as api from "./testing.js" */

const TIMEOUT_MS = 10_000;

class MemoryCluster {
  #network = new Network();
  /** @type {Cluster[]} */
  #clusters = [];

  /** @type {api.MemoryCluster["connect"]} */
  async connect(name, { tags, services, ...options } = {}) {
    const member = this.#network.members.get(name);
    if (member && (tags || services)) {
      throw new TypeError(`the member "${name}" is running already; give its tags and services in the first call`);
    }
    const cluster = await connectTo(member ?? new Member(this.#network, name, { tags, services }), options);
    this.#clusters.push(cluster);
    return cluster;
  }

  /** @type {api.MemoryCluster["runner"]} */
  async runner(job, timeout = TIMEOUT_MS) {
    const find = () => this.#network.jobs.get(job)?.values().find(({ role }) => role === "running");
    const runner = await within(timeout, this.#network.until(find));
    if (!runner) throw new Error(`the job "${job}" has no runner after ${timeout} ms`);
    return runner.member.name;
  }

  /** @type {api.MemoryCluster["stop"]} */
  async stop(name, timeout = TIMEOUT_MS) {
    const network = this.#network;
    const member = network.members.get(name);
    if (!member) throw new TypeError(`no running member is named "${name}"`);
    const own = () => [...network.jobs.values()].flatMap((candidates) => [...candidates]).filter((candidate) => candidate.member === member);
    const working = () => own().find(({ role }) => role !== "standby");
    member.isLeaving = true;
    network.assignJobs();
    if (!await within(timeout, network.until(() => !working()))) {
      throw new Error(`the job "${working()?.job}" on "${name}" has not stopped after ${timeout} ms`);
    }
    network.members.delete(name);
    for (const candidate of own()) candidate.close();
    for (const watch of member.watches.keys()) watch.deliver(DISCONNECTED);
    network.announce();
  }

  async close() {
    await Promise.all(this.#clusters.map((cluster) => cluster.close()));
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

module.exports = { MemoryCluster };
