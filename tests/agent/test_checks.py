"""Health checks (HTTP, TCP or a command) publish their result in a tag of the member."""

import http.server
import json
import socket
import threading

import pytest

from agents import OURS, next_host, next_port, wait_until


def wait_tags(agent, **wanted):
    def seen():
        tags = next(member["tags"] for member in json.loads(agent.cli("members", "-format=json"))["members"]
                    if member["name"] == agent.name)
        return tags == wanted, tags
    wait_until(seen, 20, f"tags {wanted}")


def checking(cluster, tmp_path, **checks):
    path = tmp_path / "checks.json"
    path.write_text(json.dumps({"checks": checks, "check_interval": "1s", "tags": {"role": "web"}}), "utf-8")
    return cluster.agent(OURS, "web", f"-config-file={path}", profile="local")


def test_a_command_that_fails_twice_changes_the_tag_and_a_reload_keeps_it(cluster, tmp_path):
    flag = tmp_path / "flag"
    flag.touch()
    agent = checking(cluster, tmp_path, health=f"test -e {flag}")
    wait_tags(agent, role="web", health="passing")
    flag.unlink()
    wait_tags(agent, role="web", health="failing")
    mark = agent.log_mark()
    agent.process.send_signal(1)
    agent.wait_log("Reloading", 10, mark)
    wait_tags(agent, role="web", health="failing")
    flag.touch()
    wait_tags(agent, role="web", health="passing")


def test_results_are_not_kept_in_the_tags_file_and_commands_get_no_secrets(cluster, tmp_path):
    """Otherwise the tag would be stuck after a restart without the check."""
    config, tags = tmp_path / "checks.json", tmp_path / "tags.json"
    config.write_text(json.dumps({"checks": {"health": 'test -n "$SERF_AGENT_ENCRYPT_KEY"'}, "tags_file": str(tags)}), "utf-8")
    tags.write_text('{"role": "web"}', "utf-8")
    agent = cluster.prepare(OURS, "web", f"-config-file={config}", profile="local")
    agent.variables["SERF_AGENT_ENCRYPT_KEY"] = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s="
    agent.start()
    wait_tags(agent, role="web", health="failing")
    agent.cli("tags", "-set=zone=east")
    wait_tags(agent, role="web", health="failing", zone="east")
    assert json.loads(tags.read_text("utf-8")) == {"role": "web", "zone": "east"}


def test_a_result_is_published_even_if_the_tags_file_cannot_be_written(cluster, tmp_path):
    """A full disk is a common reason for a service to fail."""
    config, flag, disk = tmp_path / "checks.json", tmp_path / "flag", tmp_path / "disk"
    disk.mkdir()
    flag.touch()
    config.write_text(json.dumps({"checks": {"health": f"test -e {flag}"}, "check_interval": "1s",
                                  "tags_file": str(disk / "tags.json")}), "utf-8")
    agent = cluster.agent(OURS, "web", f"-config-file={config}", profile="local")
    wait_tags(agent, health="passing")
    disk.rename(tmp_path / "gone")
    flag.unlink()
    wait_tags(agent, health="failing")


def test_a_result_that_does_not_fit_into_the_tags_is_logged(cluster, tmp_path):
    config = tmp_path / "checks.json"
    config.write_text(json.dumps({"checks": {"health": "true"}, "tags": {"note": "x" * 500}}), "utf-8")
    agent = cluster.agent(OURS, "web", f"-config-file={config}", profile="local")
    agent.wait_log("agent: The results of checks are not told: encoded length of tags exceeds limit of 512 bytes", 10)


@pytest.mark.parametrize("status, health", [(200, "passing"), (302, "passing"), (503, "failing")])
def test_an_http_check_follows_the_status_code(cluster, tmp_path, status, health):
    class Service(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(status if self.path == "/ready?x=1" else 404)
            self.end_headers()

        def log_message(self, *_):
            pass

    service = http.server.ThreadingHTTPServer((next_host(), 0), Service)
    threading.Thread(target=service.serve_forever, daemon=True).start()
    agent = checking(cluster, tmp_path, health="http://%s:%s/ready?x=1" % service.server_address)
    wait_tags(agent, role="web", health=health)
    service.shutdown()
    service.server_close()


def test_a_tcp_check_passes_on_connect_and_fails_on_timeout(cluster, tmp_path):
    with socket.create_server((next_host(), 0)) as service:
        place = "%s:%s" % service.getsockname()
        agent = checking(cluster, tmp_path, db=f"tcp://{place}", web=f"http://{place}", none=f"tcp://{next_host()}:1",
                         slow="sleep 60")
        wait_tags(agent, role="web", db="passing", web="failing", none="failing", slow="failing")


@pytest.mark.parametrize("check, reason", [
    ("tcp://nobody.invalid", ""), ("tcp://127.0.0.1", "write tcp://127.0.0.1:PORT"), ("", "write tcp://HOST:PORT, "),
    ("https://[::1]/ready", "a command such as 'curl -fs https://[::1]/ready'")])
def test_an_invalid_check_is_rejected_by_name(cluster, tmp_path, check, reason):
    path = tmp_path / "checks.json"
    path.write_text(json.dumps({"checks": {"health": check}}), "utf-8")
    agent = cluster.prepare(OURS, "web", f"-config-file={path}", f"-http-addr={next_host()}:{next_port()}")
    agent.spawn()
    agent.wait_exit()
    assert 'Invalid check of "health": ' in agent.log() and reason in agent.log() and str(path) in agent.log()
