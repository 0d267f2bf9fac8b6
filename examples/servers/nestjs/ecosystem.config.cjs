// pm2-runtime start --no-auto-exit ecosystem.config.cjs
//
// Without that flag, PM2 sends a second SIGINT when a shutdown has taken about 8 seconds. Like a second Ctrl-C, that ends the
// wait for the job's running task.
module.exports = {
  apps: [{
    name: "shop",
    script: "dist/main.js",
    exec_mode: "cluster",
    instances: 3,
    // By default, PM2 kills a worker 1.6 seconds after it has asked it to stop. Allow for your job's longest task.
    kill_timeout: 25_000,
  }],
};
