"""The contract of every job: the work is told to stop, and the job moves only once it has returned."""

import textwrap

import pytest

from client_apps import run_script

ASYNC_FORMS = {"coroutine function": "consume", "partial": "functools.partial(consume, queue='orders')",
               "lambda": "lambda stopping: consume(stopping)", "object": "Consumer()"}


@pytest.mark.parametrize("has_loop", [True, False], ids=["the application's loop", "its own loop"])
@pytest.mark.parametrize("form", ASYNC_FORMS)
def test_an_async_job_is_told_to_stop_and_finishes_its_message(form, has_loop):
    assert run_script("python", None, f"""
        import asyncio, functools, threading, cserf

        async def consume(stopping, queue=None):
            assert not await stopping.wait(0.01)
            began.set()
            await stopping.wait()
            await asyncio.sleep(0.3)
            await asyncio.to_thread(stopping.wait)
            print("finished")

        class Consumer:
            async def __call__(self, stopping):
                await consume(stopping)

        async def main():
            async with cluster:
                if {has_loop}:
                    register()
                await asyncio.to_thread(began.wait)

        cluster, began = cserf.connect(standalone=True), threading.Event()
        register = lambda: cluster.job("consumer", {ASYNC_FORMS[form]})
        if not {has_loop}:
            register()
        asyncio.run(main())
        print("closed")
    """) == (["finished", "closed"], "")


@pytest.mark.parametrize("cause", ["planned move", "killed agent"])
def test_an_async_job_is_canceled_only_after_a_failures_stop_timeout_and_then_until_it_ends(agent, cause):
    """The planned move outlasts what a failure would allow. The work swallows its first cancellations."""
    is_killed = cause == "killed agent"
    action = f"os.kill({agent.process.pid}, signal.SIGKILL)" if is_killed else "asyncio.ensure_future(job.aclose())"
    output, log = run_script("python", agent, f"""
        import asyncio, os, signal, time, cserf

        async def consume(stopping):
            {action}
            await stopping.wait()
            told_at = time.monotonic()
            for _ in range(3):
                try:
                    await asyncio.sleep(600 if {is_killed} else 2)
                except asyncio.CancelledError:
                    print("canceled", time.monotonic() - told_at > 4)

        async def main():
            global job
            stopped = asyncio.Event()
            async def on_stop(job):
                stopped.set()
            async with await cserf.aconnect() as cluster:
                job = cluster.job("consumer", consume, delay=0.1, on_stop=on_stop)
                await stopped.wait()

        asyncio.run(main())
    """)
    agent.kill()
    assert output == ["canceled True"] * 3 * is_killed and ("may run twice" in log) == is_killed


@pytest.mark.parametrize("swallowed", [0, 1])
def test_a_canceled_job_has_time_for_its_cleanup_even_if_it_has_swallowed_a_cancellation(swallowed):
    output, _ = run_script("python", None, f"""
        import asyncio, contextlib, threading
        from cserf.testing import MemoryCluster

        async def consume(stopping):
            try:
                for _ in range({swallowed}):
                    with contextlib.suppress(asyncio.CancelledError):
                        await asyncio.Future()
                await asyncio.Future()
            finally:
                await asyncio.sleep(0.5)
                print("put back")

        async def main():
            stopped = threading.Event()
            async with MemoryCluster() as members:
                members.connect("web-1").job("consumer", consume, stop_timeout=0.1, on_stop=lambda job: stopped.set())
                await members.arunner("consumer")
                await members.acrash("web-1")
                await asyncio.to_thread(stopped.wait)

        asyncio.run(main())
    """)
    assert output == ["put back"]


def test_closing_the_jobs_waits_for_their_work_and_leaves_the_cluster_open():
    assert run_script("node", None, """
        const { once } = require("node:events");
        require("cserf").connect({ standalone: true }).then(async (cluster) => {
          const work = (name) => async (signal) => {
            await once(signal, "abort");
            await new Promise(setImmediate);
            console.log(name);
          };
          const jobs = ["first", "second"].map((name) => cluster.job(name, work(name)));
          while (!jobs.every((job) => job.running)) await new Promise(setImmediate);
          await cluster.closeJobs();
          await cluster.cache("pages", new Map()).invalidate("home");
          console.log(cluster.connected);
        });
    """) == (["first", "second", "true"], "")


def test_an_async_job_that_the_end_of_its_loop_cancels_is_handed_over_only_after_its_cleanup():
    assert run_script("python", None, """
        import asyncio, cserf

        async def consume(stopping):
            try:
                began.set()
                await asyncio.Future()
            finally:
                await asyncio.sleep(0.3)
                print("cleaned up", stopping.is_set())

        async def main():
            global began
            began = asyncio.Event()
            job = cserf.connect(standalone=True).job("consumer", consume, on_stop=lambda job: (print("stopped"), job.close()))
            await began.wait()
            return job

        asyncio.run(main()).close()
    """) == (["cleaned up True", "stopped"], "")


