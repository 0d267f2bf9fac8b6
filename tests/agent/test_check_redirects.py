"""An HTTP check follows redirects that stay on its server, so that a front end cannot hide a dead application."""

import http.server
import re
import shutil
import ssl
import subprocess
import threading
import time

import pytest

from agents import OURS, next_host, wait_until
from release_fleet import QUICK

DEAD = "HTTP 502 Bad Gateway after a redirect"
ENDLESS = "HTTP 302 after 10 redirects, which is the limit; they may form a loop"
PUBLIC = {"Host": "shop.example", "X-Forwarded-Proto": "https"}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append((self.command, self.path, self.headers))
        status, location, delay = (*self.server.pages.get(self.path, (502, None)), 0)[:3]
        time.sleep(delay)
        self.send_response(status)
        if location:
            self.send_header("Location", location)
        self.end_headers()

    do_HEAD = do_POST = do_GET

    def log_message(self, *_):
        pass


class FrontEnd(http.server.ThreadingHTTPServer):
    """`pages` maps a target to a status, a Location and an optional delay. All others belong to a dead application."""

    request_queue_size = 64

    def __init__(self):
        super().__init__((next_host(), 0), Handler)
        self.pages, self.requests = {}, []
        self.host, self.port = self.server_address
        self.authority = f"{self.host}:{self.port}"
        self.url = f"http://{self.authority}"

    def targets(self):
        return [target for _, target, _ in self.requests]


@pytest.fixture
def site(private_network):
    with FrontEnd() as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


def result(cluster, url, **options):
    """Runs a check once, and returns "passing" or the reason of its failure."""
    agent = cluster.agent(OURS, config={"checks": {"site": {"url": url, "interval": "1h", **options}}})
    return agent.wait_log('agent: Check "site" is ')[0].partition(" is failing: ")[2] or "passing"


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
def test_a_dead_application_behind_a_redirect_fails(cluster, site, status):
    site.pages["/"] = (status, "/app/")
    assert result(cluster, site.url) == DEAD


@pytest.mark.sanitized_in_ci
@pytest.mark.parametrize("location, target", [
    ("login", "/a/login"), ("../login?next=/a/b#top", "/login?next=/a/b"), ("?lang=en", "/a/b?lang=en"), (".", "/a/"),
    ("/at/10:30", "/at/10:30"), ("//{authority}/login", "/login"), ("HTTP://{authority}", "/"), ("/café", "/caf%E9")])
def test_a_location_is_resolved_against_the_request(cluster, site, location, target):
    site.pages["/a/b?from=/c/d"] = (302, location.format(authority=site.authority))
    assert result(cluster, f"{site.url}/a/b?from=/c/d") == DEAD
    assert site.targets()[1:] == [target]


@pytest.mark.parametrize("location", ["https://SHOP.example/login", "http://shop.example:{port}/login"])
def test_a_redirect_to_the_name_in_the_headers_goes_to_the_same_instance(cluster, site, location):
    site.pages["/"] = (302, location.format(port=site.port))
    assert result(cluster, f"http://user:sesame@{site.authority}/", headers=PUBLIC, method="HEAD") == DEAD
    first, second = site.requests
    assert second[:2] == ("HEAD", "/login") and second[2].items() == first[2].items()


@pytest.mark.parametrize("status", [200, 401, 403])
def test_a_login_page_passes_even_if_it_turns_the_check_away(cluster, site, status):
    site.pages.update({"/": (302, "/login"), "/login": (status, None)})
    assert result(cluster, site.url) == "passing"


@pytest.mark.parametrize("status", [400, 404, 410, 429])
def test_any_other_error_behind_a_redirect_fails(cluster, site, status):
    site.pages.update({"/": (302, "/dashboard"), "/dashboard": (status, None)})
    assert re.fullmatch(f"HTTP {status}.* after a redirect", result(cluster, site.url))


def test_a_refusal_without_a_redirect_still_fails(cluster, site):
    site.pages["/"] = (401, "/login")
    assert result(cluster, site.url) == "HTTP 401 Unauthorized"


