// Agents in memory, for the standalone mode and for cserf/testing.
//
// A Member takes the requests that an Agent would send, so the rest of the client is the same for both. Events
// arrive before the request resolves, and a job starts without the delays that real members need to agree.
// Only the pause after a job's failure and the timeout of a query need a timer, so fake timers hold back nothing else.
"use strict";

const { EventEmitter, once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { url } = require("./agent.js");
const { CserfError, TooLargeError, UnavailableError } = require("./errors.js");
const { STOP_TIMEOUT_MS } = require("./job.js");
const { owner } = require("./peers.js");
const { within } = require("./timers.js");
const { DISCONNECTED } = require("./watch.js");

/** @import * as api from "../testing.js" */
/** @import { Json } from "./agent.js" */
/** @import { Watch } from "./watch.js" */

// The agent's default limits, and what its encoding adds to the names and the payload.
const LIMITS = {
  event: { setting: "user_event_size_limit", limit: 512, encoding: 30 },
  query: { setting: "query_size_limit", limit: 1024, encoding: 110 },
  response: { setting: "query_response_size_limit", limit: 1024, encoding: 41 },
};
const FILTER_ENCODING = { node: 4, tag: 19 };
const RESTART_DELAY_MS = 1000;
const FAILURES_MAX = 3; // A job then prefers other members.
const PLANNED_STOP_S = 3600;
const STOP_TIMEOUT_MAX_MS = 3_600_000;
const ESCAPE_OR_CLASS = /\\.|\[\^?\]?(?:\\.|[^\\\]])*\]/gs;
const LOOKAROUND = /\(\?<?[=!]/;
const SHARD = /[ -/:-@[-`{-~]\d+$/; // a space or punctuation, and a number

/** @param {string} expression */
function compile(expression) {
  if (LOOKAROUND.test(expression.replaceAll(ESCAPE_OR_CLASS, "x"))) {
    throw new SyntaxError("the agent's syntax, RE2, has no lookahead or lookbehind");
  }
  return new RegExp(`^(?:${expression})$`);
}

/** @param {URLSearchParams} parameters */
function stopTimeoutMs(parameters) {
  const milliseconds = parseFloat(parameters.get("stop_timeout") ?? String(STOP_TIMEOUT_MS));
  if (milliseconds > STOP_TIMEOUT_MAX_MS) {
    throw new CserfError(`invalid stop_timeout of ${milliseconds} ms: the limit is 1h`, "invalid-parameter");
  }
  return milliseconds;
}

/** @param {string} path */
function parse(path) {
  const [route, name = ""] = path.split("?")[0].split("/").slice(2).map(decodeURIComponent);
  const parameters = new URLSearchParams(path.slice(path.indexOf("?")));
  const tags = parameters.getAll("tag").map((tag) => {
    const at = tag.indexOf("=");
    try {
      return { key: tag.slice(0, at), expression: compile(tag.slice(at + 1)) };
    } catch (cause) {
      throw new CserfError(`invalid tag filter "${tag}": ${cause}`, "invalid-parameter", { cause });
    }
  });
  return { route, name, parameters, tags };
}

/** @typedef {ReturnType<typeof parse>} Request */

/** @param {keyof typeof LIMITS} route @param {Buffer} body @param {string[]} texts */
function checkSize(route, body, texts, overhead = 0) {
  const { setting, limit, encoding } = LIMITS[route];
  const sizes = texts.map((text) => Buffer.byteLength(text));
  if (sizes.reduce((sum, size) => sum + size + (size >= 32 ? 2 : 0), encoding + overhead + body.length) <= limit) return;
  throw new TooLargeError(`the encoded ${route} exceeds the default ${setting} of ${limit} bytes`, "too-large");
}

/** A request to /v1/job. The methods are those of Stream. */
class Candidate {
  /** @type {"standby" | "starting" | "running" | "stopping"} It is starting until the client has started the work. */
  role = "standby";
  /** The last reason for which it was told to stand by. */
  reason = "";
  /** @type {Json[]} */
  #records = [];
  #isOpen = true;
  #wake = () => {};

  /** @param {Member} member @param {Request} request */
  constructor(member, request) {
    this.member = member;
    this.request = request;
    this.job = request.name;
    this.stopTimeoutMs = stopTimeoutMs(request.parameters);
  }

  get isOpen() {
    return this.#isOpen;
  }

  /** Without its agent, a runner still holds its successor back until it is closed. */
  get #isConnected() {
    return this.#isOpen && this.member.isRunning;
  }

  get hasInput() {
    return this.#records.length > 0 || !this.#isConnected;
  }

  /** Nothing is ever in transit, and a turn of the event loop would come too late for a test with fake timers. */
  async catchUp() {}

  async read() {
    const { network } = this.member;
    if (this.role === "starting" && this.#records.length === 0) {
      this.role = "running";
      network.emit("change");
    }
    if (!this.hasInput) await new Promise((resolve) => (this.#wake = () => resolve(undefined)));
    if (!this.#isConnected) throw new UnavailableError("the agent has closed the connection", "disconnected");
    return this.#records.splice(0);
  }

  close() {
    const { network } = this.member;
    this.#isOpen = false;
    network.jobs.get(this.job)?.delete(this);
    network.assign(this.job);
    this.#wake();
    network.emit("change");
  }

  /** Lets a waiting read() notice that the agent has exited. */
  wake() {
    this.#wake();
  }

  /** @param {Candidate["role"]} role @param {Json} record */
  tell(role, record) {
    this.role = role;
    this.#records.push(record);
    this.#wake();
  }
}

/** What the members share. */
class Network extends EventEmitter {
  /** @type {Map<string, Member>} */
  members = new Map();
  /** @type {Map<string, Set<Candidate>>} */
  jobs = new Map();
  /** @type {Map<string, (Json | undefined)[]>} By a query's ID: the responses of a member's watchers, or undefined for none. */
  queries = new Map();
  clock = 0;

  constructor() {
    super();
    this.setMaxListeners(0);
  }

  /**
   * Resolves to the first result of `find` that is truthy.
   * @template T
   * @param {() => T} find
   */
  async until(find) {
    for (;;) {
      const found = find();
      if (found) return found;
      await once(this, "change");
    }
  }

  /** Follows a change of the members. */
  announce() {
    for (const member of this.members.values()) {
      for (const watch of member.watches.keys()) member.watch(watch);
    }
    this.assignJobs();
  }

  assignJobs() {
    for (const job of this.jobs.keys()) this.assign(job);
    this.emit("change");
  }

  /** @param {string} job */
  assign(job) {
    const candidates = [...this.jobs.get(job) ?? []];
    if (candidates.length === 0) this.jobs.delete(job);
    const eligible = candidates.filter((candidate) => !this.#obstacle(candidate));
    const healthy = eligible.filter(({ member }) => (member.failures.get(job) ?? 0) < FAILURES_MAX);
    const name = owner(job, (healthy.length > 0 ? healthy : eligible).map(({ member }) => member.name));
    const chosen = eligible.find(({ member }) => member.name === name);
    let runner = candidates.find(({ role }) => role !== "standby");
    if (runner && runner.role !== "stopping") {
      const isSticky = (runner.request.parameters.get("sticky") ?? String(!SHARD.test(job))) === "true";
      const reason = this.#obstacle(runner) ?? (runner.member.name === name || isSticky ? undefined : "other-member");
      if (reason) runner.tell("stopping", { event: "stop", reason, message: reason, timeout: PLANNED_STOP_S });
    } else if (!runner && chosen && !chosen.member.paused.has(job)) {
      runner = chosen;
      runner.tell("starting", { event: "start", id: job });
    }
    for (const candidate of candidates) {
      const other = runner?.member === candidate.member ? "other-client" : "other-member";
      const reason = this.#obstacle(candidate) ?? (runner ? other : "failed");
      if (candidate.role !== "standby" || reason === candidate.reason) continue;
      candidate.reason = reason;
      candidate.tell("standby", { event: "standby", reason, message: reason });
    }
  }

  /** @param {Candidate} candidate */
  #obstacle({ member, request }) {
    if (member.isLeaving) return "shutdown";
    if (!member.matches(request)) return "unselected";
    return member.isStandalone || Number(request.parameters.get("alive")) <= this.members.size ? undefined : "no-quorum";
  }
}

/** One agent. The methods are those of Agent. A standalone one has no network, and matches every filter. */
class Member {
  isLeaving = false;
  /** @type {Map<Watch, string>} With the peers that each was last told. */
  watches = new Map();
  /** @type {Map<string, number>} */
  failures = new Map();
  /** @type {Set<string>} The jobs that have just failed. */
  paused = new Set();

  /** @param {Network} [network] @param {string} [name] @param {api.MemberOptions} [options] */
  constructor(network, name = "standalone", { tags = {}, services = {} } = {}) {
    this.isStandalone = !network;
    this.network = network ?? new Network();
    this.name = name;
    this.tags = { ...tags };
    this.services = Object.fromEntries(Object.entries(services).map(([service, port]) => [service, { port }]));
    this.network.members.set(name, this);
    this.network.announce();
  }

  get isRunning() {
    return this.network.members.get(this.name) === this;
  }

  get candidates() {
    return [...this.network.jobs.values()].flatMap((candidates) => [...candidates]).filter(({ member }) => member === this);
  }

  /** Ends all of the agent's connections. */
  exit() {
    this.isLeaving = true;
    if (this.isRunning) this.network.members.delete(this.name);
    for (const candidate of this.candidates) candidate.wake();
    for (const watch of this.watches.keys()) watch.deliver(DISCONNECTED);
    this.network.announce();
  }

  /** @param {Request} request */
  matches({ parameters, tags }) {
    const hasService = parameters.getAll("service").every((service) => Object.hasOwn(this.services, service));
    return this.isStandalone || (hasService && tags.every(({ key, expression }) => expression.test(this.tags[key] ?? "")));
  }

  /** Throws if the agent would refuse it. @param {Watch} watch */
  watch(watch) {
    this.#checkRunning();
    const request = parse(watch.path);
    const members = [...this.network.members.values()].filter((member) => member.matches(request))
      .map(({ name, tags, services }) => ({ name, ip: "127.0.0.1", tags, services, healthy: true }));
    if (this.watches.get(watch) === JSON.stringify(members)) return;
    this.watches.set(watch, JSON.stringify(members));
    watch.deliver({ event: "members", self: this.name, member_list: "usable", members });
  }

  /** @param {string} _method @param {string} path */
  async open(_method, path) {
    this.#checkRunning();
    const candidate = new Candidate(this, parse(path));
    const { jobs } = this.network;
    jobs.set(candidate.job, (jobs.get(candidate.job) ?? new Set()).add(candidate));
    this.network.assign(candidate.job);
    return candidate;
  }

  /**
   * @param {string} path @param {Buffer} body @param {AbortSignal} [signal]
   * @returns {Promise<Json[]>}
   */
  async post(path, body, timeoutMs = 0, signal) {
    this.#checkRunning();
    const request = parse(path);
    const { route, name } = request;
    const payload = { payload: body.toString(), payload_base64: body.toString("base64") };
    const record = { name, from: this.name, ltime: ++this.network.clock, ...payload };
    if (route === "query") return this.#ask(record, request, body, timeoutMs, signal);
    if (route === "event") {
      checkSize(route, body, [name]);
      const watches = [...this.network.members.values()].flatMap((member) => member.#watching(name));
      for (const watch of watches) watch.deliver({ ...record, event: "user" });
    } else if (route === "job-failure") {
      this.#pause(name);
    } else {
      checkSize("response", body, [this.name]);
      this.network.queries.get(name)?.push(route === "response" ? record : undefined);
      this.network.emit("change");
    }
    return [];
  }

  /** @param {string} path @param {Buffer} body */
  async submit(path, body) {
    await Promise.resolve(); // As with an agent, send() returns before any subscriber is called.
    await this.post(path, body);
  }

  /**
   * Takes the place of an outbox, whose retries would make a test wait.
   * @param {string} eventName @param {string} key
   */
  async invalidate(eventName, key) {
    const path = url("event", eventName);
    await this.post(path, Buffer.from(key.isWellFormed() ? key : "")).catch(async (error) => {
      if (error instanceof TooLargeError) await this.post(path, Buffer.alloc(0));
    });
  }

  close() {}

  #checkRunning() {
    if (this.isRunning) return;
    throw new UnavailableError(`cannot reach the agent: the member "${this.name}" has been stopped`, "unreachable");
  }

  /** @param {string} name */
  #watching(name) {
    return [...this.watches.keys()].filter((watch) => parse(watch.path).parameters.has("event", name));
  }

  /** @param {string} job */
  async #pause(job) {
    this.failures.set(job, (this.failures.get(job) ?? 0) + 1);
    this.paused.add(job);
    await sleep(RESTART_DELAY_MS);
    this.paused.delete(job);
    this.network.assign(job);
  }

  /** @param {Json} query @param {Request} request @param {Buffer} body @param {number} timeoutMs @param {AbortSignal} [signal] */
  async #ask(query, request, body, timeoutMs, signal) {
    const { network } = this;
    const [nodes, tags] = [request.parameters.getAll("node"), request.parameters.getAll("tag")];
    const overhead = nodes.length * FILTER_ENCODING.node + tags.length * FILTER_ENCODING.tag;
    checkSize("query", body, [query.name, this.name, ...nodes, ...tags], overhead);
    const names = nodes.length > 0 && !this.isStandalone ? new Set(nodes) : network.members.keys();
    const asked = [...names].filter((name) => network.members.get(name)?.matches(request) ?? true).map((from) => {
      const [member, id] = [network.members.get(from), `${query.ltime} ${from}`];
      const watches = member ? member.#watching(query.name) : [];
      /** @type {(Json | undefined)[]} */
      const responses = [];
      network.queries.set(id, responses);
      for (const watch of watches) watch.deliver({ ...query, event: "query", id, may_decline: true });
      const failure = () => (network.members.has(from) ? responses.length >= watches.length && "no-response" : "gone");
      return { id, result: () => responses.find(Boolean) ?? { from, error: failure() || "timeout" } };
    });
    const isComplete = () => asked.every(({ id, result }) => !network.queries.has(id) || result().error !== "timeout");
    await within(timeoutMs, network.until(isComplete), signal).finally(() => asked.forEach(({ id }) => network.queries.delete(id)));
    return asked.map(({ result }) => result());
  }
}

exports.Candidate = Candidate;
exports.Member = Member;
exports.Network = Network;
