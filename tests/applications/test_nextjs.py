"""The cache handler in examples/nextjs, with real Next.js on three replicas."""

import collections
import concurrent.futures
import contextlib
import http.server
import itertools
import json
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

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized, pytest.mark.unsharded]

EXAMPLE = REPOSITORY / "examples/nextjs"
NEXT = ("node", "node_modules/next/dist/bin/next")
BUILD_TIMEOUT_S = 900
Version = collections.namedtuple("Version", "packages node")
VERSIONS = {"16": Version("servers", (20, 9)), "15": Version("next-15", (18, 18))}


class Database(http.server.ThreadingHTTPServer):
    """Answers GET /NAME with "TEXT NUMBER", where NUMBER counts all reads."""

    def __init__(self):
        self.texts, self.reads = collections.defaultdict(lambda: "first"), itertools.count()
        self.held_name, self.holding, self.released = None, threading.Event(), threading.Event()
        super().__init__(("127.0.0.1", 0), DatabaseRequest)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def hold(self, name):
        """Delays the response to the next read of that name, until `released` is set."""
        self.holding.clear()
        self.released.clear()
        self.held_name = name


class DatabaseRequest(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        database, name = self.server, self.path[1:].partition("?")[0]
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


def read(replica, path):
    """Returns the text from the database, followed by words that differ whenever the page was not cached."""
    return re.search(r"\[\[(\w+ [\w -]+)\]\]", replica.request("GET", path))[1]


def wait_cached(replicas, paths, text):
    def cached():
        seen = {(replica.agent.name, path): [read(replica, path) for _ in range(2)] for replica in replicas for path in paths}
        is_cached = all(first == second and first.startswith(f"{text} ") for first, second in seen.values())
        return is_cached and seen, seen
    return wait_until(cached, f"{paths} are cached with the text '{text}'")


def revalidate(replica, **what):
    replica.request("POST", "/revalidate", json.dumps(what))


def install(directory, version):
    """Copies the packages, because Turbopack follows no link that leads out of the project."""
    modules, usual = require_node_packages(version.packages), require_node_packages()
    node = subprocess.run(["node", "--version"], capture_output=True, text=True, check=True).stdout
    if tuple(map(int, node[1:].split("."))) < version.node:
        pytest.skip("this version of Next.js needs Node.js {}.{}".format(*version.node))
    shutil.copytree(Path(__file__).with_name("next_site"), directory, dirs_exist_ok=True)
    shutil.copytree(modules, directory / "node_modules", symlinks=True)
    shutil.rmtree(directory / "node_modules/lru-cache", ignore_errors=True)  # PM2 has an older one.
    shutil.copytree(usual / "lru-cache", directory / "node_modules/lru-cache")
    shutil.copytree(REPOSITORY / "clients/node", directory / "node_modules/cserf")
    shutil.copytree(EXAMPLE, directory, dirs_exist_ok=True)
    (directory / "package.json").write_text("{}", "utf-8")
    config = replaced(code_block(EXAMPLE / "README.md", "cacheHandler"), "\n};", '\n  output: "standalone",\n};')
    (directory / "next.config.mjs").write_text(config, "utf-8")


class Site(Deployment):
    """Builds the site while no agent runs. Two replicas run its standalone output, and one runs `next start`."""

    def __init__(self, cluster, directory, version, database):
        super().__init__(cluster, directory)
        self.version, self.database = version, database
        self.variables.update(DATABASE=f"http://127.0.0.1:{database.server_port}", HOSTNAME="127.0.0.1",
                              NEXT_TELEMETRY_DISABLED="1")
        install(directory, version)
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

    def add(self, name):
        return self.start_beside(self.cluster.grow(OURS, name, join=self.cluster.agents[:1]), (*NEXT, "start", "-H", "127.0.0.1"))


@pytest.fixture(scope="module", params=VERSIONS)
def site(request, tmp_path_factory, private_network, built):
    directory = tmp_path_factory.mktemp("next")
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory / "site/node_modules", ignore_errors=True)
        database = stack.enter_context(Database())
        stack.callback(database.shutdown)
        cluster = Cluster(directory)
        stack.callback(cluster.dispose)
        yield Site(cluster, directory / "site", VERSIONS[request.param], database)


def test_the_build_needs_no_agent_and_its_pages_are_not_served_once_they_are_outdated(site):
    assert "cserf:" not in site.build_log
    assert "/tagged/home" in site.build_log
    # Next.js 15 has a bug, which the README names: without dynamicParams, a cache miss is a 404.
    paths = ["/tagged/home"] if site.version is VERSIONS["15"] else ["/tagged/home", "/fixed/home"]
    wait_cached(site.all, paths, "first")
    site.database.texts["home"] = "second"
    revalidate(site.all[0], tag="home")
    wait_cached(site.all, paths, "second")


def test_revalidate_tag_reaches_every_replica_and_spares_other_tags(site):
    paths = [f"/{kind}/shoes" for kind in ("tagged", "dynamic", "query", "feed")]
    others = wait_cached(site.all, ["/tagged/hats"], "first")
    wait_cached(site.all, paths, "first")
    for writer, text in zip(site.all, ("second", "third", "fourth")):
        site.database.texts["shoes"] = text
        revalidate(writer, tag="shoes")
        wait_cached(site.all, paths, text)
    assert wait_cached(site.all, ["/tagged/hats"], "first") == others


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
        reader.agent.cli("event", "-coalesce=false", "invalidate:next", marker)
        wait_cached([reader], [f"/tagged/{marker}"], "second")
        site.database.released.set()
        assert rendering.result().startswith("first ")
    wait_cached([reader], [f"/{kind}/{name}"], "second")


def test_a_page_still_expires_by_time(site):
    site.database.texts["home"] = "later"
    for replica in site.all:
        wait_until(lambda: read(replica, "/legacy/home").startswith("later "), "the page has been rendered again")


def test_a_replica_without_its_agent_caches_nothing_and_its_invalidations_arrive_later(site):
    alone, *others = site.all
    wait_cached(site.all, ["/tagged/gloves"], "first")
    alone.agent.kill()
    wait_until(lambda: read(alone, "/tagged/gloves") != read(alone, "/tagged/gloves"), "the replica has stopped caching")
    site.database.texts["gloves"] = "second"
    revalidate(alone, tag="gloves")
    assert read(alone, "/tagged/gloves").startswith("second ")
    alone.agent.extra.append(f"-join={others[0].agent.address}")
    alone.agent.start()
    wait_cached(site.all, ["/tagged/gloves"], "second")


def test_a_server_that_shuts_down_first_delivers_its_invalidations(site):
    leaving = site.add("leaving")
    leaving.wait_listening()
    names = ["caps", "coats"]
    wait_cached([*site.all, leaving], [f"/tagged/{name}" for name in names], "first")
    site.database.texts.update(dict.fromkeys(names, "second"))
    with concurrent.futures.ThreadPoolExecutor() as pool, hung(leaving.agent):
        pool.submit(revalidate, leaving, tag=names)  # The second invalidation has to wait for the first.
        wait_until(lambda: read(leaving, "/tagged/coats").startswith("second "), "the server has dropped its own page")
        leaving.process.terminate()
        time.sleep(1)
    leaving.process.wait(TIMEOUT_S)
    wait_cached(site.all, [f"/tagged/{name}" for name in names], "second")
