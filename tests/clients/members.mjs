// Prints what an application observes on three members, in memory or beside real agents. members.py prints the same.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../clients/node/index.js";
import { MemoryCluster } from "../../clients/node/testing.js";

const [MEMBERS, AGENTS] = process.argv.slice(2).map((argument) => JSON.parse(argument));
const [jobs, steps, seen, clusters] = [[], [], {}, {}];

async function eventually(find) {
  for (;;) {
    const found = find();
    if (found) return found;
    await sleep(10);
  }
}

/** The methods of MemoryCluster, for agents that are running already. */
class RealCluster {
  connect(name) {
    return connect({ address: AGENTS[name].address });
  }

  async runner(name) {
    return (await eventually(() => jobs.find(({ job }) => job.name === name && job.running))).member;
  }

  async stop(name) {
    process.kill(AGENTS[name].pid, "SIGINT");
    await eventually(() => !clusters[name].connected);
  }
}

const outcome = (promise) => promise.then(() => "ok", (error) => error.code);

async function ask(name, payload = "", options = {}) {
  const responses = await first.ask(name, payload, { timeout: 60_000, ...options });
  return Object.fromEntries(responses.map((response) => [response.member, response.error ?? response.text]));
}

function addJob(name, member, options) {
  async function work(signal) {
    if (!signal.aborted) await once(signal, "abort");
    await sleep(200);
    steps.push(`${name} returns on ${member}`);
  }
  const onStart = (job) => steps.push(`${job.name} starts on ${member}`);
  const onStop = (job) => steps.push(`${job.name} stops on ${member}`);
  const job = clusters[member].job(name, work, { delay: 100, stopTimeout: 2000, onStart, onStop, ...options });
  jobs.push({ job, member });
  return job;
}

async function caches() {
  const pages = [first, second, worker].map((cluster) => cluster.cache("pages", new Map()));
  for (const [step, key] of [["key", "home"], ["long key", "x".repeat(600)]]) {
    for (const cache of pages) {
      for (const page of ["home", "about", "about"]) await cache.get(page, () => `before the ${step}`);
    }
    const count = pages[0].invalidations + 1;
    await pages[0].invalidate(key);
    await eventually(() => pages.every((cache) => cache.invalidations === count));
    seen[step] = await Promise.all(pages.map((cache) => Promise.all(["home", "about"].map((page) => cache.get(page, () => "after")))));
  }
  seen.counters = pages.map((cache) => [cache.hits, cache.misses, cache.invalidations]);
}

async function messages() {
  const events = [];
  for (const cluster of Object.values(clusters)) {
    cluster.subscribe("news", (event) => events.push(`${cluster.name}: ${event.text}`));
    cluster.answer("name", (query) => `${cluster.name} to ${query.sender}`);
  }
  await first.send("news", "hello");
  seen.event = await eventually(() => events.length === 3 && events.sort());
  const selections = [{}, { service: "shop" }, { tags: { zone: "ea" } }, { tags: { zone: "ea.*" } }, { nodes: ["web-3", "web-9"] }];
  seen.query = await Promise.all(selections.map((selection) => ask("name", "", selection)));
  second.answer("broken", () => Promise.reject(new Error("broken")));
  seen["no answer"] = await ask("broken");
  first.answer("size", (query) => "x".repeat(Number(query.text)));
  const nodes = ["web-1"];
  seen.limits = await Promise.all([
    ...[[1, 481], [1, 482], [40, 440], [40, 441]].map(([name, size]) => outcome(first.send("n".repeat(name), "x".repeat(size)))),
    ...[892, 902].map((size) => outcome(ask("name", "x".repeat(size), { nodes }))),
    ask("size", "978", { nodes }).then((answers) => answers["web-1"].length),
    first.ask("size", "984", { nodes, timeout: 200 }).then(([response]) => response.error !== undefined),
  ]);
}

async function peers() {
  const lists = await Promise.all([{ service: "shop" }, { tags: { zone: "east|west" } }].map((filter) => first.peers(filter)));
  seen.peers = lists.map((list) => list.available.map((peer) => [peer.name, peer.ports]));
  const all = await first.peers();
  seen.owners = [..."abcd"].map((key) => all.owner(key).name);
}

async function refusals() {
  const filters = ["(", "(?!canary).*", "(?=e).*", ".*(?<!t)", "\\\\(?<=.)", "\\(?!", "[(?!]", "(?:east)"];
  seen.filters = await Promise.all(filters.map((zone) => outcome(first.peers({ tags: { zone } }))));
  const options = [{ tags: { zone: "(?!canary).*" } }, { stopTimeout: 3_601_000 }, { stopTimeout: 3_600_000 }];
  const candidates = options.map((each, number) => first.job(`export ${"abc"[number]}`, { start() {}, stop() {} }, { service: "shop", ...each }));
  await eventually(() => candidates.every((job) => job.error || job.reason === "unselected"));
  seen["refused jobs"] = candidates.map((job) => job.error?.code ?? job.reason);
}

async function moves() {
  addJob("consumer", "web-3");
  seen.runners = [await members.runner("consumer", 60_000)];
  const standbys = [addJob("consumer", "web-1"), addJob("picky", "web-1", { service: "shop" }), addJob("quorum", "web-1", { alive: 4 })];
  await eventually(() => standbys.map((job) => job.reason).join() === "other-member,unselected,no-quorum");
  const pages = third.cache("others", new Map());
  await members.stop("web-3", 60_000);
  seen.runners.push(await members.runner("consumer", 60_000));
  seen.steps = await eventually(() => steps.length === 4 && [...steps]);
  const all = await first.peers();
  await eventually(() => all.all.length === 2);
  seen.stopped = [third.connected, pages.active, await ask("name", "", { nodes: ["web-3"] })];
}

const members = AGENTS ? new RealCluster() : new MemoryCluster();
for (const [name, options] of Object.entries(MEMBERS)) clusters[name] = await members.connect(name, options);
const [first, second, third] = Object.values(clusters);
const worker = await members.connect("web-2");
for (const scenario of [caches, messages, peers, refusals, moves]) {
  console.error(scenario.name);
  await scenario();
}
console.log(JSON.stringify(seen));
await Promise.all([first, second, third, worker].map((cluster) => cluster.close()));
