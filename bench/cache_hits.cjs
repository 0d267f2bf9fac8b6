// Times cache hits for client_rows.py, as cache_hits.py does. The baseline is lru-cache's fetch.
const { equal } = require("node:assert");
const { LRUCache } = require("../build/node/node_modules/lru-cache");
const cserf = require("../clients/node");

const [ROUNDS, READS] = [21, 200_000];
const KEYS = Array.from({ length: READS }, (_, number) => `page-${number % 1000}`);
let loads = 0;

/** @param {string} key */
async function render(key) {
  loads++;
  return key;
}

/** @param {(key: string) => Promise<unknown>} read */
async function nanosecondsPerRead(read) {
  await new Promise(setImmediate); // The client has to read the agent's heartbeats.
  const start = process.hrtime.bigint();
  for (const key of KEYS) await read(key);
  return Number(process.hrtime.bigint() - start) / READS;
}

cserf.connect({ address: process.argv[2] }).then(async (cluster) => {
  const pages = cluster.cache("pages", new LRUCache({ max: 10_000, ttl: 600_000 }), { shareLoads: true });
  const fetching = new LRUCache({ max: 10_000, ttl: 600_000, fetchMethod: render });
  for (let round = 0; round < ROUNDS; round++) {
    const ours = await nanosecondsPerRead((key) => pages.get(key, () => render(key)));
    console.log(`${ours} ${await nanosecondsPerRead((key) => fetching.fetch(key))}`);
  }
  equal(loads, 2 * new Set(KEYS).size, "only the first round may miss");
  await cluster.close();
});
