"""The cache handlers in examples/nextjs, with real Next.js on three replicas."""

import collections
import concurrent.futures
import contextlib
import http.client
import http.server
import itertools
import json
import os
import re
import shutil
import subprocess
import threading
import time
from pathlib import Path

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, Cluster, environment, wait_until
from deployment import Deployment, hung, replaced
from http_api import Api
from manual import code_block
from node_packages import require_node_packages

# Beside the tests that boot machines, a build gets so little of the CPU that it takes over a quarter of an hour.
pytestmark = [pytest.mark.slow, pytest.mark.unsanitized, pytest.mark.unsharded, pytest.mark.alone]

EXAMPLE = REPOSITORY / "examples/nextjs"
NEXT = ("node", "node_modules/next/dist/bin/next")
BUILD_TIMEOUT_S = 900
PACKAGE_SETS = {"16": "servers", "15": "next-15"}  # by the version of Next.js
SHORT_TTL_S = 2
RETRY_S = 3  # after which Next.js renders a page again that has failed


class Database(http.server.ThreadingHTTPServer):
    """Answers GET /NAME with "TEXT NUMBER", where NUMBER counts all reads. During an outage, it answers with 503."""

    def __init__(self):
        self.texts, self.reads = collections.defaultdict(lambda: "first"), itertools.count()
        self.is_down, self.refusals = False, collections.Counter()
        self.held_name, self.holding, self.released = None, threading.Event(), threading.Event()
        super().__init__(("127.0.0.1", 0), DatabaseRequest)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def hold(self, name):
        """Delays the response to the next read of that name, until `released` is set."""
        self.holding.clear()
        self.released.clear()
        self.held_name = name

    @contextlib.contextmanager
    def outage(self):
        self.refusals.clear()
        self.is_down = True
        try:
            yield
        finally:
            self.is_down = False


