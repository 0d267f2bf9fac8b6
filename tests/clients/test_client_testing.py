"""What an application's own tests use: SERF_STANDALONE, and the cluster in memory, which must behave as real agents do."""

import json
import subprocess
import sys
import textwrap
from hashlib import sha256

import pytest

from agents import OURS, TIMEOUT_S, next_host, wait_until
from client_apps import HERE, client_environment, run_script
from http_api import Api
from manual import code_block

MEMBERS = {"web-1": {"tags": {"zone": "east"}}, "web-2": {"tags": {"zone": "west"}, "services": {"shop": 8080}}, "web-3": {}}
ANSWERS = {name: f"{name} to web-1" for name in MEMBERS}
OBSERVATIONS = {
    "key": [["after", "before the key"]] * 3,
    "long key": [["after", "after"]] * 3,
    "counters": [[5, 5, 2]] * 3,
    "event": ["web-1: hello", "web-2: hello", "web-3: hello"],
    "query": [ANSWERS, {"web-2": ANSWERS["web-2"]}, {}, {"web-1": ANSWERS["web-1"]},
              {"web-3": ANSWERS["web-3"], "web-9": "gone"}],
    "no answer": dict.fromkeys(MEMBERS, "no-response"),
    "limits": ["ok", "too-large", "ok", "too-large", "ok", "too-large", 978, True],
    "peers": [[["web-2", {"shop": 8080}]], [["web-1", {}], ["web-2", {"shop": 8080}]]],
    "owners": [max(MEMBERS, key=lambda name: sha256(f"{key}\n{name}".encode()).digest()) for key in "abcd"],
    "filters": ["invalid-parameter"] * 5 + ["ok"] * 3,
    "refused jobs": ["invalid-parameter", "invalid-parameter", "unselected"],
    "runners": ["web-3", "web-1"],
    "steps": ["consumer starts on web-3", "consumer returns on web-3", "consumer stops on web-3", "consumer starts on web-1"],
    "stopped": [False, False, {"web-3": "gone"}],
}


def start_agents(cluster):
    for name, member in MEMBERS.items():
        services = {service: {"port": port} for service, port in member.get("services", {}).items()}
        cluster.grow(OURS, name, join=cluster.agents[:1], config={"tags": member.get("tags", {}), "services": services})
    for agent in cluster.agents:
        wait_until(lambda: "8080" in str(Api(agent).ok("GET", "/v1/members?service=shop")), f"{agent.name} sees the shop")
    return {agent.name: {"address": agent.rpc_address, "pid": agent.process.pid} for agent in cluster.agents}


@pytest.mark.parametrize("backend", ["memory", "agents"])
def test_an_application_observes_the_same_in_memory_as_with_real_agents(language, cluster, backend):
    program = {"python": [sys.executable, HERE / "members.py"], "node": ["node", HERE / "members.mjs"]}[language]
    agents = start_agents(cluster) if backend == "agents" else None
    done = subprocess.run([*program, json.dumps(MEMBERS), json.dumps(agents)], env=client_environment(None), text=True,
                          stdout=subprocess.PIPE, timeout=2 * TIMEOUT_S, check=True)
    assert json.loads(done.stdout) == OBSERVATIONS


def test_the_manuals_test_passes():
    shop = """
        from cserf.testing import MemoryCluster
        database = {"home": "old"}

        class Shop:
            def __init__(self, cluster):
                self.pages = cluster.cache("pages", {})
                cluster.job("consumer", lambda stopping: stopping.wait())

            def page(self, name):
                return self.pages.get(name, lambda: database[name])

            def save(self, name, text):
                database[name] = text
                self.pages.invalidate(name)
    """
    run_script("python", None, textwrap.dedent(shop) + code_block("client-libraries.md", "MemoryCluster()"))


