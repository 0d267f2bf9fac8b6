// Runs express_app.mjs in three workers of node:cluster. The primary needs no client, but has to pass SIGTERM on.
import processes from "node:cluster";

processes.setupPrimary({ exec: "express_app.mjs" });
const workers = [processes.fork(), processes.fork(), processes.fork()];
process.once("SIGTERM", () => workers.forEach((worker) => worker.process.kill()));
