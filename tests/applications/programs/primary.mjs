// Runs app.mjs in three workers.
import cluster from "node:cluster";

cluster.setupPrimary({ exec: "app.mjs" });
const workers = [cluster.fork(), cluster.fork(), cluster.fork()];
process.once("SIGTERM", () => workers.forEach((worker) => worker.process.kill()));
