// queue_shop.py for Node.js.
import { appendFileSync, readdirSync, unlinkSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

export { render, save } from "./shop.mjs";

const data = process.env.SHOP;
const record = (step, path = "ledger") => appendFileSync(`${data}/${path}`, `${process.env.REPLICA}/${process.pid} ${step}\n`);

export async function consumeOne() {
  const [message] = readdirSync(`${data}/queue`).sort();
  if (!message) {
    await sleep(50);
    return;
  }
  record("begin");
  unlinkSync(`${data}/queue/${message}`);
  await sleep(200);
  record(message, "consumed");
  record("end");
}
