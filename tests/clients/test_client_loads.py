"""Loaders: shared loads, nested reads, and the example for tags. Most of these need no agent."""

import shutil
import textwrap

import pytest

from agents import REPOSITORY
from client_apps import OTHER, run_script
from node_packages import link_node_packages

TAGGED_PAGES = REPOSITORY / "examples/servers/tagged_pages"

# Each reader has a loader that waits until the script settles it. `loads` lists those that were called.
PRELUDES = {"python": """
    import asyncio, threading, cserf, cserf._loads

    async def settle():
        for _ in range(20):
            await asyncio.sleep(0)

    async def read(count=1):
        def load():
            loads.append(asyncio.Future())
            return loads[-1]
        readers = [asyncio.ensure_future(pages.aget("home", load)) for _ in range(count)]
        await settle()
        return readers

    cluster, loads = cserf.connect(standalone=True), []
    pages = cluster.cache("pages", {}SHARE)
    async def main():
    BODY
    asyncio.run(main())
""", "node": """
    const { deepStrictEqual: same, rejects } = require("node:assert");
    const { setImmediate: settle } = require("node:timers/promises");
    require("cserf").connect({ standalone: true }).then(async (cluster) => {
      const pages = cluster.cache("pages", new Map()SHARE);
      const loads = [];
      const load = () => new Promise((resolve, reject) => loads.push({ resolve, reject }));
      const read = (count = 1) => Array.from({ length: count }, () => pages.get("home", load));
    BODY
      console.log("done");
    });
"""}


def run_readers(language, share=True, **bodies):
    body = textwrap.indent(textwrap.dedent(bodies[language]), "    ")
    flag = "" if share else {"python": ", share_loads=False", "node": ", { shareLoads: false }"}[language]
    output, log = run_script(language, None, textwrap.dedent(PRELUDES[language]).replace("SHARE", flag).replace("BODY", body))
    assert (output, log) == (["done"] * (language == "node"), "")


def test_concurrent_misses_share_one_load_even_if_it_finds_nothing(language):
    run_readers(language, python="""
        readers = await read(50)
        loads[0].set_result(None)
        assert await asyncio.gather(*readers) == [None] * 50 and len(loads) == 1
    """, node="""
        const readers = read(50);
        loads[0].resolve(undefined);
        same([await Promise.all(readers), loads.length], [Array(50).fill(undefined), 1]);
    """)


def test_sharing_can_be_turned_off(language):
    run_readers(language, share=False, python="""
        await read(3)
        assert len(loads) == 3
    """, node="""
        read(3);
        same(loads.length, 3);
    """)


@pytest.mark.parametrize("share", [True, False])
def test_a_load_from_before_an_invalidation_reaches_neither_later_readers_nor_the_cache(language, share):
    run_readers(language, share, python="""
        for invalidate in pages.invalidate, lambda key: pages.clear(), lambda key: cluster.send("invalidate:pages", key):
            pages.clear()
            (early,) = await read()
            invalidate("home")
            (late,) = await read()
            loads[-2].set_result("old")
            assert await early == "old"
            (later,) = await read()
            for load in loads:
                if not load.done():
                    load.set_result("new")
            assert [await late, await later, await pages.aget("home", None)] == ["new"] * 3
    """, node="""
        const send = (key) => cluster.send("invalidate:pages", key);
        for (const invalidate of [(key) => pages.invalidate(key), () => pages.clear(), send]) {
          await pages.clear();
          const [early] = read();
          await invalidate("home");
          const [late] = read();
          loads.at(-2).resolve("old");
          same(await early, "old");
          const [later] = read();
          for (const { resolve } of loads) resolve("new");
          same([await late, await later, await pages.get("home")], ["new", "new", "new"]);
        }
    """)


def test_a_failed_load_fails_only_its_own_reader_and_one_other_takes_over(language):
    run_readers(language, python="""
        first, *others = await read(50)
        loads[0].set_exception(KeyError("broken"))
        await settle()
        assert isinstance(first.exception(), KeyError) and len(loads) == 2
        loads[1].set_result("page")
        assert await asyncio.gather(*others) == ["page"] * 49
    """, node="""
        const [first, ...others] = read(50);
        loads[0].reject(new Error("broken"));
        await rejects(first, /broken/);
        await settle();
        same(loads.length, 2);
        loads[1].resolve("page");
        same(await Promise.all(others), Array(49).fill("page"));
    """)


