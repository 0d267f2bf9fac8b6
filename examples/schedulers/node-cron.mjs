// node-cron 4 in one process of the cluster: node node-cron.mjs
//
// Each task has a job of its own, which moves once that task has finished, so a long task delays no other.
// node-cron only says when a run is due. The job calls the task itself, because destroy() would not wait for it.
import { EventEmitter, once } from "node:events";
import { connect } from "cserf";
import cron from "node-cron";
// @ts-ignore: This is your own code.
import { sendReminders, sendReport } from "./shop.mjs";

/** @param {string} expression @param {() => unknown} task @returns {import("cserf").Run} */
function scheduled(expression, task) {
  return async (signal) => {
    const clock = new EventEmitter();
    const schedule = cron.schedule(expression, () => clock.emit("due"));
    try {
      for (;;) {
        await once(clock, "due", { signal }); // throws once the job is told to stop
        try {
          await task(); // A run that falls due meanwhile is skipped.
        } catch (error) {
          console.error(error);
        }
      }
    } finally {
      await schedule.destroy();
    }
  };
}

const cluster = await connect();
cluster.job("reminders", scheduled("* * * * * *", sendReminders));
cluster.job("report", scheduled("*/5 * * * *", sendReport));

// In a web server, await cluster.closeJobs() before you close its port, and do this after its last request.
process.once("SIGTERM", async () => {
  await cluster.close();
  process.exit();
});
