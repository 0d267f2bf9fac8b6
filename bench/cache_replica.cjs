// One replica of client_rows.py, which does what cache_replica.py does.
const { createInterface } = require("node:readline");
const { createClient } = require("../build/node/node_modules/@redis/client");
const cserf = require("../clients/node");

const [backend, address, role] = process.argv.slice(2);

class TimedMap extends Map {
  /** @param {string} key */
  delete(key) {
    if (role === "receive") console.log(String(process.hrtime.bigint() - BigInt(key)));
    return super.delete(key);
  }
}

/**
 * @param {TimedMap} entries
 * @returns {Promise<(key: string) => Promise<unknown>>} the function that invalidates a key
 */
async function connect(entries) {
  if (backend === "cserf") {
    const cluster = await cserf.connect({ address });
    const pages = cluster.cache("pages", entries);
    return (key) => pages.invalidate(key);
  }
  const client = await createClient({ url: `redis://${address}` }).connect();
  const subscriber = await client.duplicate().connect();
  await subscriber.subscribe("pages", (key) => entries.delete(key));
  return (key) => client.publish("pages", key);
}

connect(new TimedMap()).then((invalidate) => {
  console.log("ready");
  createInterface(process.stdin).on("line", () => invalidate(String(process.hrtime.bigint())));
});