def test_a_member_in_memory_stops_only_once_its_work_has_returned_and_shards_spread(language):
    output, _ = run_script(language, None, {"python": """
        import asyncio, unittest
        from cserf.testing import MemoryCluster

        async def main():
            async def work(stopping):
                await stopping.wait()
                await gate.wait()

            gate = asyncio.Event()
            async with MemoryCluster() as members:
                members.connect("web-1").job("consumer", work)
                await members.arunner("consumer")
                successor = members.connect("web-2").job("consumer", work)
                with unittest.TestCase().assertRaisesRegex(TimeoutError, "'consumer' on 'web-1' has not stopped"):
                    await members.astop("web-1", 0.2)
                assert not successor.running
                gate.set()
                await members.astop("web-1")
                print(await members.arunner("consumer"))
                members.connect("web-2").job("orders-1", work)
                await members.arunner("orders-1")
                shard = members.connect("web-3").job("orders-1", work)
                while not shard.running:
                    await asyncio.sleep(0.01)

        asyncio.run(main())
    """, "node": """
        const { ok, rejects } = require("node:assert");
        const { once } = require("node:events");
        (async () => {
          await using members = new (require("cserf/testing").MemoryCluster)();
          const gate = Promise.withResolvers();
          const work = (signal) => Promise.all([signal.aborted || once(signal, "abort"), gate.promise]);
          (await members.connect("web-1")).job("consumer", work);
          await members.runner("consumer");
          const successor = (await members.connect("web-2")).job("consumer", work);
          await rejects(members.stop("web-1", 200), /"consumer" on "web-1" has not stopped/);
          ok(!successor.running);
          gate.resolve();
          await members.stop("web-1");
          console.log(await members.runner("consumer"));
          (await members.connect("web-2")).job("orders-1", work);
          await members.runner("orders-1");
          const shard = (await members.connect("web-3")).job("orders-1", work);
          while (!shard.running) await new Promise(setImmediate);
        })();
    """}[language])
    assert output == ["web-2"]


def test_after_a_crash_in_memory_a_job_moves_once_its_work_has_returned_or_its_time_is_up(language):
    output, log = run_script(language, None, {"python": """
        import threading, time, unittest
        from cserf.testing import MemoryCluster

        def prompt(stopping):
            stopping.wait()
            time.sleep(0.2)
            print("returned")

        gate = threading.Event()
        with MemoryCluster() as members:
            crashed = [members.connect(name) for name in ("web-1", "web-2", "web-3")]
            crashed[0].job("prompt", prompt, stop_timeout=3600)
            stuck = crashed[1].job("stuck", lambda stopping: gate.wait(), stop_timeout=1)
            crashed[2].job("patient", lambda stopping: gate.wait(), stop_timeout=3600)
            survivor = members.connect("survivor")
            for job in "prompt", "stuck", "patient":
                members.runner(job)
                survivor.job(job, lambda stopping: stopping.wait())
            members.crash("web-1")
            print(members.runner("prompt"))
            members.crash("web-2")
            print(members.runner("stuck"))
            assert stuck.running
            with unittest.TestCase().assertRaisesRegex(TimeoutError, "'patient' on 'web-3' has not stopped"):
                members.crash("web-3", 0.2)
            assert not any(cluster.connected for cluster in crashed) and len(survivor.peers().all) == 1
            gate.set()
            print(members.runner("patient"))
    """, "node": """
        const { ok, rejects } = require("node:assert");
        const { once } = require("node:events");
        const { setTimeout: sleep } = require("node:timers/promises");
        (async () => {
          await using members = new (require("cserf/testing").MemoryCluster)();
          const gate = Promise.withResolvers();
          const prompt = (signal) => once(signal, "abort").then(() => sleep(200)).then(() => console.log("returned"));
          const crashed = await Promise.all(["web-1", "web-2", "web-3"].map((name) => members.connect(name)));
          crashed[0].job("prompt", prompt, { stopTimeout: 3_600_000 });
          const stuck = crashed[1].job("stuck", () => gate.promise, { stopTimeout: 1000 });
          crashed[2].job("patient", () => gate.promise, { stopTimeout: 3_600_000 });
          const survivor = await members.connect("survivor");
          for (const job of ["prompt", "stuck", "patient"]) {
            await members.runner(job);
            survivor.job(job, { start() {}, stop() {} });
          }
          await members.crash("web-1");
          console.log(await members.runner("prompt"));
          await members.crash("web-2");
          console.log(await members.runner("stuck"));
          ok(stuck.running);
          await rejects(members.crash("web-3", 200), /"patient" on "web-3" has not stopped/);
          ok(!crashed.some((cluster) => cluster.connected) && (await survivor.peers()).all.length === 1);
          gate.resolve();
          console.log(await members.runner("patient"));
        })();
    """}[language])
    assert output == ["returned", "survivor", "survivor", "survivor"]
    assert ["stuck" in line for line in log.splitlines() if "may run twice" in line] == [True]


