"""An application in rpc_users, on the agent's Unix socket. test_access.py has its rights for each request."""

import json
import os
import struct
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, run
from http_api import Api, Watcher
from namespace import NEEDS_ROOT, can_switch_user
from rpc import RpcClient, RpcError
from users import AGENT_USER, OTHER_USER, THIRD_USER, acting_as, as_user, socket_of_agent_user, sockets_of

pytestmark = pytest.mark.skipif(not can_switch_user(), reason=NEEDS_ROOT)

ADMITTED = [f"application:{OTHER_USER}"]
ACL = "system.posix_acl_access"


def start(cluster, path=None, **settings):
    agent = cluster.prepare(OURS, "a", profile="local", config={"rpc_users": ADMITTED, **settings})
    agent.socket_path, agent.launcher = path or socket_of_agent_user(cluster), as_user(AGENT_USER)
    agent.start().launcher = []
    return agent


def api_of(agent, user=OTHER_USER):
    api = Api(agent, path=agent.socket_path)
    with acting_as(user):
        api.connection.connect()
    agent.cluster.cleanup.callback(api.connection.close)
    return api


def can_open(path, user):
    with acting_as(user):
        return os.access(path, os.R_OK, effective_ids=True)


@pytest.mark.parametrize("options", [[], ["-alive=1"], ["-if-owner"], ["-service=web"]])
def test_an_application_runs_a_job_with_the_command(cluster, options):
    agent = start(cluster, services={"web": {}})
    job = agent.background("run", *options, "nightly", "--", "echo", "working", launcher=as_user(OTHER_USER),
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert "working" in next(line for line in job.stdout if "working" in line or "denied" in line)


def test_only_the_application_passes_the_directory_and_only_until_it_is_removed(cluster):
    agent = start(cluster)
    directory = agent.socket_path.parent
    directory.chmod(0o750)  # as systemd does before each reload
    assert [can_open(agent.socket_path, user) for user in (OTHER_USER, THIRD_USER)] == [True, False]
    assert not can_open(directory, OTHER_USER)
    job = Watcher(api_of(agent).start("POST", "/v1/job/nightly"), "POST", "/v1/job/nightly")
    job.next("start")
    agent.reload(rpc_users=[])
    with pytest.raises(AssertionError, match="the stream has ended"):
        job.next("never")
    assert [path.stat().st_mode & 0o777 for path in (directory, agent.socket_path)] == [0o750, 0o600]
    assert ACL not in os.listxattr(directory)


def test_an_acl_of_the_administrator_stays(cluster):
    entries = [(0x01, 7, -1), (0x02, 5, THIRD_USER), (0x04, 5, -1), (0x10, 5, -1), (0x20, 0, -1)]
    acl, path = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries), socket_of_agent_user(cluster)
    os.setxattr(path.parent, ACL, acl)
    agent = start(cluster, path)
    assert can_open(path.parent, THIRD_USER) and api_of(agent).ok("GET", "/v1/members")
    agent.reload(rpc_users=[])
    assert os.getxattr(path.parent, ACL) == acl


def test_a_removed_application_gains_nothing_from_a_socket_that_it_can_still_reach(cluster):
    """That is the position of a connection that is still in the backlog during the reload."""
    agent = start(cluster)
    agent.reload(rpc_users=[])
    agent.socket_path.parent.chmod(0o755)
    agent.socket_path.chmod(0o606)
    assert api_of(agent).call("GET", "/v1/members").error == (403, "permission-denied")


def test_without_applications_the_sockets_permissions_alone_decide(cluster):
    agent = start(cluster, socket_of_agent_user(cluster, 0o755), rpc_users=[])
    agent.socket_path.chmod(0o666)
    agent.reload()
    assert run(OURS, "maint", f"-rpc-addr={agent.rpc_address}", "-enable", launcher=as_user(OTHER_USER)).returncode == 0


def test_with_a_token_the_socket_stays_closed(cluster):
    assert not can_open(start(cluster, rpc_auth="sesame").socket_path, OTHER_USER)


def test_an_application_neither_sees_nor_answers_the_query_of_a_deploy(cluster):
    agent = start(cluster)
    own, roots = (Watcher(api_of(agent, user).start("GET", "/v1/watch")) for user in (OTHER_USER, 0))
    own.next("members"), roots.next("members")
    agent.background("query", f"-timeout={TIMEOUT_S}s", "deploy-web", stdout=subprocess.DEVNULL)
    deploy = roots.next("query")
    agent.background("query", f"-timeout={TIMEOUT_S}s", "load", stdout=subprocess.DEVNULL)
    load = own.next("query", "reset")
    assert (deploy["name"], load["name"]) == ("deploy-web", "load")
    assert [api_of(agent).call("POST", f"/v1/response/{query['id']}", "ok").status for query in (deploy, load)] == [410, 204]
    assert api_of(agent, 0).call("POST", f"/v1/response/{deploy['id']}", "ok").status == 204


def test_an_application_does_not_get_that_query_over_rpc_and_does_not_count_as_its_handler(cluster):
    agent = cluster.agent(OURS, "a", profile="local", config={"rpc_users": ADMITTED, "services": {"web": {}}})
    with sockets_of(OTHER_USER):
        client = cluster.cleanup.enter_context(RpcClient(agent)).stream("query")
        watcher = Api(agent).watch("?event=deploy-web")
    watcher.next("members")
    done = agent.run("deploy", "-min-healthy=0", "web", "v2")
    assert done.returncode == 1 and "add an event handler for query:deploy-web" in done.stdout + done.stderr
    for name in ("deploy-web", "load"):
        agent.cli("query", "-timeout=100ms", name)
    assert client.next_record()["Name"] == b"load"


@pytest.mark.parametrize("hold", [False, True])
def test_an_applications_tags_are_text_and_leave_space_for_maintenance(cluster, hold):
    agent = cluster.agent(OURS, "a", profile="local", config={"rpc_users": ADMITTED})
    with sockets_of(OTHER_USER):
        client = cluster.cleanup.enter_context(RpcClient(agent))
    for tags in {"x": b"\xff" * 300}, {b"\xff": "x"}, {"role": b"\xff\x81\xa7svc:web\xac9000:passing"}:
        with pytest.raises(RpcError, match="not UTF-8"):
            client.call("tags", {"Tags": tags, "Hold": hold})
    with pytest.raises(RpcError, match="exceeds limit"):
        client.call("tags", {"Tags": {"x": "a" * 500}, "Hold": hold})
    client.call("tags", {"Tags": {"x": "\u00e9" * 200}, "Hold": hold})
    agent.cli("maint", "-enable")


def test_an_administrator_may_fill_the_tags_and_an_application_then_keeps_its_jobs(cluster):
    agent = start(cluster)
    assert api_of(agent).call("PATCH", "/v1/tags", json.dumps({"x": "a" * 500})).error[1] == "tags-refused"
    api_of(agent, 0).ok("PATCH", "/v1/tags", json.dumps({"x": "a" * 500, "y": ""}))
    api_of(agent).ok("PATCH", "/v1/tags", json.dumps({"y": None}))
    job = agent.background("run", "-delay=100ms", "nightly", "--", "echo", "working", launcher=as_user(OTHER_USER),
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert "working" in next(line for line in job.stdout if "working" in line or "exceeds" in line)
