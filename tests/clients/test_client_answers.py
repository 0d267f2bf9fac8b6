"""The threads of Python's answerers under a burst of queries. Each thread of a plain one may keep a database connection."""

import pytest

from client_apps import run_script

PRELUDE = """
        import asyncio, functools, threading, time, cserf

        cluster, gate, calls = cserf.connect(standalone=True), threading.Event(), []
        slow_s, cserf._answerers.SLOW_S = cserf._answerers.SLOW_S, 600  # A blocked call stands for a quick one.

        def blocked(query):
            calls.append((query.text, threading.get_ident()))
            gate.wait()
            return "answer"

        async def queue(name, payloads):
            "Returns once the queries have reached the answerer's queue, and timed out."
            for payload in payloads:
                await cluster.aask(name, payload, timeout=0.001)

        async def until(condition):
            while not condition():
                await asyncio.sleep(0.01)
"""


def test_a_burst_for_plain_answerers_is_answered_whole_by_four_threads():
    assert run_script("python", None, PRELUDE + """
        async def main():
            names = ["stock", "price", "size"]
            for name in names:
                cluster.answer(name, blocked)
                await queue(name, "x" * 10)
            burst = asyncio.gather(*(cluster.aask(name, timeout=600) for name in names * 20))
            await until(lambda: len(calls) >= 4)
            gate.set()
            print(sum(response.text == "answer" for response, in await burst), len({thread for _, thread in calls}))

        asyncio.run(main())
    """) == (["60 4"], "")


def test_a_burst_for_a_slow_answerer_gets_more_threads_which_end_afterward():
    assert run_script("python", None, PRELUDE + """
        async def main():
            cserf._answerers.SLOW_S = slow_s
            cluster.answer("report", blocked)
            burst = asyncio.gather(*(cluster.aask("report", timeout=600) for _ in range(30)))
            await until(lambda: len(calls) == 30)
            gate.set()
            print(sum(response.text == "answer" for response, in await burst))
            await until(lambda: sum(thread.ident in {ident for _, ident in calls} for thread in threading.enumerate()) <= 4)

        asyncio.run(main())
    """) == (["30"], "")


def test_plain_answerers_that_send_queries_do_not_wait_for_themselves():
    assert run_script("python", None, PRELUDE + """
        def count_down(query):
            left = int(query.text)
            return cluster.ask("count", str(left - 1), timeout=600)[0].text if left else "zero"

        cserf._answerers.SLOW_S = slow_s
        cluster.answer("count", count_down)
        print(cluster.ask("count", "8", timeout=600)[0].text)
    """) == (["zero"], "")


def test_an_answerer_that_hangs_takes_at_most_63_threads_and_leaves_one_to_the_others():
    assert run_script("python", None, PRELUDE + """
        async def main():
            cserf._answerers.SLOW_S = 0
            cluster.answer("report", blocked)
            cluster.answer("version", lambda query: "v2")
            await queue("report", "x" * 80)
            await until(lambda: len(calls) >= 63)
            print((await cluster.aask("version", timeout=600))[0].text, len(calls))

        asyncio.run(main())
    """) == (["v2 63"], "")


def test_a_blocked_answerer_leaves_a_thread_to_the_others():
    assert run_script("python", None, PRELUDE + """
        async def main():
            cluster.answer("report", blocked)
            cluster.answer("version", lambda query: "v2")
            await queue("report", "x" * 10)
            await until(lambda: len(calls) >= 3)
            print((await cluster.aask("version", timeout=600))[0].text, len(calls))

        asyncio.run(main())
    """) == (["v2 3"], "")


@pytest.mark.parametrize("has_loop", [True, False], ids=["the application's loop", "its own loop"])
@pytest.mark.parametrize("answer", ["wait", "functools.partial(wait)", "lambda query: wait(query)"])
def test_async_answers_do_not_wait_for_each_other(answer, has_loop):
    assert run_script("python", None, PRELUDE + f"""
        async def wait(query):
            calls.append(query)
            await until(lambda: len(calls) == 50)
            return "answer"

        async def main():
            if {has_loop}:
                cluster.answer("stock", {answer})
            burst = await asyncio.gather(*(cluster.aask("stock", timeout=600) for _ in range(50)))
            print(sum(response.text == "answer" for response, in burst))

        if not {has_loop}:
            cluster.answer("stock", {answer})
        asyncio.run(main())
    """) == (["50"], "")


def test_an_async_answerer_does_not_wait_for_blocked_threads():
    assert run_script("python", None, PRELUDE + """
        async def version(query):
            return "v2"

        async def main():
            cluster.answer("version", version)
            for name in "report", "export":
                cluster.answer(name, blocked)
                await queue(name, "x" * 3)
            await until(lambda: len(calls) == 4)
            print((await cluster.aask("version", timeout=600))[0].text)

        asyncio.run(main())
    """) == (["v2"], "")


@pytest.mark.parametrize("backlog_s, order", [(600, "abc"), (0, "cba")], ids=["keeping up", "behind"])
def test_queued_queries_are_answered_in_order_unless_the_answerer_has_fallen_behind(backlog_s, order):
    assert run_script("python", None, PRELUDE + f"""
        def work(query):
            calls.append((query.text, None))
            release.wait()

        async def main():
            cserf._answerers.BACKLOG_S = {backlog_s}
            cluster.answer("other", blocked)
            cluster.answer("work", work)
            await queue("other", "xxx")  # This leaves one thread.
            await queue("work", "x")
            await until(lambda: len(calls) == 4)
            await queue("work", "abc")
            release.set()
            await until(lambda: len(calls) == 7)
            print("".join(text for text, _ in calls[4:]))

        release = threading.Event()
        asyncio.run(main())
    """) == ([order], "")