def test_a_dozen_clusters_cause_no_warning_and_each_stops_its_job_at_the_exit():
    output, log = run_script("node", None, """
        (async () => {
          const members = new (require("cserf/testing").MemoryCluster)();
          const work = (name) => (signal) => new Promise(() => signal.addEventListener("abort", () => console.log(name)));
          for (let number = 0; number < 12; number++) {
            (await members.connect(`web-${number}`)).job(`job ${number}`, work(number));
            await members.runner(`job ${number}`);
            await (await members.connect(`closed-${number}`)).close();
          }
          process.exit();
        })();
    """)
    assert (output, log) == ([str(number) for number in range(12)], "")


def test_a_query_ends_once_every_process_of_each_member_has_answered_or_declined(language):
    output, log = run_script(language, None, {"python": """
        import time
        from cserf.testing import MemoryCluster

        members = MemoryCluster()
        members.connect("absent")
        members.connect("subscriber").subscribe("size", print)
        members.connect("silent").answer("size", lambda query: None)
        members.connect("broken").answer("size", lambda query: 1 / 0)
        members.connect("mixed").answer("size", lambda query: 1 / 0)
        members.connect("mixed").answer("size", lambda query: time.sleep(0.2) or "42")
        print(*(f"{each.member}={each.error or each.text}" for each in members.connect("absent").ask("size", timeout=600)))
    """, "node": """
        (async () => {
          const members = new (require("cserf/testing").MemoryCluster)();
          const fail = () => { throw new Error("division"); };
          const sender = await members.connect("absent");
          (await members.connect("subscriber")).subscribe("size", console.log);
          (await members.connect("silent")).answer("size", () => {});
          (await members.connect("broken")).answer("size", fail);
          (await members.connect("mixed")).answer("size", fail);
          (await members.connect("mixed")).answer("size", () => new Promise((resolve) => setTimeout(resolve, 200, "42")));
          const responses = await sender.ask("size", "", { timeout: 600_000 });
          console.log(...responses.map((each) => `${each.member}=${each.error ?? each.text}`));
        })();
    """}[language])
    assert output == ["absent=no-response subscriber=no-response silent=no-response broken=no-response mixed=42"]
    assert log.count("has failed") == 2


@pytest.mark.parametrize("value, options, name", [("1", {}, "standalone"), ("True", {}, "standalone"), ("0", {}, None),
                                                  ("", {}, None), ("1", {"standalone": False}, None)])
def test_the_environment_turns_standalone_on_unless_the_application_decides(apps, language, value, options, name):
    app = apps.start(language, None, ready=False, options=options, SERF_STANDALONE=value, SERF_RPC_ADDR=f"{next_host()}:7373")
    assert app("status")["name"] == name


@pytest.mark.parametrize("value, argument, warnings", [("1", None, 1), ("1", True, 0), ("", True, 0)])
def test_the_variable_causes_one_warning_unless_the_application_asks_for_standalone_itself(language, value, argument, warnings):
    _, log = run_script(language, None, {"python": f"""
        import os, cserf
        from cserf.testing import MemoryCluster

        os.environ["SERF_STANDALONE"] = "{value}"
        for _ in range(2):
            cserf.connect(standalone={argument})
        MemoryCluster().connect("web-1")
    """, "node": f"""
        process.env.SERF_STANDALONE = "{value}";
        for (const _ of [1, 2]) require("cserf").connect({{ standalone: {json.dumps(argument)} ?? undefined }});
        new (require("cserf/testing").MemoryCluster)().connect("web-1");
    """}[language])
    assert ["SERF_STANDALONE is set" in line for line in log.splitlines()] == [True] * warnings


