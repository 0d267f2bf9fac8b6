// An application with the Node.js client, which client_apps.py controls. driver.py has the same commands.
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const { connect, owner } = await import(process.env.NODE_CLIENT);
const [NAME, DIRECTORY, OPTIONS] = process.argv.slice(2);
const cluster = await connect(JSON.parse(OPTIONS));
const store = new Map();
const pages = cluster.cache("pages", store);
const [notes, jobs, cancels, loads] = [{}, {}, {}, []];
const { promise: gate, resolve: openGate } = Promise.withResolvers();

const note = (kind, value) => (notes[kind] ??= []).push(value);
const record = (job, what) => appendFileSync(`${DIRECTORY}/runs`, `${JSON.stringify([job, NAME, what])}\n`);
const readDatabase = (key) => JSON.parse(readFileSync(`${DIRECTORY}/database`))[key] ?? 0;
const names = (peers) => peers.map((peer) => peer.name);

function fail() {
  throw new Error("broken callback");
}

const commands = {
  status: () => ({
    name: cluster.name ?? null,
    connected: cluster.connected,
    active: pages.active,
    cached: [...store.keys()].sort(),
    jobs: Object.fromEntries(Object.values(jobs).map((job) => [job.name, job.error?.code ?? job.running])),
  }),
  counters: () => ({ queued: cluster.queued, reconnects: cluster.reconnects, hits: pages.hits, misses: pages.misses }),
  notes: (kind) => notes[kind] ?? [],
  get: (keys) => Promise.all(keys.map((key) => pages.get(key, () => readDatabase(key)))),
  get_failing: (key) => pages.get(key, fail),
  begin_load(key) {
    loads.push(pages.get(key, async () => {
      const value = readDatabase(key);
      note("loading", key);
      await gate;
      return value;
    }));
  },
  async open_gate() {
    openGate();
    await Promise.all(loads);
  },
  async invalidate(keys) {
    for (const key of keys) await pages.invalidate(key);
  },
  async send(name, payloads) {
    await Promise.all(payloads.map((payload) => cluster.send(name, Array.isArray(payload) ? Uint8Array.from(payload) : payload)));
  },
  send_together: (name, payloads) => commands.send(name, payloads),
  invalidation_waits: (key) => Promise.race([pages.invalidate(key).then(() => false), sleep(0, true)]),
  async flush_and_invalidate(key) {
    const flushed = cluster.flush();
    pages.invalidate(key);
    return flushed;
  },
  async close_and_invalidate(key) {
    setImmediate(() => pages.invalidate(key));
    await cluster.close();
  },
  subscribe(name) {
    cancels[name] = cluster.subscribe(name, (event) => note(name, event.payload.toString("latin1")));
  },
  invalidate_tags_on(name) {
    const tags = cluster.cache("tags", new Map());
    cluster.subscribe(name, (event) => tags.invalidate(event.text));
  },
  cancel: (name) => cancels[name](),
  async add_broken_callbacks(name) {
    cluster.subscribe(name, fail);
    cluster.subscribe(name, async () => fail());
    cluster.answer(name, fail);
    (await cluster.peers()).on("change", fail);
  },
  answer(name) {
    cluster.answer(name, async (query) => `${query.text} from ${query.sender}`);
  },
  hang(name) {
    cluster.answer(name, () => gate);
  },
  async ask(name, payload, { timeout, ...options }) {
    const responses = await cluster.ask(name, payload, { ...options, timeout: timeout && timeout * 1000 });
    return Object.fromEntries(responses.map((response) => [response.member, response.error ?? response.text]));
  },
  async peers(options, keys = []) {
    const peers = await cluster.peers(options);
    const { state, trusted, all } = peers;
    const owners = keys.map((key) => peers.owner(key)?.name);
    return { state, trusted, all, available: names(peers.available), owns: keys.filter((key) => peers.owns(key)), owners };
  },
  async watch_peers(options) {
    (await cluster.peers(options)).on("change", (peers) => note("peers", names(peers.all)));
  },
  job(name, behavior, { delay, stop_timeout: stopTimeout, ...options }) {
    function failOnce(step) {
      if (behavior !== `${step} fails once` || notes.failed) return;
      note("failed", step);
      throw new Error(`broken ${step}`);
    }
    function start() {
      record(name, "start");
      failOnce("start");
    }
    async function stop() {
      note("stopping", name);
      failOnce("stop");
      if (behavior === "stops at the gate") await gate;
      await sleep(300);
      record(name, "stop");
    }
    async function run(signal) {
      start();
      try {
        failOnce("run");
        await once(signal, "abort");
        signal.throwIfAborted();
      } finally {
        await stop();
      }
    }
    const work = behavior.startsWith("run") ? run : { start, stop };
    const timing = { delay: delay && delay * 1000, stopTimeout: stopTimeout && stopTimeout * 1000 };
    jobs[name] = cluster.job(name, behavior === "returns" ? start : work, { ...options, ...timing });
  },
  reason: (name) => jobs[name].reason,
  close_job(name) {
    jobs[name].close();
  },
  close_and_die_in_background() {
    commands.invalidate_close_and_die([]);
  },
  async invalidate_close_and_die(keys) {
    await commands.invalidate(keys);
    await cluster.close();
    process.exit(0);
  },
  owner,
  clear: () => pages.clear(),
  flush: () => cluster.flush(),
  close: () => cluster.close(),
  exit: () => process.exit(0),
};

cluster.on("reset", (reason) => note("reset", reason));
for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...args] = JSON.parse(line);
  try {
    console.log(JSON.stringify({ result: (await commands[command](...args)) ?? null }));
  } catch (error) {
    console.log(JSON.stringify({ error: `${error.name} ${error.code ?? ""}: ${error.message}` }));
  }
}
