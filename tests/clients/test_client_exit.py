"""What the end of a process does to its jobs and its invalidations."""

import signal
import subprocess
import sys
import textwrap

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, wait_until
from client_apps import require_language, run_script
from http_api import Api

PROGRAM = """
    import multiprocessing, sys, threading, time, cserf

    def consume(stopping):
        working.release()
        stopping.wait()

    def in_threads(stopping):
        from concurrent.futures import ThreadPoolExecutor
        with ThreadPoolExecutor(2) as pool:
            pool.submit(consume, stopping)
            stopping.wait()
            pool.submit(print, "stopped")

    def in_the_programs_pool(stopping):
        shared_pool.submit(consume, stopping).result()
        print("stopped")

    def consume_in_child():
        consume(stop_children)

    def in_processes(stopping):
        from concurrent.futures import ProcessPoolExecutor
        with ProcessPoolExecutor(1, mp_context=forking) as pool:
            pool.submit(consume_in_child)
            stopping.wait()
            stop_children.set()
        print("stopped")

    def in_a_process(stopping):
        child = forking.Process(target=consume_in_child)
        child.start()
        stopping.wait()
        stop_children.set()
        child.join()
        print("stopped")

    cluster = cserf.connect(standalone=True)
    forking = multiprocessing.get_context("fork")
    working, stop_children = forking.Semaphore(0), forking.Event()
"""


@pytest.mark.parametrize("work", ["in_threads", "in_the_programs_pool", "in_processes", "in_a_process"])
def test_an_exit_stops_a_job_before_python_waits_for_its_pool(work):
    assert run_script("python", None, PROGRAM + f"""
    import atexit, concurrent.futures
    shared_pool = concurrent.futures.ThreadPoolExecutor(1)
    shared_pool.submit(int).result()
    pages = cluster.cache("pages", {{}})
    atexit.register(pages.invalidate, "an exit handler can still do this")
    cluster.job("consumer", {work}, stop_timeout=60)
    working.acquire()
    sys.exit()
    """) == (["stopped"], "")


def test_a_program_that_lives_on_in_a_thread_keeps_its_job_until_that_thread_ends():
    assert run_script("python", None, PROGRAM + """
    def live_on():
        while not concurrent.futures.thread._shutdown:
            time.sleep(0.01)
        print(job.running)

    import concurrent.futures
    shared_pool = concurrent.futures.ThreadPoolExecutor(1)
    job = cluster.job("consumer", in_the_programs_pool, stop_timeout=60)
    working.acquire()
    threading.Thread(target=live_on).start()
    """) == (["True", "stopped"], "")


STUCK_PROGRAMS = {"python at exit": """
    import time, cserf
    cserf.connect(standalone=True).job("report", lambda stopping: (print("began"), time.sleep(600)))
    time.sleep(600)
""", "python with": """
    import time, cserf
    with cserf.connect(standalone=True) as cluster:
        cluster.job("report", lambda stopping: (print("began"), time.sleep(600)))
        time.sleep(600)
""", "python async with": """
    import asyncio, time, cserf
    async def main():
        async with cserf.connect(standalone=True) as cluster:
            cluster.job("report", lambda stopping: (print("began"), time.sleep(600)))
            await asyncio.sleep(600)
    asyncio.run(main())
""", "node": """
    require("cserf").connect({ standalone: true }).then((cluster) => {
      process.on("SIGINT", () => cluster.close().then(() => process.exit()));
      cluster.job("report", () => new Promise(() => setTimeout(() => {}, 600_000) && console.log("began")));
    });
"""}


