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


def test_a_program_that_lives_on_in_a_pool_is_told_that_its_job_has_stopped():
    _, log = run_script("python", None, PROGRAM + """
    import concurrent.futures, logging
    told = threading.Event()
    logging.getLogger("cserf").addFilter(lambda record: told.set() or True)
    cluster.job("consumer", consume)
    working.acquire()
    concurrent.futures.ThreadPoolExecutor().submit(lambda: told.wait() and time.sleep(0.5))
    """)
    assert "keep the main thread alive" in log


def test_a_program_that_lives_on_in_a_child_process_is_told_that_its_job_has_stopped():
    _, log = run_script("python", None, PROGRAM + """
    import logging
    logging.getLogger("cserf").addFilter(lambda record: threading.Timer(0.5, stop_children.set).start() or True)
    cluster.job("consumer", consume)
    working.acquire()
    forking.Process(target=stop_children.wait, args=[20]).start()
    """)
    assert "keep the main thread alive" in log


@pytest.mark.parametrize("pool", ["ThreadPoolExecutor(1)", "ProcessPoolExecutor(1, mp_context=forking)"])
def test_a_task_that_a_job_leaves_to_its_own_pool_finishes_and_gets_no_warning(pool):
    assert run_script("python", None, PROGRAM + f"""
    from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
    cserf._exit.EXIT_GRACE_S = 0

    def task():
        working.release()
        stop_children.wait()
        time.sleep(0.5)
        cluster.send("a task can still do this")
        print("finished", flush=True)

    def schedule(stopping):
        pool = {pool}
        pool.submit(task)
        stopping.wait()
        pool.shutdown(wait=False)
        stop_children.set()

    cluster.job("scheduler", schedule)
    working.acquire()
    """) == (["finished"], "")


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

            async def in_thread():
                began.release()
                await asyncio.to_thread(jobs["in a thread"].close)

            async def in_cleanup():
                try:
                    began.release()
                    await asyncio.Event().wait()
                finally:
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


def test_a_python_task_that_its_job_waits_for_does_not_wait_an_hour_in_close_but_another_thread_does():
    output, log = run_script("python", None, """
        import concurrent.futures, queue, threading, time, cserf

        cluster, jobs, closed = cserf.connect(standalone=True), {}, queue.Queue()
        registered, began = threading.Event(), threading.Event()

        def withdraw(name):
            registered.wait()
            jobs[name].close()
            closed.put(name)

        def awaits_its_task(stopping):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                pool.submit(withdraw, "result").result()

        def slow(stopping):
            began.set()
            stopping.wait()
            task = threading.Thread(target=lambda: (closed.get(), closed.get(), time.sleep(2), print("finished")))
            task.start()
            task.join()

        scheduler = concurrent.futures.ThreadPoolExecutor()
        jobs["join"] = cluster.job("join", start=lambda: scheduler.submit(withdraw, "join"), stop=scheduler.shutdown)
        jobs["result"] = cluster.job("result", awaits_its_task)
        jobs["slow"] = cluster.job("slow", slow)
        began.wait()
        registered.set()
        with concurrent.futures.ThreadPoolExecutor() as unrelated:
            unrelated.submit(jobs["slow"].close).result()
        print("closed")
    """)
    assert output == ["finished", "closed"] and "Job 'slow' has not stopped" not in log, log


def test_a_python_task_does_not_wait_an_hour_in_close_however_its_job_waits_for_it():
    output, log = run_script("python", None, """
        import asyncio, queue, threading, time, cserf

        cluster, jobs, closed = cserf.connect(standalone=True), {}, queue.Queue()
        registered, busy = threading.Event(), threading.Lock()
        loop = asyncio.new_event_loop()
        threading.Thread(target=loop.run_forever, daemon=True).start()

        def withdraw(name):
            registered.wait()
            jobs[name].close()
            closed.put(name)

        def on_an_event(stopping):
            done = threading.Event()
            task = lambda: (withdraw("event"), done.set())
            threading.Thread(target=lambda: threading.Timer(0, task).start()).start()
            done.wait()

        def locked_task():
            with busy:
                withdraw("lock")

        async def coroutine():
            await asyncio.to_thread(registered.wait)
            await jobs["coroutine"].aclose()
            closed.put("coroutine")

        def on_a_coroutine(stopping):
            task = threading.Thread(target=lambda: asyncio.run_coroutine_threadsafe(coroutine(), loop).result())
            task.start()
            task.join()

        jobs["event"] = cluster.job("event", on_an_event)
        jobs["lock"] = cluster.job("lock", start=lambda: threading.Thread(target=locked_task).start(), stop=busy.acquire)
        jobs["coroutine"] = cluster.job("coroutine", on_a_coroutine)
        registered.set()
        print(*sorted(closed.get() for _ in jobs))
    """)
    assert output == ["coroutine event lock"], log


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


@pytest.mark.parametrize("interrupted", ['logging.warning("%s", Interrupting())', 'pages.get("home", str)'])
def test_a_python_signal_handler_that_holds_up_a_job_does_not_wait_an_hour_for_it(interrupted):
    output, log = run_script("python", None, f"""
        import collections, logging, os, signal, threading, cserf

        class Interrupting(collections.UserDict):
            def __str__(self):
                signal.raise_signal(signal.SIGTERM)

            def __setitem__(self, key, value):
                str(self)

        def work(stopping):
            began.set()
            stopping.wait()
            logging.warning("stopping")
            pages.invalidate("home")

        cluster, began = cserf.connect(standalone=True), threading.Event()
        pages, job = cluster.cache("pages", Interrupting()), cluster.job("report", work)
        signal.signal(signal.SIGTERM, lambda *_: (job.close(), print("closed", flush=True), os._exit(0)))
        began.wait()
        {interrupted}
    """)
    assert output == ["closed"], log


