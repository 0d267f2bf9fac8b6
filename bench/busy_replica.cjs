// One replica of busy_rows.py, whose header describes the arguments and the dialog.
//
// The busy replica is an Express server that computes for 1 ms per request. A request performs the operation
// if one is due, and awaits it before it responds.
const { once } = require("node:events");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { createClient } = require("../build/node/node_modules/@redis/client");
const cserf = require("../clients/node");

const EXPRESS = "../build/node/node_modules/express"; // It has no types, so tsc must not follow this.
const REQUEST_MS = 1;
const ASK_TIMEOUT_MS = 5000;

/** @typedef {(stamp: string) => Promise<unknown>} Perform */

const settings = JSON.parse(process.argv[2]);
const { operation, is_sender: isSender } = settings;
/** @type {Record<string, string>} */
const arrivals = {};
/** @type {string[]} */
const stamps = [];
let began = Infinity;
let items = 0;

/** @param {string} stamp */
function note(stamp) {
  arrivals[stamp] = String(process.hrtime.bigint());
}

/** @returns {Promise<Perform>} */
async function withCserf() {
  const cluster = await cserf.connect({ address: settings.address });
  if (operation === "invalidate") {
    const pages = cluster.cache("pages", { get() {}, set() {}, delete: note, clear: () => note("") });
    return (stamp) => pages.invalidate(stamp);
  }
  if (operation === "ask") {
    if (!isSender) cluster.answer("stamp", (query) => query.text);
    return async (stamp) => {
      const [response] = await cluster.ask("stamp", stamp, { nodes: [settings.peer], timeout: ASK_TIMEOUT_MS });
      if (response && !response.error) note(response.text);
    };
  }
  if (!isSender) cluster.subscribe("stamp", (event) => note(event.text));
  return (stamp) => cluster.send("stamp", stamp);
}

/** @returns {Promise<Perform>} */
async function withRedis() {
  const client = await createClient({ url: `redis://${settings.address}` }).connect();
  const subscriber = await client.duplicate().connect();
  if (operation === "ask" && isSender) {
    /** @type {Map<string, (value: unknown) => void>} */
    const waiting = new Map();
    await subscriber.subscribe("reply", (stamp) => waiting.get(stamp)?.(stamp));
    return async (stamp) => {
      await Promise.all([new Promise((resolve) => waiting.set(stamp, resolve)), client.publish("stamp", stamp)]);
      note(stamp);
    };
  }
  if (operation === "ask") await subscriber.subscribe("stamp", (stamp) => client.publish("reply", stamp));
  else if (operation === "invalidate" || !isSender) await subscriber.subscribe("stamp", note);
  return (stamp) => client.publish("stamp", stamp);
}

const isMeasuring = () => performance.now() >= began && performance.now() < began + settings.seconds * 1000;
const msUntilDue = () => began + (stamps.length / settings.rate) * 1000 - performance.now();

/** @param {Perform} perform */
async function performIfDue(perform) {
  if (!isSender || !isMeasuring() || msUntilDue() > 0) return;
  const stamp = String(process.hrtime.bigint());
  stamps.push(stamp);
  await perform(stamp).catch(() => {}); // It then counts as lost.
}

/** Returns the port. @param {Perform} perform */
async function serve(perform) {
  const app = require(EXPRESS)();
  app.get("/", async (/** @type {unknown} */ request, /** @type {{ send(text: string): void }} */ response) => {
    const end = performance.now() + REQUEST_MS;
    while (performance.now() < end);
    if (isMeasuring()) items++;
    await performIfDue(perform);
    response.send("done");
  });
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server.address().port;
}

/** @param {Perform} perform */
async function work(perform) {
  began = performance.now();
  if (settings.is_busy || !isSender) await sleep(settings.seconds * 1000);
  while (isMeasuring()) {
    await sleep(Math.max(msUntilDue(), 0));
    void performIfDue(perform);
  }
}

async function main() {
  const perform = await (settings.backend === "cserf" ? withCserf() : withRedis());
  console.log(JSON.stringify(settings.is_busy ? { port: await serve(perform) } : {}));
  const input = createInterface(process.stdin);
  await once(input, "line");
  await work(perform);
  console.log(JSON.stringify({ stamps, items }));
  input.on("line", () => console.log(JSON.stringify(arrivals)));
}

main();