@pytest.mark.parametrize("target", ["/", "/back"])
def test_a_loop_fails(cluster, site, target):
    site.pages.update({"/": (302, target), "/back": (302, "/")})
    assert result(cluster, site.url) == ENDLESS


@pytest.mark.parametrize("count, last, expected", [(10, 200, "passing"), (10, 502, DEAD), (11, 200, ENDLESS)])
def test_ten_redirects_are_followed(cluster, site, count, last, expected):
    site.pages.update({f"/{step}": (302, f"/{step + 1}") for step in range(count)} | {f"/{count}": (last, None)})
    assert result(cluster, f"{site.url}/0") == expected
    assert len(site.requests) == 11


@pytest.mark.sanitized_in_ci
@pytest.mark.parametrize("status, location", [
    (301, "https://{host}:{port}/app"), (302, "http://{host}:1/app"), (302, "http://localhost:{port}/app"),
    (302, "//localhost/app"), (302, "shop:app"), (302, "tcp://{host}:{port}"), (302, "/two words"),
    pytest.param(302, "/" + "x" * 9000, id="long"), (302, ""), (300, "/app"), (304, "/app")])
def test_any_other_redirect_passes_and_is_not_followed(cluster, site, status, location):
    site.pages["/"] = (status, location.format(host=site.host, port=site.port))
    assert result(cluster, site.url) == "passing"
    assert site.targets() == ["/"]


def test_a_post_is_not_repeated_elsewhere(cluster, site):
    site.pages["/"] = (307, "/app")
    assert result(cluster, site.url, method="POST") == "passing"
    assert site.targets() == ["/"]


def test_all_requests_share_the_timeout(cluster, site):
    site.pages.update({"/": (302, "/1"), "/1": (302, "/2", 1.5), "/2": (200, None, 1.5)})
    reason = result(cluster, site.url, timeout="2s")
    assert reason == "timed out after 2s waiting for the response after a redirect"


def test_an_https_check_follows_a_redirect_with_its_own_certificates(cluster, tmp_path, private_network):
    if not shutil.which("openssl"):
        pytest.skip("openssl is not installed")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=shop", "-addext", "subjectAltName=DNS:shop.example", "-keyout", "key", "-out", "pem"],
                   cwd=tmp_path, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "pem", tmp_path / "key")
    with FrontEnd() as site:
        site.socket = context.wrap_socket(site.socket, server_side=True)
        site.pages["/"] = (302, "/app")
        threading.Thread(target=site.serve_forever, args=(0.05,), daemon=True).start()
        reason = result(cluster, f"https://{site.authority}", tls_ca_file=f"{tmp_path}/pem", tls_server_name="shop.example")
        site.shutdown()
    assert reason == DEAD


def test_a_service_follows_its_application_but_a_strict_one_fails_on_the_redirect(cluster, site):
    site.pages.update({"/": (302, "/app"), "/app": (200, None)})
    web = {"port": site.port, "check": {"url": site.url, "interval": "200ms", "timeout": "10s"}}
    services = {"web": web, "strict": {**web, "strict": True}}
    agent = cluster.agent(OURS, "a", host=site.host, config={"services": services})

    def wait_web(state):
        wait_until(lambda: agent.members()["a"]["tags"]["svc:web"] == f"{site.port}:{state}", f"web is {state}")

    wait_web("passing")
    agent.wait_log("service strict is failing: HTTP 302; a strict service needs")
    del site.pages["/app"]
    wait_web("failing")
    wait_until(lambda: DEAD in agent.run("status").stdout, "the status gives the reason")
    site.pages["/app"] = (200, None)
    wait_web("passing")


@pytest.mark.parametrize("status, warns", [(200, False), (401, True)])
def test_a_deploy_warns_only_if_the_check_still_rests_on_the_redirect(cluster, site, status, warns):
    site.pages.update({"/": (302, "/login"), "/login": (status, None)})
    agent = cluster.agent(OURS, "a", "-event-handler=query:deploy-web=true", host=site.host,
                          config={"services": {"web": site.url}})
    agent.cli("wait", "-service=web")
    done = agent.run("deploy", *QUICK, "web", "v2")
    assert done.returncode == 0 and ("passes on a redirect" in done.stderr) == warns, done