def test_readers_do_not_queue_up_behind_a_database_that_keeps_failing(language):
    run_readers(language, python="""
        readers = await read(50)
        for number in range(4):
            assert len(loads) == number + 1
            loads[number].set_exception(KeyError("broken"))
            await settle()
            readers[number].exception()
        assert len(loads) == 50
    """, node="""
        Promise.allSettled(read(50));
        for (let number = 0; number < 4; number++) {
          same(loads.length, number + 1);
          loads[number].reject(new Error("broken"));
          await settle();
        }
        same(loads.length, 50);
        for (const { resolve } of loads) resolve();
    """)


@pytest.mark.parametrize("winner", [0, 1], ids=["slow", "hung"])
def test_a_load_that_takes_too_long_gets_one_rival_and_the_first_result_serves_all(language, winner):
    run_readers(language, python=f"""
        readers = await read(50)
        while len(loads) < 2:
            await asyncio.sleep(0.05)
        loads[{winner}].set_result("page")
        await settle()
        assert [reader.result() for reader in readers if reader.done()] == ["page"] * 49
        assert len(loads) == 2 and await pages.aget("home", None) == "page"
    """, node=f"""
        const served = [];
        for (const reader of read(50)) reader.then((page) => served.push(page));
        while (loads.length < 2) await require("node:timers/promises").setTimeout(50);
        loads[{winner}].resolve("page");
        await settle();
        same([served, loads.length, await pages.get("home")], [Array(49).fill("page"), 2, "page"]);
    """)


def test_a_load_that_has_ended_leaves_no_timer_to_cut_the_next_turn_short_or_to_delay_the_exit():
    run_readers("node", node="""
        const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
        const before = timers();
        const [first, second] = read(2);
        loads[0].reject(new Error("broken"));
        await rejects(first, /broken/);
        await settle();
        same([loads.length, timers() - before], [2, 1]);
        loads[1].resolve("page");
        await second;
        same(timers(), before);
    """)


def test_nothing_is_shared_while_the_cache_is_inactive(language):
    run_readers(language, python="""
        await read()
        cluster.close()
        await read(3)
        assert len(loads) == 4
    """, node="""
        read();
        await cluster.close();
        read(3);
        same(loads.length, 4);
        for (const { resolve } of loads) resolve();
    """)


def test_a_canceled_reader_takes_no_other_with_it():
    run_readers("python", python="""
        loader, waiter, *others = await read(5)
        waiter.cancel()
        await settle()
        assert len(loads) == 1
        loader.cancel()
        await settle()
        loads[1].set_result("page")
        assert await asyncio.gather(*others) == ["page"] * 3 and len(loads) == 2
    """)


def test_threads_and_coroutines_share_a_load_but_none_waits_for_its_own_thread():
    run_readers("python", python="""
        cserf._loads.TURN_S = 3600
        (loader,) = await read()
        threads = [asyncio.ensure_future(asyncio.to_thread(pages.get, "home", None)) for _ in range(3)]
        while len(pages._tickets["home"].turn.ended._cond._waiters) < 3:
            await asyncio.sleep(0.01)
        assert pages.get("home", lambda: "page") == "page"
        assert await asyncio.gather(*threads) == ["page"] * 3

        gate, loading = threading.Event(), []
        pages.clear()
        thread = asyncio.ensure_future(asyncio.to_thread(pages.get, "home", lambda: loading.append(1) or gate.wait()))
        while not loading:
            await asyncio.sleep(0.01)
        readers = await read(3)
        gate.set()
        assert await asyncio.gather(thread, *readers) == [True] * 4 and len(loads) == 1
    """)