def test_python_refuses_a_job_that_takes_no_signal_and_shows_the_line_to_write():
    _, log = run_script("python", None, """
        import functools, threading, unittest, cserf

        async def consume():
            pass

        async def with_default(queue="orders"):
            pass

        async def with_queue(queue, stopping):
            await stopping.wait()

        def decorated(function):
            @functools.wraps(function)
            async def wrapper(*args):
                await function(*args)
            return wrapper

        cluster, raises = cserf.connect(standalone=True), unittest.TestCase().assertRaisesRegex
        for run in consume, decorated(consume):
            with raises(TypeError, r"`async def consume\\(stopping\\):`"):
                cluster.job("wrong", run)
        for run in lambda: None, with_default, with_queue, functools.partial(with_queue, "orders", "more"):
            with raises(TypeError, r"def \\w+\\(stopping\\):"):
                cluster.job("wrong", run)
        injected = functools.wraps(lambda database, stopping: None)(lambda stopping: None)
        for run in threading.Event.wait, functools.partial(with_queue, "orders"), injected, bool:
            cluster.job("right", run)
        cluster.close()
    """)
    assert all("has returned before it was told to stop" in line for line in log.splitlines())


# The start() of "blocking" refuses a second stop(), as APScheduler does. The others ignore a stop() that comes too early.
STARTS = {"quick": ["started", "stop"], "blocking": ["stop", "returned", "refused"],
          "slow": ["ignored", "started", "stop"], "slow and blocking": ["ignored", "stop", "returned", "refused"]}
PYTHON_PAIR = """
    import asyncio, time, cserf

    def steps_of_start():
        global state
        state = "starting"
        while "slow" in "KIND" and "ignored" not in seen:
            yield
        state = "running"
        while "blocking" in "KIND" and state == "running":
            yield
        seen.append("returned" if "blocking" in "KIND" else "started")

    def start():
        for _ in steps_of_start():
            time.sleep(0.01)

    def stop():
        global state
        seen.append({"starting": "ignored", "running": "stop", "stopped": "refused"}[state])
        assert state != "stopped"
        state = state.replace("running", "stopped")

    async def astart():
        for _ in steps_of_start():
            await asyncio.sleep(0.01)

    async def astop():
        stop()

    async def main():
        global job
        job = job or register()
        while state is None:
            await asyncio.sleep(0.01)
        await job.aclose()
        print(*dict.fromkeys(seen), sep="\\n")

    state, seen, register = None, [], lambda: cserf.connect(standalone=True).job("consumer", PAIR)
    job = EARLY and register()
    asyncio.run(main())
"""
NODE_PAIR = """
    const { setTimeout: sleep } = require("node:timers/promises");
    require("cserf").connect({ standalone: true }).then(async (cluster) => {
      let state;
      const seen = new Set();
      const job = cluster.job("consumer", {
        async start() {
          state = "starting";
          while ("KIND".includes("slow") && !seen.has("ignored")) await sleep(10);
          state = "running";
          while ("KIND".includes("blocking") && state === "running") await sleep(10);
          seen.add("KIND".includes("blocking") ? "returned" : "started");
        },
        stop() {
          seen.add({ starting: "ignored", running: "stop", stopped: "refused" }[state]);
          if (state === "stopped") throw new Error("not running");
          state = state.replace("running", "stopped");
        },
      });
      while (!state) await sleep(10);
      await job.close();
      seen.forEach((step) => console.log(step));
    });
"""


@pytest.mark.parametrize("kind", STARTS)
def test_stop_is_called_although_start_has_not_returned_and_the_job_waits_for_both(language, kind):
    source = {"python": PYTHON_PAIR.replace("PAIR", "start=start, stop=stop").replace("EARLY", "False"), "node": NODE_PAIR}
    assert run_script(language, None, source[language].replace("KIND", kind)) == (STARTS[kind], "")


@pytest.mark.parametrize("pair, is_early", [("start=astart, stop=astop", False), ("start=astart, stop=astop", True),
                                            ("start=astart, stop=stop", True), ("start=start, stop=astop", True)])
def test_so_it_is_if_either_is_async_with_or_without_the_applications_loop(pair, is_early):
    source = PYTHON_PAIR.replace("PAIR", pair).replace("EARLY", str(is_early)).replace("KIND", "blocking")
    assert run_script("python", None, source) == (STARTS["blocking"], "")


CLOSERS = """
    import asyncio, threading, time, cserf

    def add(name):
        def work(stopping):
            began.release()
            stopping.wait()
            may_end.wait()
            pages.invalidate("the cluster is still open")
            print(name + " has finished\\n", end="")

        cluster = cserf.connect(standalone=True)
        pages = cluster.cache("pages", {})
        job = cluster.job(name, work)
        began.acquire()
        return cluster, job

    began, may_end = threading.Semaphore(0), threading.Event()
"""


