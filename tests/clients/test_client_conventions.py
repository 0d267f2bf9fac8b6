"""What each language's tools expect of a library: types, representations, disposal, causes and fake timers."""

import ast
import json
import re
import shutil
import subprocess
import sys
import textwrap

import pytest

from agents import REPOSITORY, TIMEOUT_S, next_host, wait_until
from client_apps import HERE, client_environment, run_script
from node_packages import NODE_MODULES, link_node_packages


def test_python_has_a_version_and_useful_representations_without_the_token(agent):
    output, _ = run_script("python", agent, """
        import time, cserf

        cluster = cserf.connect(token="secret")
        job = cluster.job("report", lambda stopping: stopping.wait(), service="missing")
        while not job.reason:
            time.sleep(0.01)
        print(cserf.__version__, cluster, cluster.cache("pages", {}), job, cluster.peers(), sep="\\n")
    """)
    assert output == [json.loads((REPOSITORY / "clients/node/package.json").read_text("utf-8"))["version"],
                      f"<cserf.Cluster 'web-1' at {agent.rpc_address} usable>", "<cserf.Cache 'pages' active>",
                      "<cserf.Job 'report' standby: unselected>", "<cserf.Peers usable, 1 of 1 available>"]


def test_the_python_client_has_no_syntax_or_annotation_that_version_3_9_would_refuse():
    modules = sorted((REPOSITORY / "clients/python/cserf").glob("?[a-z]*.py"))
    assert modules
    for module in modules:
        source = module.read_text("utf-8")
        ast.parse(source, feature_version=(3, 9))
        assert "\nfrom __future__ import annotations\n" in source, module


def test_a_strict_typescript_application_compiles_and_disposes_of_its_cluster(tmp_path):
    link_node_packages(tmp_path, "lru-cache", "@types/node")
    shutil.copy(HERE / "typed_usage.mts", tmp_path)
    options = "--strict --exactOptionalPropertyTypes --module nodenext --target esnext --lib es2025 --types node"
    for command in [NODE_MODULES / ".bin/tsc", *options.split(), "typed_usage.mts"], ["node", "typed_usage.mjs"]:
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


def test_disposing_of_a_job_or_a_cluster_closes_it():
    output, _ = run_script("node", None, """
        require("cserf").connect({ standalone: true }).then(async (cluster) => {
          const job = cluster.job("report", { start() {}, stop: () => console.log("stopped") });
          while (!job.running) await new Promise(setImmediate);
          await job[Symbol.asyncDispose]();
          console.log(cluster.connected);
          await cluster[Symbol.asyncDispose]();
          console.log(cluster.connected);
        });
    """)
    assert output == ["stopped", "true", "false"]


def test_a_node_error_has_its_cause(private_network):
    output, _ = run_script("node", None, """
        require("cserf").connect({ address: "HOST:7373" }).then(async (cluster) => {
          const job = cluster.job("report", () => {});
          while (!job.error) await new Promise(setImmediate);
          console.log(job.error.code, job.error.cause.code);
          await cluster.close();
        });
    """.replace("HOST", next_host()))
    assert output == ["unreachable ECONNREFUSED"]


def test_standalone_mode_works_while_fake_timers_hold_everything_back():
    """These are the functions that Jest replaces. It leaves those that Node.js uses internally."""
    output, _ = run_script("node", None, """
        const seen = [];
        const { nextTick } = process;
        for (const name of ["setTimeout", "setImmediate", "setInterval", "queueMicrotask"]) globalThis[name] = () => {};
        process.nextTick = () => {};
        performance.now = () => 0;
        require("cserf").connect({ standalone: true }).then(async (cluster) => {
          const pages = cluster.cache("pages", new Map());
          seen.push(...await Promise.all(["first", "second"].map((page) => pages.get("home", async () => page))));
          await pages.invalidate("home");
          seen.push((await cluster.peers()).state);
          cluster.answer("greet", () => "hello");
          await cluster.send("news");
          seen.push((await cluster.ask("greet"))[0].text);
          await new Promise((start) => cluster.job("report", { start, stop: () => seen.push("stopped") }));
          await cluster.close();
          process.nextTick = nextTick;
          console.log(seen.join());
        });
    """)
    assert output == ["first,first,usable,hello,stopped"]