def test_a_read_from_a_loader_bypasses_every_cache_and_no_other_read_does(language):
    run_readers(language, python="""
        cserf._loads.TURN_S = 3600
        prices = cluster.cache("prices", {})
        prices.get("tea", lambda: "cached")

        async def price():
            await settle()
            return await prices.aget("tea", lambda: asyncio.sleep(0, "current"))

        async def start_a_task():
            return asyncio.create_task(price())

        async def after_an_inner_load():
            return await (await prices.aget("task", start_a_task))

        def plain_price():
            return prices.get("tea", lambda: "current")

        assert pages.get("plain", plain_price) == "current"
        for load in (price, lambda: asyncio.create_task(price()), lambda: asyncio.to_thread(plain_price), after_an_inner_load,
                     lambda: pages.aget("page", price)):
            pages.clear()
            assert await pages.aget("page", load) == await pages.aget("page", None) == "current"

        await read()
        assert await price() == "cached", "beside a load"
        assert await (await pages.aget("task", start_a_task)) == "cached", "after its load"
        assert await pages.aget("other", lambda: pages.aget("home", price)) == "current", "without waiting for a shared load"
        pages.get("coffee", lambda: prices.get("coffee", lambda: "nested"))
        assert prices.get("coffee", lambda: "not stored") == "not stored"
    """, node="""
        const prices = cluster.cache("prices", new Map());
        await prices.get("tea", () => "cached");
        const plainPrice = () => prices.get("tea", () => "current");
        const price = () => settle().then(plainPrice);
        const startTask = () => ({ task: price() });
        const loaders = [
          plainPrice, price, () => pages.get("page", price),
          () => new Promise((resolve) => setTimeout(() => resolve(plainPrice()))),
          () => ({ then: (resolve) => price().then(resolve) }),
          async () => (await prices.get("task", startTask)).task,
        ];
        for (let round = 0; round < 50; round++) {
          for (const loader of loaders) {
            await pages.clear();
            same([await pages.get("page", loader), await pages.get("page")], ["current", "current"], String(loader));
          }
        }

        read();
        same(await price(), "cached", "beside a load");
        same(await (await pages.get("task", startTask)).task, "cached", "after its load");
        same(await pages.get("other", () => pages.get("home", price)), "current", "without waiting for a shared load");
        await pages.get("coffee", () => prices.get("coffee", () => "nested"));
        same(await prices.get("coffee", () => "not stored"), "not stored");
        loads[0].resolve();
    """)


def test_the_recipe_for_tags_drops_every_page_with_the_tag_in_another_replica(apps, language, agent, neighbor, tmp_path):
    """The first load is overtaken by its invalidation."""
    if language == "node":
        link_node_packages(tmp_path, "lru-cache")
    recipe = shutil.copy(TAGGED_PAGES.with_suffix({"python": ".py", "node": ".mjs"}[language]), tmp_path)
    writer = apps.start(OTHER[language], neighbor)
    writer("invalidate_tags_on", "saved")
    output, log = run_script(language, agent, {"python": """
        import time

        exec(open("RECIPE").read())
        price = 0

        def save():
            global price
            price += 1
            cluster.send("saved", "product-1")
            return price - 1

        def read(key, names, load, until):
            while get_tagged(key, *names, load=load) != until:
                time.sleep(0.01)

        while not tags.active:
            time.sleep(0.01)
        get_tagged("other", "product-2", load=lambda: "cached")
        get_tagged("list", "product-2", "product-1", load=save)
        for _ in range(10):
            read("list", ["product-2", "product-1"], lambda: price, until=price)
            read("detail", ["product-1"], lambda: price, until=price)
            save()
        print(get_tagged("other", "product-2", load=lambda: "loaded"))
    """, "node": """
        const { setTimeout: sleep } = require("node:timers/promises");
        import("RECIPE").then(async ({ cluster, tags, getTagged }) => {
          let price = 0;
          async function save() {
            price++;
            await cluster.send("saved", "product-1");
            return price - 1;
          }
          async function read(key, names) {
            while (await getTagged(key, names, () => price) !== price) await sleep(10);
          }
          while (!tags.active) await sleep(10);
          await getTagged("other", ["product-2"], () => "cached");
          await getTagged("list", ["product-2", "product-1"], save);
          for (let round = 0; round < 10; round++) {
            await read("list", ["product-2", "product-1"]);
            await read("detail", ["product-1"]);
            await save();
          }
          console.log(await getTagged("other", ["product-2"], () => "loaded"));
          await cluster.close();
        });
    """}[language].replace("RECIPE", recipe))
    assert (output, log) == (["cached"], "")


def test_the_python_recipe_for_tags_takes_a_string_as_one_tag_and_not_as_its_letters():
    output, _ = run_script("python", None, f"""
        exec(open("{TAGGED_PAGES}.py").read().replace("connect()", "connect(standalone=True)"))
        for price in "old", "new":
            print(get_tagged("home", "product-7", load=lambda: price))
            tags.invalidate("product-7")
    """)
    assert output == ["old", "new"]
