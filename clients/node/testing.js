// A cluster of several members in memory, for an application's tests. testing.d.ts documents it.
"use strict";

const { connectTo } = require("./lib/cluster.js");
const { Member, Network } = require("./lib/memory.js");
const { within } = require("./lib/timers.js");

/** @import { Cluster } from "./index.js" */
/** @import * as api from "./testing.js" */

const TIMEOUT_MS = 10_000;
const CRASH_MARGIN_MS = 1500; // how long a successor waits beyond the stop timeout of a runner whose agent is lost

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
    const member = this.#member(name);
    const working = () => member.candidates.find(({ role }) => role !== "standby");
    member.isLeaving = true;
    network.assignJobs();
    if (!await within(timeout, network.until(() => !working()))) {
      throw new Error(`the job "${working()?.job}" on "${name}" has not stopped after ${timeout} ms`);
    }
    member.exit();
  }

  /** @type {api.MemoryCluster["crash"]} */
  async crash(name, timeout = TIMEOUT_MS) {
    const member = this.#member(name);
    member.exit();
    await Promise.all(member.candidates.map(async (candidate) => {
      const limit = candidate.stopTimeoutMs + CRASH_MARGIN_MS;
      if (await within(Math.min(limit, timeout), this.#network.until(() => !candidate.isOpen))) return;
      if (limit > timeout) throw new Error(`the job "${candidate.job}" on "${name}" has not stopped after ${timeout} ms`);
      candidate.close();
    }));
  }

  async close() {
    await Promise.all(this.#clusters.map((cluster) => cluster.close()));
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }

  /** @param {string} name */
  #member(name) {
    const member = this.#network.members.get(name);
    if (!member) throw new TypeError(`no running member is named "${name}"`);
    return member;
  }
}

module.exports = { MemoryCluster };