@pytest.mark.parametrize("program", STUCK_PROGRAMS)
def test_a_second_ctrl_c_ends_the_wait_for_a_job(tmp_path, program):
    language, output = program.split()[0], tmp_path / "output"
    require_language(language)
    words = {"python": [sys.executable, "-u", "-c"], "node": ["node", "-e"]}[language]
    with output.open("w") as file:
        process = subprocess.Popen([*words, textwrap.dedent(STUCK_PROGRAMS[program])], cwd=REPOSITORY / "clients" / language,
                                   stdout=file, stderr=file, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    try:
        for text in "began", "Waiting for job":
            wait_until(lambda: (text in output.read_text("utf-8"), output.read_text("utf-8")), f"the program prints {text!r}")
            process.send_signal(signal.SIGINT)
        process.wait(TIMEOUT_S)
    finally:
        process.kill()
    assert output.read_text("utf-8").count("may run twice") == 1


def test_a_python_job_that_closes_itself_does_not_wait_an_hour_for_itself():
    output, log = run_script("python", None, """
        import asyncio, cserf

        async def main():
            cluster, jobs, began = cserf.connect(standalone=True), {}, asyncio.Semaphore(0)

            async def in_thread(stopping):
                began.release()
                await asyncio.to_thread(jobs["in a thread"].close)

            async def in_cleanup(stopping):
                began.release()
                await stopping.wait()
                await jobs["in its cleanup"].aclose()

            async def in_start():
                began.release()
                await jobs["in start"].aclose()

            jobs["in a thread"] = cluster.job("thread", in_thread)
            jobs["in its cleanup"] = cluster.job("cleanup", in_cleanup)
            jobs["in start"] = cluster.job("start", start=in_start, stop=lambda: None)
            for _ in jobs:
                await began.acquire()
            await cluster.aclose()
            print(sum(job.running for job in jobs.values()))

        asyncio.run(main())
    """)
    assert output == ["0"], log


def test_two_python_jobs_that_close_their_cluster_do_not_wait_an_hour_for_each_other():
    output, log = run_script("python", None, """
        import threading, cserf

        cluster, began, closed = cserf.connect(standalone=True), threading.Barrier(2), threading.Semaphore(0)

        def work(stopping):
            began.wait()
            cluster.close()
            closed.release()

        cluster.job("first", work)
        cluster.job("second", work)
        closed.acquire()
        closed.acquire()
        print("closed")
    """)
    assert output == ["closed"], log


def test_a_python_signal_handler_that_has_interrupted_the_client_does_not_wait_an_hour_for_a_job():
    output, log = run_script("python", None, """
        import collections, os, signal, threading, cserf

        class Interrupting(collections.UserDict):
            def __setitem__(self, key, value):
                signal.raise_signal(signal.SIGTERM)

        def work(stopping):
            began.set()
            stopping.wait()
            pages.invalidate("home")

        cluster, began = cserf.connect(standalone=True), threading.Event()
        pages, job = cluster.cache("pages", Interrupting()), cluster.job("report", work)
        signal.signal(signal.SIGTERM, lambda *_: (job.close(), print("closed", flush=True), os._exit(0)))
        began.wait()
        pages.get("home", str)
    """)
    assert output == ["closed"], log


def test_a_python_job_that_has_run_and_is_closed_can_be_collected():
    run_script("python", None, """
        import gc, threading, weakref, cserf

        began = threading.Event()
        with cserf.connect(standalone=True) as cluster:
            job = weakref.ref(cluster.job("report", start=began.set, stop=int))
            began.wait()
        del cluster
        for thread in threading.enumerate():
            if thread.name.startswith("cserf "):
                thread.join()
        thread = None
        gc.collect()
        assert job() is None
    """)


def test_a_python_job_that_closes_its_cluster_leaves_the_other_jobs_their_time():
    assert run_script("python", None, """
        import asyncio, threading, time, cserf

        cluster, began, closing = cserf.connect(standalone=True), threading.Event(), threading.Event()

        def slow(stopping):
            began.set()
            stopping.wait()
            closing.set()
            time.sleep(1)
            print("finished")

        async def main_job(stopping):
            await cluster.aclose()

        cluster.job("slow", slow)
        began.wait()

        async def main():
            cluster.job("main", main_job)
            await asyncio.to_thread(closing.wait)
            await cluster.aclose()

        asyncio.run(main())
    """)[0] == ["finished"]


def test_a_node_job_that_closes_itself_does_not_wait_an_hour_for_itself_but_does_for_other_jobs():
    output, log = run_script("node", None, """
        const { once } = require("node:events");
        const { setTimeout: sleep } = require("node:timers/promises");
        require("cserf").connect({ standalone: true }).then(async (cluster) => {
          const withdraw = async (job) => {
            await sleep(1);
            await job.close();
          };
          const own = cluster.job("own", () => withdraw(own));
          const pair = cluster.job("pair", { start() {}, stop: () => withdraw(pair) });
          const cleanup = cluster.job("cleanup", async (signal) => {
            await once(signal, "abort");
            await cluster.close();
          });
          const slow = cluster.job("slow", async (signal) => {
            await once(signal, "abort");
            while (own.running || pair.running) await sleep(10);
            await sleep(500);
            console.log("finished");
          });
          while (![pair, cleanup, slow].every((job) => job.running)) await sleep(1);
          await cluster.close();
          console.log("closed");
        });
    """)
    assert output == ["finished", "closed"] and 'Job "slow" has not stopped' not in log


@pytest.mark.parametrize("closed", ["job", "cluster"])
def test_a_node_task_that_its_job_waits_for_does_not_wait_an_hour_in_close(closed):
    """The job has not started the task, so only the stack trace connects the two."""
    output, log = run_script("node", None, """
        require("cserf").connect({ standalone: true }).then((cluster) => {
          let running;
          const task = async () => {
            await CLOSED.close();
            console.log("closed");
            await cluster.close();
          };
          const started = Promise.withResolvers();
          started.promise.then(() => setTimeout(() => (running = task())));
          const job = cluster.job("scheduler", { start: started.resolve, stop: () => running });
        });
    """.replace("CLOSED", closed))
    assert output == ["closed"], log


def test_a_node_task_with_a_second_listener_does_not_wait_an_hour_in_close_but_a_signal_handler_does():
    output, log = run_script("node", None, """
        const { once } = require("node:events");
        const { setTimeout: sleep } = require("node:timers/promises");
        require("cserf").connect({ standalone: true }).then((cluster) => {
          let running;
          const task = async () => {
            await sleep(1);
            await scheduler.close();
            console.log("the task has closed");
          };
          process.once("SIGTERM", () => cluster.close().then(() => console.log("the handler has closed")));
          const scheduler = cluster.job("scheduler", {
            start: () => void setTimeout(() => (running = task()).catch(console.error)),
            stop: () => running,
          });
          cluster.job("slow", async (signal) => {
            process.kill(process.pid, "SIGTERM");
            await once(signal, "abort");
            while (scheduler.running) await sleep(10);
            await sleep(1000);
            console.log("finished");
          });
        });
    """)
    assert output == ["the task has closed", "finished", "the handler has closed"], log


def test_importing_the_client_does_not_make_exit_handlers_run_before_the_children_have_ended():
    assert run_script("python", None, """
        import atexit, multiprocessing, time, cserf

        cluster = cserf.connect(standalone=True)
        atexit.register(lambda: print(child.exitcode))
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=[1])
        child.start()
    """) == (["0"], "")


def test_a_job_that_is_added_after_the_main_thread_has_ended_stops_with_the_last_thread():
    assert run_script("python", None, PROGRAM + """
    def live_on():
        threading.main_thread().join()
        cluster.job("consumer", in_a_thread, stop_timeout=60)
        working.acquire()

    def in_a_thread(stopping):
        stopped.append(stopping)
        consume(stopping)

    import atexit
    stopped = []
    atexit.register(lambda: print(stopped[0].wait(20)))
    threading.Thread(target=live_on).start()
    """) == (["True"], "")


def test_a_child_of_multiprocessing_sends_its_invalidations_before_it_exits(apps, agent):
    reader = apps.start("node", agent)
    apps.warm("home", "about")
    _, log = run_script("python", agent, """
        import multiprocessing, cserf

        def work():
            for key in *map(str, range(200)), "home":
                pages.invalidate(key)

        pages = cserf.connect().cache("pages", {})
        multiprocessing.get_context("fork").Process(target=work).start()
    """)
    reader.wait("status", until=lambda status: "home" not in status["cached"])
    assert log == ""


def log_of_an_exit_after(last_step, agent):
    return run_script("node", agent, """
        require("cserf").connect().then(async (cluster) => {
          const pages = cluster.cache("pages", new Map());
          LAST_STEP;
          process.exit();
        });
    """.replace("LAST_STEP", last_step))[1]


@pytest.mark.parametrize("last_step, payload", [
    ('await pages.invalidate("home")', "home"), ("await pages.clear()", ""), ('await pages.invalidate("long".repeat(200))', ""),
    ('await pages.invalidate("home"); await pages.invalidate("about")', "about")])
def test_an_awaited_invalidation_survives_an_immediate_exit(agent, last_step, payload):
    watcher = Api(agent).watch("?event=invalidate:pages")
    assert "Exiting" not in log_of_an_exit_after(last_step, agent)
    while watcher.next("user")["payload"] != payload:
        pass


@pytest.mark.parametrize("last_step, is_lost", [
    ('pages.invalidate("home")', True), ('cluster.send("news")', True), ('pages.clear(); cluster.close()', True),
    ('pages.invalidate("home"); await cluster.flush()', False), ("await pages.clear(); await pages.clear()", False)])
def test_node_reports_what_an_exit_without_close_loses(agent, last_step, is_lost):
    log = log_of_an_exit_after(last_step, agent)
    assert ["await cluster.close()" in line for line in log.splitlines()] == [True] * is_lost


@pytest.mark.parametrize("ending", ["close", "flush"])
def test_a_script_with_more_keys_than_the_cluster_can_carry_in_time_ends_with_clears(cluster, language, ending):
    """No queue is full. The rate limit would need minutes for these keys."""
    agent = cluster.agent(OURS, "web-1", config={"event_bandwidth": 100_000, "max_queue_depth": 128})
    cluster.grow(OURS, "web-2", join=[agent])
    watcher = Api(agent).watch()
    output, log = run_script(language, agent, {"python": """
        import os, cserf

        cluster = cserf.connect()
        for cache in [cluster.cache(name, {}) for name in "abcd"]:
            for number in range(4000):
                cache.invalidate(f"{number:0150}")
        print(cluster.ENDING() is not False, flush=True)
        os._exit(0)
    """, "node": """
        require("cserf").connect().then(async (cluster) => {
          for (const cache of [..."abcd"].map((name) => cluster.cache(name, new Map()))) {
            for (let number = 0; number < 4000; number++) cache.invalidate(String(number).padStart(150, "0"));
          }
          console.log(await cluster.ENDING() === false ? "False" : "True");
          process.exit();
        });
    """}[language].replace("ENDING", ending))
    assert output == ["True"] and "has not accepted" not in log
    uncleared = {f"invalidate:{name}" for name in "abcd"}
    while uncleared:
        event = watcher.next("user")
        if event["payload"] == "":
            uncleared.discard(event["name"])
