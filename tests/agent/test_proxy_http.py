"""What the HTTP proxy of `serf setup proxy` promises apart from failover: its last resort, the headers that it sets, its
privileges, and which connections it keeps or ends. Each test covers HTTP and HTTPS on each version of HAProxy."""

import collections
import contextlib
import os
import pwd
import re
import shutil
import socket
import socketserver
import ssl
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import proxies
from agents import OURS, TIMEOUT_S, listening, next_port, timeout_after, wait_until
from namespace import NEEDS_ROOT, NOBODY, can_switch_user
from proxy_site import has_tls, shipped_site, write_certificate
from steady_requests import request
from web_machines import PORT, WebMachine

pytestmark = pytest.mark.unsanitized

FORGED = ["X-Forwarded-For", "x-forwarded-proto", "X-Forwarded-Host", "X-Forwarded-Ssl", "X_Forwarded_For", "Forwarded",
          "X-Real-IP", "X_Real_IP", "Client-IP", "X-Client-IP", "True-Client-IP"]
AS_NOBODY = {"user": NOBODY, "group": NOBODY, "extra_groups": []}


@pytest.fixture(name="site")
def _site(cluster):
    with shipped_site(cluster, "http", "https") as site:
        yield site


def public_directory(site):
    """Returns a directory that other users can enter, unlike pytest's."""
    path = Path(site.stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
    path.chmod(0o755)
    return path


def with_the_other_haproxy_recipes(site):
    others = [recipe for recipe in proxies.recipes() if recipe.program == "haproxy" and recipe.text]
    site.recipes += [proxies.Recipe(f"{recipe.name} {version.executable}", "haproxy", recipe.text, None, version.executable)
                     for recipe in others for version in proxies.shipped()]
    return site


def instance(site, name, value):
    """Starts an instance whose agent only has the tag svc:web=`value`, so that a test can give it any state."""
    machine = WebMachine(site.cluster.directory)
    site.stack.callback(machine.crash)
    machine.wait_listening()
    return site.cluster.agent(OURS, name, f"-tag=svc:web={value}", host=machine.host, join=[site.agent], profile="local")


def answers(site, count=12):
    """Returns how often each instance has answered through each proxy. An error counts under its status."""
    def ask(connection):
        with contextlib.closing(connection):
            status, body = request(connection, "GET")
        return body.split()[0] if status == 200 else status
    return site.each(lambda connection: dict(collections.Counter(ask(connection) for _ in range(count))))


# --- which instances are used ---

@pytest.mark.slow
def test_the_last_resort_is_used_only_without_a_healthy_instance_and_has_no_drained_standby_or_failed_one(site):
    healthy, left, drained, drained_and_left, failed = (instance(site, f"web-{n}", f"{PORT}:passing") for n in range(5))
    failing = instance(site, "failing", f"{PORT}:failing")
    instance(site, "standby", f"{PORT}:standby")
    site.cluster.wait_all_alive()
    drained.cli("maint", "-enable")
    drained_and_left.cli("maint", "-enable", "-reason=terminating")
    drained_and_left.interrupt()
    left.interrupt()
    failed.kill()
    site.cluster.wait_status(failed.name, "failed", agents=[site.agent])
    site.start_proxies()
    assert answers(site) == site.everywhere({healthy.host: 12})

    healthy.cli("maint", "-enable")
    site.wait_servers([], [failing, left])
    assert answers(site) == site.everywhere({failing.host: 6, left.host: 6})
    assert site.agent.run("services", "web").stdout.count(f":{PORT}") == 0


@pytest.mark.slow
def test_the_proxy_starts_without_instances_and_drops_the_last_one_when_it_is_no_longer_declared(site):
    site.start_proxies()
    assert answers(site, 1) == site.everywhere({503: 1})
    only = instance(site, "web-1", f"{PORT}:passing")
    site.wait_servers([only])
    only.cli("tags", "-delete=svc:web")
    site.wait_servers([])


def test_large_weights_colliding_names_and_a_missing_port_leave_the_configuration_valid(site):
    light, heavy = instance(site, 'x"; }', f"{PORT}:passing:1000"), instance(site, "x#$ {", f"{PORT}:passing:2000")
    for state in ("passing", "failing"):
        site.cluster.agent(OURS, state, f"-tag=svc:web=0:{state}", join=[site.agent])
    wait_until(lambda: len(site.agent.members()) == 5, "the proxy's agent knows all members")
    site.start_proxies()
    assert answers(site) == site.everywhere({light.host: 4, heavy.host: 8})


# --- what the application gets ---

def received_headers(connection, method):
    connection.putrequest(method, "/headers", skip_accept_encoding=True)
    for name in FORGED * 2:
        connection.putheader(name, "forged")
    connection.putheader("X-Request-Id", "7")
    connection.endheaders()
    lines = connection.getresponse().read().decode().lower().splitlines()[1:-1]
    return sorted(line for line in lines if not line.startswith(("host:", "connection:", "content-length:")))


@pytest.mark.parametrize("has_directory", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_the_application_and_the_log_get_the_real_client_also_across_a_reload(site, has_directory):
    if has_directory:
        site.variables["SERF_PROXY_DIRECTORY"] = str(public_directory(site))
    site.start(1)
    addresses = ["127.0.0.1", "127.0.0.9", *(["::1"] if os.path.exists("/proc/net/if_inet6") else [])]
    clients = [(proxy, address, site.connect(proxy, host=address)) for proxy in site.proxies.values() for address in addresses]

    def check(method):
        for proxy, address, connection in clients:
            connection.source_address = (address, 0)
            assert received_headers(connection, method) == [
                f"x-forwarded-for: {address}", f"x-forwarded-proto: {'https' if has_tls(proxy) else 'http'}",
                f"x-real-ip: {address}", "x-request-id: 7"], proxy.recipe.name
    check("GET")
    check("POST")
    site.reload()
    check("GET")
    line = re.compile(r"(?m)^(\S+):\d+ .* web/web-0.* 200 .*/headers")
    for proxy in site.proxies.values():
        wait_until(lambda: ((seen := sorted(line.findall(proxy.log.read_text("utf-8")))) == sorted(addresses * 3), seen),
                   "each request is logged with its client and its instance")
        assert proxy.log.read_text("utf-8").count("/headers") == len(addresses) * 3


def test_curl_does_not_repeat_a_post_if_the_instance_crashes_on_a_reused_connection(site):
    site.start(1)
    for proxy in site.proxies.values():
        url = f"{'https' if has_tls(proxy) else 'http'}://{proxies.HOST}:{proxy.port}"
        output = subprocess.check_output(["curl", "-sk", "--noproxy", "*", "-d", "order=1", "-w", "%{http_code} %{num_connects},",
                                          "-o", os.devnull, url, "-o", os.devnull, f"{url}/drop"], timeout=TIMEOUT_S)
        assert output == b"200 1,502 0,"
    assert site.received("POST /drop") == len(site.proxies)


@pytest.mark.slow
def test_a_reload_picks_up_a_renewed_certificate(site):
    site.start_proxies()
    renewed = write_certificate(site.cluster.directory).read_text("ascii")
    site.reload()
    served = {ssl.get_server_certificate((proxies.HOST, proxy.port)) for proxy in site.proxies.values() if has_tls(proxy)}
    assert served == {renewed}


# --- the process ---

def test_the_worker_is_not_root_and_only_its_user_can_reach_the_relay(site):
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    directory, user = public_directory(site), pwd.getpwnam("haproxy")
    site.variables["SERF_PROXY_DIRECTORY"] = str(directory)
    site.start_proxies()
    assert answers(site, 1) == site.everywhere({503: 1})
    for proxy in site.proxies.values():
        ids = subprocess.check_output(["ps", "-o", "ruid=,euid=,rgid=,egid=", "--ppid", str(proxy.pid)]).split()
        assert list(map(int, ids)) == [user.pw_uid, user.pw_uid, user.pw_gid, user.pw_gid]
    sockets = [(path.owner(), path.stat().st_mode & 0o777) for path in directory.iterdir()]
    assert sockets == [("haproxy", 0o600)] * len(site.proxies)
    assert "@serf-proxy" not in Path("/proc/net/unix").read_text("utf-8", "replace")


@pytest.mark.slow
def test_an_ordinary_user_can_run_the_template(site):
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    del site.recipes[1:]
    site.start(1)
    (proxy,), config, port = site.proxies.values(), public_directory(site) / "haproxy.cfg", next_port()
    config.write_text(proxy.config.read_text("utf-8").replace(str(proxy.port), str(port)), "utf-8")
    config.chmod(0o644)
    process = site.stack.enter_context(subprocess.Popen([shutil.which("haproxy"), "-W", "-f", config],
                                                        env={"USER": "nobody", "HOME": "/nonexistent"}, **AS_NOBODY))
    site.stack.callback(process.terminate)
    wait_until(lambda: listening(proxies.HOST, port), "the user's HAProxy listens")
    connection = site.connect(proxy)
    connection.port = port
    assert [request(connection, "POST")[0] for _ in range(2)] == [200, 200]


@pytest.mark.slow
def test_the_port_is_not_shared_with_another_haproxy(site):
    site.start_proxies()
    for proxy in site.proxies.values():
        with pytest.raises(OSError, match="in use"):
            socket.create_server(("", proxy.port), reuse_port=True)  # as HAProxy does by default


# --- long connections ---

def open_websocket(connection):
    connection.connect()
    connection.sock.sendall(b"GET /websocket HTTP/1.1\r\nHost: web\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                            b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
    assert connection.sock.recv(4096).startswith(b"HTTP/1.1 101")
    return connection.sock


def start_request(site, method, path, seconds):
    """Sends a request on a reused connection to each proxy. Returns a function that waits for the statuses."""
    def send(connection):
        connection.timeout = timeout_after(seconds)
        request(connection, "GET")
        return request(connection, method, path)[0]
    future = site.stack.enter_context(ThreadPoolExecutor(1)).submit(site.each, send)
    wait_until(lambda: site.received(f"{method} {path}") == len(site.proxies), "the requests have arrived")
    return future.result


@pytest.mark.slow
def test_responses_and_websockets_survive_five_quiet_minutes_with_an_outage_a_drain_and_a_reload(site):
    machine, = with_the_other_haproxy_recipes(site).start(1)
    websockets = site.each(open_websocket)
    responses = [start_request(site, method, path, 300) for method in ("GET", "POST") for path in ("/slow/300", "/pause/300")]
    with machine.dead():
        time.sleep(1)  # the duration of the fault
    site.reload()
    site.agents[0].cli("maint", "-enable")
    site.wait_servers([])
    site.agents[0].kill()
    assert [statuses() for statuses in responses] == [site.everywhere(200)] * 4
    for name, websocket in websockets.items():
        websocket.sendall(b"ping")
        assert websocket.recv(4) == b"ping", name


@pytest.mark.slow
def test_a_request_and_a_websocket_end_when_their_machine_has_died(site):
    """The WebSocket has unacknowledged data, so that keepalive probes alone would not end it."""
    dying, = with_the_other_haproxy_recipes(site).start(1)
    websockets, posts = site.each(open_websocket), site.each(lambda connection: connection.request("POST", "/hang") or connection)
    wait_until(lambda: site.received("POST /hang") == len(site.proxies), "the requests have arrived")
    site.add(WebMachine(site.cluster.directory))
    with dying.dead():
        for websocket in websockets.values():
            websocket.sendall(b"ping")
        for name in site.proxies:
            for each in (websockets[name], posts[name].sock):
                each.settimeout(timeout_after(30))
            with contextlib.suppress(ConnectionResetError):
                assert websockets[name].recv(4) == b"", name
            assert posts[name].getresponse().status == 502, name
        assert answers(site, 2) == site.everywhere({site.machines[1].host: 2})
    assert site.received("POST /hang") == len(site.proxies)


@pytest.mark.slow
def test_a_client_that_never_finishes_its_request_is_turned_away(site):
    """As the manual says, HAProxy 2.6 waits for an hour once it has begun to forward a body."""
    site.start(1)
    post = b"POST /unfinished HTTP/1.1\r\nHost: web\r\nContent-Length: 1000000\r\n\r\n"
    trickles = {site.stack.enter_context(socket.create_connection((proxies.HOST, proxy.port))): b""
                for proxy in site.proxies.values()}
    for proxy in site.proxies.values():
        is_recent = subprocess.run([proxy.executable, "-cc", "version_atleast(3.0)"], check=False).returncode == 0
        stalled_upload = [(post + bytes(100_000), b"")] if is_recent else []
        for start, trickle in [(b"GET / HTTP/1.1\r\nX-Slow: ", b"x"), (post, b"x"), (post, b""), *stalled_upload]:
            connection = site.connect(proxy)
            connection.send(start)
            trickles[connection.sock] = trickle

    def is_closed(client):
        try:
            client.setblocking(False)
            client.sendall(trickles[client])
            response = client.recv(4096)
            if response.startswith(b"HTTP/1.1 408"):
                trickles[client] = b""  # HAProxy 3.0 discards the rest of a body for as long as it arrives.
            return response == b""
        except (BlockingIOError, ssl.SSLWantReadError):
            return False
        except OSError:
            return True
    assert not any(map(is_closed, trickles))
    wait_until(lambda: (all(seen := [is_closed(client) for client in trickles]), seen), "all are closed", timeout_after(60))
    assert site.received("POST /unfinished") == 0


# --- customizing ---

@pytest.mark.slow
def test_the_manuals_settings_for_tls_reach_an_instance_whose_handshakes_are_slow(site):
    certificate, context = site.cluster.directory / "fullchain.pem", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, f"{certificate}.key")

    class Busy(socketserver.BaseRequestHandler):
        def handle(self):
            time.sleep(0.4)  # longer than the template's own connect timeout
            with contextlib.suppress(OSError), context.wrap_socket(self.request, server_side=True) as peer:
                while peer.recv(4096):
                    peer.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
    server = site.stack.enter_context(socketserver.ThreadingTCPServer((site.agent.host, PORT), Busy))
    threading.Thread(target=server.serve_forever).start()
    site.stack.callback(server.shutdown)
    site.agent.cli("tags", f"-set=svc:web={PORT}:passing")

    advice = re.search(r"To reach the instances over TLS:\n(?: +#.*\n)+", proxies.read("src/cli/proxy/haproxy.cfg.in"))[0]
    tls, no_sni, timeout, retries, closing, no_reuse, reuse = re.findall("`(.*?)`", advice)
    site.start_proxies()
    for proxy in site.proxies.values():
        text = proxies.without_comments(proxy.template.read_text("utf-8"))
        for old, new in [("timeout connect 250ms", timeout), ("retries 80", retries), (closing, ""), (no_reuse, reuse),
                         (" check ", f" check {tls.replace('FILE', str(certificate))} ")]:
            assert old in text
            text = text.replace(old, new)
        if subprocess.run([proxy.executable, "-cc", "version_atleast(3.3)"], check=False).returncode == 0:
            text = text.replace(" ca-file ", f" {no_sni} ca-file ")
        proxy.template.write_text(text, "utf-8")
        proxy.restart_renderer()
        wait_until(lambda: f"ca-file {certificate}" in proxy.config.read_text("utf-8") and proxy.is_loaded(),
                   "the new template is in effect")
    assert answers(site, 3) == site.everywhere({204: 3})