def test_a_value_of_the_variable_that_could_mean_either_is_refused(apps, language):
    apps.start(language, None, ready=False, SERF_STANDALONE="off?").wait_log("invalid SERF_STANDALONE")


APPLICATION = """
import asyncio, contextlib, os, queue
SETUP
import cserf
from fastapi import FastAPI
from fastapi.testclient import TestClient

cluster, seen = cserf.connect(), queue.Queue()
pages = cluster.cache("pages", {})
cluster.subscribe("news", lambda event: seen.put("import"))
options = {"delay": 0.1, "stop_timeout": 1, "on_start": lambda job: seen.put(job.name)}
cluster.job("imported", lambda stopping: stopping.wait(), **options)

async def consume(stopping):
    await stopping.wait()

async def on_news(event):
    seen.put("lifespan")

@contextlib.asynccontextmanager
async def lifespan(app):
    async with CONTEXT:
        cluster.job("consumer", consume, **options)
        cluster.subscribe("news", on_news)
        app.state.prices = cluster.cache("prices", {})
        yield
    await cluster.aclose()

app = FastAPI()
app.router.lifespan_context = lifespan

@app.get("/page")
def page(text: str):
    return pages.get("home", lambda: text)

for text in "first", "second", "third":
    with TestClient(app) as client:
        assert [client.get(f"/page?text={each}").json() for each in (text, "other")] == [text, text]
        assert {seen.get(), seen.get()} == {"imported", "consumer"}
        cluster.send("news")
        assert {seen.get(), seen.get()} == {"import", "lifespan"}
        pages.invalidate("home")
    assert seen.empty() and not cluster.connected
"""


@pytest.mark.parametrize("is_standalone, context", [(True, "cluster"), (True, "contextlib.AsyncExitStack()"), (False, "cluster")])
def test_a_cluster_that_is_connected_at_import_works_under_each_test_client(agent, is_standalone, context):
    source = APPLICATION.replace("SETUP", 'os.environ["SERF_STANDALONE"] = "1"' * is_standalone).replace("CONTEXT", context)
    output, log = run_script("python", agent, source)
    assert not output and ["SERF_STANDALONE is set" in line for line in log.splitlines()] == [True] * is_standalone


def test_a_cache_from_before_a_cluster_was_opened_again_serves_no_stale_value():
    run_script("python", None, """
        import asyncio, unittest
        from cserf.testing import MemoryCluster

        async def main():
            members = MemoryCluster()
            reader, writer = members.connect("reader"), members.connect("writer").cache("pages", {})
            async with reader:
                kept = reader.cache("pages", {})
            async with reader:
                assert [kept.get("home", lambda: text) for text in "ab"] == ["a", "a"]
                writer.invalidate("home")
                assert kept.get("home", lambda: "c") == "c"
                fresh = reader.cache("pages", {})
                assert [kept.get("home", lambda: text) for text in "de"] == ["d", "e"] and not kept.active
                assert [fresh.get("home", lambda: text) for text in "fg"] == ["f", "f"]
                kept.invalidate("home")
                assert fresh.get("home", lambda: "h") == "h"
                unittest.TestCase().assertRaisesRegex(ValueError, "already exists", reader.cache, "pages", {})

        asyncio.run(main())
    """)


def test_a_closed_cluster_that_the_application_has_made_standalone_refuses_work_as_a_real_one_does():
    run_script("python", None, """
        import unittest, cserf

        with cserf.connect(standalone=True) as cluster:
            pages = cluster.cache("pages", {})
        with unittest.TestCase().assertRaisesRegex(cserf.CserfError, "closed"):
            pages.invalidate("home")
    """)