class DatabaseRequest(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        database, name = self.server, self.path[1:].partition("?")[0]
        if database.is_down:
            database.refusals[name] += 1
            self.send_error(503)
            return
        body = f"{database.texts[name]} {next(database.reads)}".encode()
        if name == database.held_name:
            database.held_name = None
            database.holding.set()
            database.released.wait(TIMEOUT_S)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def fetch(replica, path):
    """Returns the page's text as read() does, or its status if it has none, and whether Next.js calls it stale."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", replica.port, timeout=TIMEOUT_S)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        found = re.search(r"\[\[(\w+ [\w -]+)\]\]", response.read().decode())
    text = found[1] if found and response.status == 200 else f"status {response.status}"
    return text, response.getheader("x-nextjs-cache") == "STALE"


def read(replica, path):
    """Returns the text from the database, followed by words that differ whenever the page was not cached."""
    return fetch(replica, path)[0]


def wait_cached(replicas, paths, text):
    def cached():
        seen = {(replica.agent.name, path): [fetch(replica, path) for _ in range(2)] for replica in replicas for path in paths}
        is_cached = all(first == second and first[0].startswith(f"{text} ") and not first[1] for first, second in seen.values())
        return is_cached and seen, seen
    return wait_until(cached, f"{paths} are cached with the text '{text}'")


def wait_text(replicas, paths, text):
    def served():
        seen = [read(replica, path) for replica in replicas for path in paths]
        return all(page.startswith(f"{text} ") for page in seen), seen
    wait_until(served, f"{paths} have the text '{text}'")


def assert_served_in_an_outage(database, replicas, paths, text):
    """Goes on until Next.js has tried each page again."""
    with database.outage():
        end = time.monotonic() + RETRY_S + 1
        while time.monotonic() < end:
            seen = {(replica.agent.name, path): read(replica, path).split()[0] for replica in replicas for path in paths}
            assert not {page: word for page, word in seen.items() if word != text}
            time.sleep(0.1)
        assert database.refusals


def revalidate(replica, **what):
    replica.request("POST", "/revalidate", json.dumps(what))


def link_or_copy(source, target):
    try:
        os.link(source, target)
    except OSError:
        shutil.copy2(source, target)


def install(directory, version, has_components):
    """Copies the packages, because Turbopack follows no link that leads out of the project."""
    modules, usual = require_node_packages(PACKAGE_SETS[version]), require_node_packages()
    source = Path(__file__).with_name("next_site")
    if has_components:
        shutil.copytree(Path(__file__).with_name("next_components_site"), directory, dirs_exist_ok=True)
        shutil.copytree(source / "app/revalidate", directory / "app/revalidate")
        for name in "app/layout.js", "database.js":
            shutil.copy(source / name, directory / name)
    else:
        shutil.copytree(source, directory, dirs_exist_ok=True)
    shutil.copytree(modules, directory / "node_modules", symlinks=True, copy_function=link_or_copy)
    shutil.copytree(usual / "lru-cache", directory / "node_modules/lru-cache")
    shutil.copytree(REPOSITORY / "clients/node", directory / "node_modules/cserf")
    shutil.copytree(EXAMPLE, directory, dirs_exist_ok=True)
    (directory / "package.json").write_text("{}", "utf-8")
    handler = directory / "cluster-cache.mjs"
    handler.write_text(replaced(handler.read_text("utf-8"), "600_000", "Number(process.env.TTL_MS ?? 600_000)"), "utf-8")
    config = code_block(EXAMPLE / "README.md", "cacheHandler")
    handlers = re.search(r"  cacheHandlers: .*\n", config)[0]
    if version == "15":
        options = f"experimental: {{ useCache: {json.dumps(has_components)}, {handlers} }},"
    else:
        options = f"cacheComponents: {json.dumps(has_components)}, {handlers}"
    config = replaced(config, handlers, f'{options} output: "standalone",\n')
    (directory / "next.config.mjs").write_text(config, "utf-8")


class Site(Deployment):
    """Builds the site while no agent runs. Two replicas run its standalone output, and one runs `next start`."""

    def __init__(self, cluster, directory, version, database, has_components):
        super().__init__(cluster, directory)
        self.version, self.database = version, database
        self.variables.update(DATABASE=f"http://127.0.0.1:{database.server_port}", HOSTNAME="127.0.0.1",
                              NEXT_TELEMETRY_DISABLED="1")
        install(directory, version, has_components)
        database.texts["home"] = "built"
        build = subprocess.run([*NEXT, "build"], cwd=directory, env=environment(**self.variables), text=True, check=False,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=BUILD_TIMEOUT_S)
        assert build.returncode == 0, build.stdout
        self.build_log = build.stdout
        database.texts.clear()
        image = shutil.move(directory / ".next/standalone", directory.parent)  # away from the site's node_modules
        self.all = self.start(("node", f"{image}/server.js"), count=2)
        self.all.append(self.add("web-2"))
        for replica in self.all:
            replica.wait_listening()

    def add(self, name, **variables):
        agent = self.cluster.grow(OURS, name, join=self.cluster.agents[:1])
        replica = self.start_beside(agent, (*NEXT, "start", "-H", "127.0.0.1"), **variables)
        replica.wait_listening()
        return replica


def run_site(tmp_path_factory, version, has_components=False):
    directory = tmp_path_factory.mktemp("next")
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory / "site/node_modules", ignore_errors=True)
        database = stack.enter_context(Database())
        stack.callback(database.shutdown)
        cluster = Cluster(directory)
        stack.callback(cluster.dispose)
        yield Site(cluster, directory / "site", version, database, has_components)


@pytest.fixture(scope="module", params=PACKAGE_SETS)
def site(request, tmp_path_factory, private_network, built):
    yield from run_site(tmp_path_factory, request.param)


@pytest.fixture(scope="module", params=PACKAGE_SETS)
def components_site(request, tmp_path_factory, private_network, built):
    yield from run_site(tmp_path_factory, request.param, has_components=True)


KINDS = ("tagged", "dynamic", "query", "feed")
PRERENDERED = ["/", "/tagged/home", "/fixed/home"]


def test_the_build_needs_no_agent_and_its_pages_are_served_until_they_can_be_replaced(site):
    assert "cserf:" not in site.build_log
    assert_served_in_an_outage(site.database, site.all, [*PRERENDERED, "/legacy/home"], "built")
    wait_cached(site.all, PRERENDERED, "first")


def test_an_expired_page_with_fixed_params_is_rendered_again_and_others_are_not_found(site):
    wait_text(site.all, PRERENDERED, "first")
    site.database.texts["home"] = "second"
    revalidate(site.all[0], tag="home")
    assert not read(site.all[0], "/fixed/home").startswith("status")
    wait_cached(site.all, PRERENDERED, "second")
    assert read(site.all[0], "/fixed/other") == "status 404"


def test_revalidate_tag_reaches_every_replica_and_spares_other_tags(site):
    paths = [f"/{kind}/shoes" for kind in KINDS]
    others = wait_cached(site.all, ["/tagged/hats"], "first")
    wait_cached(site.all, paths, "first")
    for writer, text in zip(site.all, ("second", "third", "fourth")):
        site.database.texts["shoes"] = text
        revalidate(writer, tag="shoes")
        assert {read(writer, path).split()[0] for path in paths} == {text}
        wait_cached(site.all, paths, text)
    assert wait_cached(site.all, ["/tagged/hats"], "first") == others


def test_a_tag_that_is_revalidated_with_a_profile_is_served_stale_in_an_outage_and_replaced_afterward(site):
    if site.version == "15":
        pytest.skip("Next.js 15 has no profiles")
    paths = [f"/{kind}/shirts" for kind in KINDS]
    wait_cached(site.all, paths, "first")
    site.database.texts["shirts"] = "second"
    revalidate(site.all[0], tag="shirts", profile="max")
    assert_served_in_an_outage(site.database, site.all, paths, "first")
    wait_cached(site.all, paths, "second")


def test_entries_that_are_too_old_are_served_in_an_outage_and_replaced_afterward(site):
    """Nothing is revalidated, as if the event had been lost."""
    paths = [*(f"/{kind}/vests" for kind in KINDS), "/shared/old", "/published/home"]
    site.database.texts["home"] = "first"
    replica = site.add("aging", TTL_MS=f"{SHORT_TTL_S * 1000}")
    wait_text([replica], paths, "first")
    time.sleep(SHORT_TTL_S)
    # The last page has never been rendered, but its data is cached.
    assert_served_in_an_outage(site.database, [replica], [*paths, "/shared/new"], "first")
    site.database.texts.update(vests="second", shared="second", home="second")
    wait_text([replica], [*paths, "/shared/new"], "second")


def test_old_data_is_replaced_even_if_no_page_that_reads_it_is_requested_twice(site):
    replica, numbers = site.all[1], itertools.count()
    site.database.texts["shared"] = "before"
    revalidate(replica, path="/shared/once")
    wait_text([replica], ["/shared/once"], "before")
    site.database.texts["shared"] = "after"
    replica.agent.cli("event", "invalidate:next")
    wait_until(lambda: read(replica, f"/shared/{next(numbers)}").startswith("after "), "a new page has the new data")


def test_a_page_that_has_failed_is_not_rendered_again_for_each_request(site):
    replica = site.all[0]
    wait_cached([replica], ["/tagged/jeans"], "first")
    replica.agent.cli("event", "invalidate:next")
    with site.database.outage():
        wait_until(lambda: read(replica, "/tagged/jeans") and site.database.refusals["jeans"], "a rendering has failed")
        wait_until(lambda: not fetch(replica, "/tagged/jeans")[1], "Next.js waits before it retries")
    site.database.texts["jeans"] = "second"
    wait_cached([replica], ["/tagged/jeans"], "second")


def test_the_command_of_the_readme_finds_a_tag_that_is_not_ascii(site):
    wait_cached(site.all, ["/summer"], "first")
    site.database.texts["summer"] = "second"
    site.all[0].agent.cli(*replaced(code_block(EXAMPLE / "README.md", "$ serf event"), "products", "été").split()[2:])
    wait_cached(site.all, ["/summer"], "second")


def test_a_route_in_the_edge_runtime_can_revalidate(site):
    wait_cached(site.all, ["/tagged/boots"], "first")
    site.database.texts["boots"] = "second"
    site.all[0].request("POST", "/edge", json.dumps({"tag": "boots"}))
    wait_cached(site.all, ["/tagged/boots"], "second")


@pytest.mark.parametrize("name, what", [("belts", {"path": "/plain/belts"}), ("socks", {"path": "/plain/[name]", "type": "page"}),
                                        ("ties", {"path": "/plain", "type": "layout"})])
def test_revalidate_path_reaches_the_page_and_its_fetch_on_every_replica(site, name, what):
    others = wait_cached(site.all, ["/tagged/hats"], "first")
    wait_cached(site.all, [f"/plain/{name}"], "first")
    site.database.texts[name] = "second"
    revalidate(site.all[1], **what)
    wait_cached(site.all, [f"/plain/{name}"], "second")
    assert wait_cached(site.all, ["/tagged/hats"], "first") == others


@pytest.mark.parametrize("kind", ["tagged", "dynamic", "query", "plain"])
def test_a_page_that_is_invalidated_while_it_renders_is_not_served_afterward(site, kind):
    reader, writer, _ = site.all
    name, marker = f"slow-{kind}", f"marker-{kind}"
    what = {"path": f"/plain/{name}"} if kind == "plain" else {"tag": name}
    wait_cached([reader], [f"/tagged/{marker}"], "first")
    site.database.hold(name)
    watcher = Api(reader.agent).watch("?event=invalidate:next")
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(watcher):
        rendering = pool.submit(read, reader, f"/{kind}/{name}")
        assert site.database.holding.wait(TIMEOUT_S)
        site.database.texts.update({name: "second", marker: "second"})
        revalidate(writer, **what)
        while not watcher.next("user")["payload"].endswith(name):
            pass
        # The handler gets its agent's events in order, so it has seen that one once it has seen the marker.
        reader.agent.cli("event", "invalidate:next", marker)
        wait_cached([reader], [f"/tagged/{marker}"], "second")
        site.database.released.set()
        assert rendering.result().startswith("first ")
    wait_cached([reader], [f"/{kind}/{name}"], "second")


def test_a_page_still_expires_by_time(site):
    site.database.texts["home"] = "later"
    for replica in site.all:
        wait_until(lambda: read(replica, "/legacy/home").startswith("later "), "the page has been rendered again")


def test_a_replica_without_its_agent_trusts_no_entry_and_its_invalidations_arrive_later(site):
    alone, *others = site.all
    wait_cached(site.all, ["/tagged/gloves"], "first")
    alone.agent.kill()
    for _ in range(3):
        page = read(alone, "/tagged/gloves")
        wait_until(lambda: read(alone, "/tagged/gloves") != page, "the page has been rendered again")
    assert_served_in_an_outage(site.database, [alone], ["/tagged/gloves"], "first")
    site.database.texts["gloves"] = "second"
    revalidate(alone, tag="gloves")
    assert read(alone, "/tagged/gloves").startswith("second ")
    alone.agent.extra.append(f"-join={others[0].agent.address}")
    alone.agent.start()
    wait_cached(site.all, ["/tagged/gloves"], "second")


def test_a_server_that_shuts_down_first_delivers_its_invalidations(site):
    leaving = site.add("leaving")
    names = ["caps", "coats"]
    wait_cached([*site.all, leaving], [f"/tagged/{name}" for name in names], "first")
    site.database.texts.update(dict.fromkeys(names, "second"))
    with concurrent.futures.ThreadPoolExecutor() as pool, hung(leaving.agent):
        pool.submit(revalidate, leaving, tag=names)
        wait_until(lambda: read(leaving, "/tagged/coats").startswith("second "), "the server has dropped its own page")
        leaving.process.terminate()
        time.sleep(1)
    leaving.process.wait(TIMEOUT_S)
    wait_cached(site.all, [f"/tagged/{name}" for name in names], "second")


def test_use_cache_is_cached_and_revalidated_on_every_replica(components_site):
    site, paths = components_site, ["/static", "/partial/home"]
    assert_served_in_an_outage(site.database, site.all, ["/static"], "built")
    wait_cached(site.all, paths, "first")
    others = wait_cached(site.all, ["/partial/hats"], "first")
    site.database.texts["home"] = "second"
    revalidate(site.all[0], tag="home")
    assert {read(site.all[0], path).split()[0] for path in paths} == {"second"}
    wait_cached(site.all, paths, "second")
    assert wait_cached(site.all, ["/partial/hats"], "first") == others


def test_revalidate_path_reaches_the_results_of_use_cache_on_every_replica(components_site):
    site = components_site
    wait_cached(site.all, ["/partial/belts"], "first")
    site.database.texts["belts"] = "second"
    revalidate(site.all[0], path="/partial/belts")
    wait_cached(site.all, ["/partial/belts"], "second")


def test_stale_results_of_use_cache_are_served_in_an_outage_and_replaced_afterward(components_site):
    """The pages call the function with different arguments, because Next.js lets concurrent calls share a failure."""
    site, paths, names = components_site, ["/static", "/partial/socks"], ["home", "socks"]
    site.database.texts.update(dict.fromkeys(names, "third"))
    revalidate(site.all[0], tag="home")
    wait_cached(site.all, paths, "third")
    site.database.texts.update(dict.fromkeys(names, "fourth"))
    if site.version == "15":  # It has no profiles.
        site.all[2].agent.cli("event", "invalidate:next")
    else:
        revalidate(site.all[2], tag=names, profile="max")
    assert_served_in_an_outage(site.database, site.all, paths, "third")
    wait_cached(site.all, paths, "fourth")


def test_a_new_page_is_built_from_old_results_of_use_cache_in_an_outage_and_replaced_afterward(components_site):
    site = components_site
    replica = site.add("aging", TTL_MS=f"{SHORT_TTL_S * 1000}")
    site.database.texts["home"] = "fifth"
    revalidate(replica, tag="home")  # This also expires the build's copy of /static.
    wait_text([replica], ["/partial/home"], "fifth")
    time.sleep(SHORT_TTL_S)
    assert_served_in_an_outage(site.database, [replica], ["/static"], "fifth")
    site.database.texts["home"] = "sixth"
    wait_text([replica], ["/static"], "sixth")