def test_a_standalone_job_has_started_when_a_test_advances_its_fake_timers():
    """Like Vitest's advanceTimersByTimeAsync, the test first lets the event loop take one turn."""
    output, _ = run_script("node", None, """
        const { mock } = require("node:test");
        const realImmediate = setImmediate;
        mock.timers.enable();
        require("cserf").connect({ standalone: true }).then(async (cluster) => {
          let runs = 0, interval;
          const start = () => (interval = setInterval(() => runs++, 1000));
          cluster.job("report", { start, stop: () => clearInterval(interval) });
          cluster.job("withdrawn", () => console.log("started")).close();
          await new Promise(realImmediate);
          mock.timers.tick(5000);
          await cluster.close();
          mock.timers.tick(5000);
          console.log(runs);
        });
    """)
    assert output == ["5"]


def test_node_opts_out_of_the_proxy_that_a_runtime_gives_every_pool(agent):
    """Deno takes http_proxy for any http.Agent without a `proxyEnv`."""
    output, _ = run_script("node", agent, """
        const http = require("node:http");
        const { addRequest } = http.Agent.prototype;
        const seen = new Set();
        http.Agent.prototype.addRequest = function (request, ...rest) {
          seen.add(`${request.method} ${JSON.stringify(this.options.proxyEnv)}`);
          addRequest.call(this, request, ...rest);
        };
        require("cserf").connect().then(async (cluster) => {
          await cluster.ask("size", "", { timeout: 1 });
          await cluster.close();
          console.log([...seen].join());
        });
    """)
    assert output == ["GET {},POST {}"]


def test_a_logger_gets_warnings_and_routine_messages_but_the_console_only_warnings(agent):
    output, log = run_script("node", agent, """
        const logger = Object.fromEntries(["info", "warn", "error"].map((level) => [level, () => console.log(level)]));
        (async () => {
          for (const options of [{ logger }, {}]) {
            const cluster = await require("cserf").connect(options);
            const job = cluster.job("report", { start() {}, stop() {} }, { stopTimeout: 60_000 });
            while (!job.reason) await new Promise(setImmediate);
            cluster.cache("pages", new Map()).invalidate("too long".repeat(100));
            await cluster.close();
          }
        })();
    """)
    assert output == ["info", "warn"]
    assert "for the whole cache" in log and len(log.splitlines()) == 1


def first_example(place):
    if place == "help":
        source = (REPOSITORY / "clients/python/cserf/__init__.py").read_text("utf-8")
        imports = first_example("python").partition("def ")[0]
        return imports + textwrap.dedent(re.search(r"(?ms)^    def .*?\n(?=\S)", source)[0])
    return re.search(r"(?ms)^```\w+\n(.*?)^```", (REPOSITORY / f"clients/{place}/README.md").read_text("utf-8"))[1]


@pytest.mark.parametrize("place", ["python", "help", "node"])
def test_the_first_example_of_a_package_waits_for_its_running_task(agent, tmp_path, place):
    """The test shortens the schedule."""
    source = first_example(place).replace('minute="*/5"', 'second="*"').replace("*/5 * * * *", "* * * * * *")
    if place == "node":
        link_node_packages(tmp_path, "lru-cache", "node-cron")
        (tmp_path / "shop.mjs").write_text("""
            export const renderHome = () => "home";
            export async function sendReport() {
              console.log("began");
              await new Promise((resolve) => setTimeout(resolve, 500));
              console.log("ended");
            }""", "utf-8")
        command = ["node", "--input-type=module", "-e", source]
    else:
        (tmp_path / "shop.py").write_text(textwrap.dedent("""
            import time
            render_home = str
            def send_report():
                print("began")
                time.sleep(0.5)
                print("ended")
            """), "utf-8")
        serve = "import signal, sys, time\nsignal.signal(signal.SIGTERM, lambda *_: sys.exit())\ntime.sleep(600)"
        command = [sys.executable, "-u", "-c", source + serve]
    output = tmp_path / "output"
    with output.open("w") as file:
        process = subprocess.Popen(command, cwd=tmp_path, env=client_environment(agent), stdout=file)
    agent.cluster.cleanup.callback(process.kill)
    wait_until(lambda: "began" in output.read_text("utf-8"), "a task begins")
    process.terminate()
    assert process.wait(TIMEOUT_S) == 0
    assert output.read_text("utf-8").split()[-2:] == ["began", "ended"]