@pytest.mark.parametrize("patch", ["", "from gevent import monkey; monkey.patch_all()"], ids=["threads", "gevent"])
def test_a_close_that_the_work_may_be_waiting_for_returns_and_the_exit_waits_instead(patch):
    output, log = run_script("python", None, patch + textwrap.dedent(CLOSERS + """
    async def on_the_loop(cluster):
        cluster.close()

    (first, job), (second, _) = add("thread"), add("loop")
    thread = threading.Thread(target=first.close)
    thread.start()
    asyncio.run(on_the_loop(second))
    thread.join()
    print("returned", job.running)
    timer = threading.Timer(0.5, may_end.set)
    timer.daemon = True
    timer.start()
    """))
    assert output[0] == "returned True" and sorted(output[1:]) == ["loop has finished", "thread has finished"]
    assert ["stays claimed" in line for line in log.splitlines()] == [True, True]


@pytest.mark.parametrize("close", ["cluster.close()", "asyncio.run(cluster.aclose())"])
def test_close_on_the_main_thread_and_aclose_wait_for_as_long_as_the_work_takes(close):
    assert run_script("python", None, CLOSERS + f"""
    import logging
    logging.getLogger("cserf").addFilter(lambda record: "Waiting for job" in record.msg and may_end.set())
    cluster, _ = add("report")
    {close}
    print("closed", cluster.connected)
    """) == (["report has finished", "closed False"], "")


def test_a_cluster_disconnects_once_the_work_that_has_outlasted_its_close_has_ended():
    output, _ = run_script("python", None, CLOSERS + """
    cserf._job.SLOW_CLOSE_S = 0
    cluster, _ = add("report")
    asyncio.run(asyncio.to_thread(cluster.close))
    may_end.set()
    while cluster.connected:
        time.sleep(0.01)
    """)
    assert output == ["report has finished"]


def test_an_exit_does_not_wait_an_hour_for_a_job_whose_loop_has_stopped():
    _, log = run_script("python", None, """
        import asyncio, cserf

        async def main():
            async def consume(stopping):
                began.set()
                await stopping.wait()

            began = asyncio.Event()
            cserf.connect(standalone=True).job("consumer", consume)
            await began.wait()

        cserf._job.SLOW_CLOSE_S = 0
        asyncio.new_event_loop().run_until_complete(main())
    """)
    assert "await aclose()" in log


def test_a_callback_of_a_job_that_fails_is_logged_and_is_no_failure_of_the_job(language):
    output, log = run_script(language, None, {"python": """
        import threading, cserf

        def fail(job):
            print(job.running)
            raise RuntimeError("broken callback")

        began = threading.Event()
        with cserf.connect(standalone=True) as cluster:
            cluster.job("report", start=began.set, stop=lambda: print("stop"), on_start=fail, on_stop=fail)
            began.wait()
    """, "node": """
        require("cserf").connect({ standalone: true }).then((cluster) => {
          const fail = async (job) => {
            console.log(job.running ? "True" : "False");
            throw new Error("broken callback");
          };
          const pair = { start: () => void setImmediate(() => cluster.close()), stop: () => console.log("stop") };
          cluster.job("report", pair, { onStart: fail, onStop: fail });
        });
    """}[language])
    assert output == ["True", "stop", "False"] and log.count("Error: broken callback") == 2 and "Job " not in log


def test_the_python_client_changes_nothing_in_the_standard_library_and_reads_no_other_stack(agent):
    assert run_script("python", agent, """
        import asyncio, concurrent.futures.process, concurrent.futures.thread, multiprocessing, sys, threading, types

        def functions(*others):
            modules = [module for name, module in sys.modules.items() if not name.startswith(("cserf", "__main__"))]
            classes = [value for module in modules for value in vars(module).values() if isinstance(value, type)]
            return {(id(owner), name): value for owner in (*modules, *classes, *others) for name, value in vars(owner).items()
                    if callable(value) and not isinstance(value, types.ModuleType)}

        async def main():
            loop = asyncio.get_running_loop()
            before, attributes = functions(loop), set(vars(loop))
            import cserf

            async def consume(stopping):
                await asyncio.to_thread(began.release)
                await stopping.wait()

            def start():
                with concurrent.futures.ThreadPoolExecutor() as pool:
                    pool.submit(began.release)

            async with await cserf.aconnect() as cluster:
                cluster.job("consumer", consume, delay=0.1, stop_timeout=2)
                cluster.job("pool", start=start, stop=lambda: threading.Event().wait(0.5), delay=0.1, stop_timeout=2)
                for _ in range(2):
                    await asyncio.to_thread(began.acquire)
                during = functions(loop)
            for now in during, functions(loop):
                assert not [name for (owner, name), value in before.items() if now.get((owner, name)) is not value]
            assert set(vars(loop)) == attributes

        began = threading.Semaphore(0)
        sys.addaudithook(lambda event, _: event == "sys._current_frames" and print(event))
        asyncio.run(main())
    """) == ([], "")