def test_a_thread_of_the_loops_pool_waits_in_close_even_if_the_job_has_started_it():
    output, log = run_script("python", None, """
        import asyncio, concurrent.futures, logging, threading, cserf

        cluster, waiting = cserf.connect(standalone=True), threading.Event()
        logging.getLogger("cserf").addFilter(lambda record: "Waiting for job" in record.msg and waiting.set())

        async def main():
            loop, began = asyncio.get_running_loop(), asyncio.Event()
            loop.set_default_executor(concurrent.futures.ThreadPoolExecutor(1))

            async def start():
                await asyncio.to_thread(int)
                began.set()

            job = cluster.job("report", start=start, stop=lambda: (waiting.wait(), print("finished")))
            await began.wait()
            await loop.run_in_executor(None, job.close)
            print("closed")

        asyncio.run(main())
    """)
    assert output == ["finished", "closed"], log


def test_a_thread_of_the_applications_pool_waits_in_close_even_if_the_job_has_started_it():
    output, log = run_script("python", None, """
        import concurrent.futures, logging, threading, cserf

        cluster, began, waiting = cserf.connect(standalone=True), threading.Event(), threading.Event()
        logging.getLogger("cserf").addFilter(lambda record: "Waiting for job" in record.msg and waiting.set())
        pool = concurrent.futures.ThreadPoolExecutor(1)
        job = cluster.job("report", start=lambda: pool.submit(began.set), stop=lambda: (waiting.wait(), print("finished")))
        began.wait()
        pool.submit(job.close).result()
        print("closed")
    """)
    assert output == ["finished", "closed"], log


def test_a_task_of_the_job_does_not_wait_an_hour_in_close_even_if_the_pool_is_the_applications():
    output, log = run_script("python", None, """
        import concurrent.futures, threading, cserf

        cluster, done = cserf.connect(standalone=True), threading.Event()
        pool = concurrent.futures.ThreadPoolExecutor(1)
        pool.submit(int).result()
        cluster.job("report", start=lambda: pool.submit(lambda: (cluster.close(), done.set())), stop=done.wait)
        done.wait()
        print("closed")
    """)
    assert output == ["closed"], log


@pytest.mark.parametrize("future", ["asyncio.run_coroutine_threadsafe(asyncio.to_thread(waiting.wait), other_loop)",
                                    "pool.submit(waiting.wait) and pool.submit(int)"])
def test_close_on_an_event_loop_waits_for_a_job_that_does_not_need_that_loop(future):
    output, log = run_script("python", None, f"""
        import asyncio, concurrent.futures, logging, threading, cserf

        cluster, began, waiting = cserf.connect(standalone=True), threading.Event(), threading.Event()
        logging.getLogger("cserf").addFilter(lambda record: "Waiting for job" in record.msg and waiting.set())
        pool, other_loop = concurrent.futures.ThreadPoolExecutor(1), asyncio.new_event_loop()
        threading.Thread(target=other_loop.run_forever, daemon=True).start()

        def work(stopping):
            began.set()
            ({future}).result()
            print("finished")

        async def main():
            cluster.job("report", work)
            began.wait()
            cluster.close()
            print("closed")
            waiting.set()

        asyncio.run(main())
    """)
    assert output == ["finished", "closed"], log


@pytest.mark.parametrize("has_begun", [False, True])
def test_close_on_an_event_loop_does_not_wait_an_hour_for_a_job_that_needs_that_loop(has_begun):
    output, log = run_script("python", None, f"""
        import asyncio, threading, cserf

        cluster, submitted = cserf.connect(standalone=True), threading.Event()

        def work(loop):
            future = asyncio.run_coroutine_threadsafe(asyncio.sleep(1), loop)
            submitted.set()
            future.result()

        async def main():
            loop = asyncio.get_running_loop()
            cluster.job("report", lambda stopping: work(loop))
            submitted.wait()
            if {has_begun}:
                await asyncio.sleep(0)
            cluster.close()
            print("closed")
            await asyncio.sleep(1.5)

        asyncio.run(main())
    """)
    assert output == ["closed"] and "await aclose()" in log, log


def test_a_signal_handler_that_has_interrupted_a_log_call_waits_for_a_job_that_does_not_log():
    output, log = run_script("python", None, """
        import logging, signal, threading, cserf

        class Interrupting:
            def __str__(self):
                signal.raise_signal(signal.SIGTERM)
                return ""

        cluster, began, waiting = cserf.connect(standalone=True), threading.Event(), threading.Event()
        logging.getLogger("cserf").addFilter(lambda record: "Waiting for job" in record.msg and waiting.set())
        job = cluster.job("report", start=began.set, stop=lambda: (waiting.wait(), print("finished")))
        signal.signal(signal.SIGTERM, lambda *_: (job.close(), print("closed"), waiting.set()))
        began.wait()
        logging.warning("%s", Interrupting())
    """)
    assert output == ["finished", "closed"], log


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

        async def main_job():
            await cluster.aclose()

        cluster.job("slow", slow)
        began.wait()

        async def main():
            cluster.job("main", main_job)
            await asyncio.to_thread(closing.wait)
            await cluster.aclose()

        asyncio.run(main())
    """) == (["finished"], "")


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
