"""`serf rotate-key`, as the CronJob runs it: beside a short-lived member, with an API server that
lets it get and patch one Secret. The members are pods that copy their keyring from that Secret."""

import base64
import json
import subprocess

import pytest

from agents import OURS, TIMEOUT_S, environment, run, wait_until
from api_server import ApiServer
from moved_clock import MovedClock

pytestmark = pytest.mark.unsanitized  # it would take ten minutes

NAMESPACE, SECRET = "prod", "serf-keyring"
VARIABLE = "SERF_AGENT_ENCRYPT_KEY"
SETTLE, WAIT = "1s", "2s"
FOR_NOW = "-wait=600s"  # it is killed before
MAY = [("get", "secrets", NAMESPACE, SECRET), ("patch", "secrets", NAMESPACE, SECRET)]


@pytest.fixture
def server(private_network, tmp_path):
    started = ApiServer()
    (tmp_path / "account").mkdir()
    started.write_account(tmp_path / "account", namespace=NAMESPACE)
    started.allow = MAY
    yield started
    started.stop()


class Pods:
    """Members, and the command with the member that it runs beside."""

    def __init__(self, cluster, server):
        self.cluster, self.server, self.members, self.output = cluster, server, [], ""
        self.keys = [self.keygen(), self.keygen()]
        self.put(self.keys)
        for number in range(1, 4):
            self.pod(f"pod-{number}")
        self.wait_one_cluster()
        self.job = self.start("job", tags="key-rotation")

    @staticmethod
    def keygen():
        return run(OURS, "keygen").stdout.strip()

    def put(self, keys):
        self.server.set_secret(NAMESPACE, SECRET, {"keyring.json": json.dumps(keys).encode()})

    def put_back(self, annotated):
        """Restores the old keys, as an operator might by replacing the Secret or only its data."""
        if not annotated:
            self.put(self.keys)
            return
        data = {"keyring.json": base64.b64encode(json.dumps(self.keys).encode()).decode()}
        code = self.server.answer("PATCH", f"/api/v1/namespaces/{NAMESPACE}/secrets/{SECRET}", {},
                                  {"Authorization": f"Bearer {self.server.token}",
                                   "Content-Type": "application/merge-patch+json"},
                                  json.dumps({"data": data}).encode())
        assert code["data"] == data

    def secret(self):
        return json.loads(self.server.secret(NAMESPACE, SECRET)["keyring.json"])

    def start(self, name, tags=""):
        """Starts a pod whose volumes are directories: a copy of the current Secret, and an empty one."""
        directory = self.cluster.directory / name
        (directory / "keyring").mkdir(parents=True)
        mounted = directory / "mounted.json"
        mounted.write_bytes(self.server.secret(NAMESPACE, SECRET)["keyring.json"])
        mounted.chmod(0o440)
        agent = self.cluster.prepare(OURS, name, config={"leave_on_terminate": True})
        agent.variables = {"SERF_AGENT_KEYRING_SOURCE": str(mounted),
                           "SERF_AGENT_KEYRING_FILE": str(directory / "keyring/keyring.json"),
                           "SERF_AGENT_RETRY_JOIN": "\n".join(pod.address for pod in self.members),
                           "SERF_AGENT_TAG_PURPOSE": tags}
        return agent.start()

    def pod(self, name):
        agent = self.start(name)
        self.members.append(agent)
        return agent

    def alive(self):
        return [agent for agent in self.cluster.agents if agent.running]

    def wait_one_cluster(self):
        """Waits until every running agent lists exactly the running agents as alive."""
        names = {agent.name for agent in self.alive()}

        def agreed():
            seen = {agent.name: {name for name, status in agent.statuses().items()
                                 if status == "alive"} for agent in self.alive()}
            return all(view == names for view in seen.values()), seen
        wait_until(agreed, f"{sorted(names)} are one cluster")

    def command(self, *words, **variables):
        return subprocess.Popen(
            [OURS.path, "rotate-key", f"-secret={SECRET}", f"-settle={SETTLE}", f"-wait={WAIT}",
             f"-account={self.cluster.directory / 'account'}",
             f"-rpc-addr={self.job.rpc_address}", *words],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env=environment(**self.server.variables, **variables))

    def rotate(self):
        """Runs the rotation to completion. Returns its exit status and output."""
        process = self.command()
        output = process.communicate(timeout=3 * TIMEOUT_S)[0]
        self.output += output
        return process.returncode, output

    def kill_on_output(self, words, *options):
        process = self.command(*options)
        for line in process.stdout:
            self.output += line
            if words in line:
                break
        else:
            raise AssertionError(f"never said {words!r}:\n{self.output}")
        process.kill()
        process.communicate()

    def listed(self, agent):
        """{key: members that have it}, as all members together say."""
        done = agent.run("keys", "-list")
        if done.returncode != 0:
            return None
        rows = [line.split() for line in done.stdout.splitlines() if line.endswith("]")]
        return {row[0]: row[-1] for row in rows}

    def assert_rotated(self):
        """Asserts that the Secret has one new key, that all members have only that key, and that an agent with an old
        key cannot join."""
        (key,) = self.secret()
        assert key not in self.keys
        count = len(self.alive())
        wait_until(lambda: (seen := self.listed(self.members[0])) == {key: f"[{count}/{count}]"} or
                   (False, seen), "all members have the new key alone")
        found = self.server.answer("GET", f"/api/v1/namespaces/{NAMESPACE}/secrets/{SECRET}", {},
                                   {"Authorization": f"Bearer {self.server.token}"}, b"")
        assert not found["metadata"].get("annotations")
        for old in self.keys:
            self.assert_refused(old)
        for known in [key, *self.keys]:
            assert known not in self.output

    def assert_refused(self, key):
        foreign = self.cluster.agent(OURS, "outsider", f"-encrypt={key}")
        done = foreign.run("join", self.members[0].address)
        assert done.returncode != 0, done.stdout
        assert set(foreign.statuses()) == {"outsider"}
        foreign.kill()


class Sidecars(Pods):
    """Pods that get their keys in a variable."""

    def put(self, keys):
        self.server.set_secret(NAMESPACE, SECRET, {VARIABLE: ",".join(keys).encode(), "SERF_RPC_AUTH": b"token"})

    def secret(self):
        return self.server.secret(NAMESPACE, SECRET)[VARIABLE].decode().split(",")

    def start(self, name, tags=""):
        agent = self.cluster.prepare(OURS, name, config={"leave_on_terminate": True})
        agent.variables = {VARIABLE: ",".join(self.secret()), "SERF_AGENT_TAG_PURPOSE": tags,
                           "SERF_AGENT_RETRY_JOIN": "\n".join(pod.address for pod in self.members)}
        return agent.start()


@pytest.fixture
def pods(cluster, server):
    return Pods(cluster, server)


def test_all_members_and_the_secret_get_a_new_key(pods):
    pods.wait_one_cluster()
    status, output = pods.rotate()
    assert status == 0, output
    pods.assert_rotated()
    assert pods.job.terminate() == 0
    pods.cluster.wait_status("job", "left", agents=pods.members)


def test_a_key_in_a_variable_is_rotated_and_a_pod_can_start_at_every_step(cluster, server):
    pods = Sidecars(cluster, server)
    steps = [("is last in the Secret", "-settle=600s"), ("members use it", FOR_NOW), ("is first", FOR_NOW)]
    for number, step in enumerate(steps):
        pods.kill_on_output(*step)
        assert len(pods.secret()) == 3
        pods.pod(f"late-{number}")
        pods.wait_one_cluster()
    status, output = pods.rotate()
    assert status == 0, output
    pods.assert_rotated()
    assert server.secret(NAMESPACE, SECRET) == {VARIABLE: pods.secret()[0].encode(), "SERF_RPC_AUTH": b"token"}


def test_a_rotation_killed_after_any_step_resumes_there(pods):
    pods.kill_on_output("is last in the Secret", "-settle=600s")
    assert pods.secret()[:2] == pods.keys and len(pods.secret()) == 3
    new = pods.secret()[2]
    pods.pod("pod-4")
    pods.kill_on_output("have installed it", "-settle=600s")
    pods.kill_on_output("members use it", FOR_NOW)
    pods.pod("pod-5")
    pods.wait_one_cluster()
    pods.kill_on_output("is first", FOR_NOW)
    assert pods.secret() == [new, *pods.keys]
    pods.server.allow = MAY[:1]
    status, output = pods.rotate()
    pods.server.allow = MAY
    assert status == 1 and "have removed the old keys" in output
    assert "changing the Secret: 403 Forbidden" in output and "continues from here" in output
    pods.pod("pod-6")
    pods.wait_one_cluster()
    pods.kill_on_output("have removed the old keys")
    while len(pods.secret()) > 1:
        status, output = pods.rotate()
        assert status == 0, output
    assert pods.secret() == [new]
    pods.wait_one_cluster()
    pods.assert_rotated()


def test_a_clock_that_is_set_back_delays_no_rotation(pods, tmp_path):
    clock = MovedClock(tmp_path)
    clock.set(24 * 3600)
    process = pods.command("-settle=3s", **clock.variables)
    assert any("Waiting " in line for line in process.stdout)
    clock.set(0)
    try:
        output = process.communicate(timeout=3 * TIMEOUT_S)[0]
    finally:
        process.kill()
    assert process.returncode == 0, output
    pods.assert_rotated()


def test_a_concurrently_modified_secret_is_read_again(pods):
    pods.wait_one_cluster()
    owner, changed = pods.server, []
    answer = owner.answer

    def late(method, path, query, headers, sent):
        if method == "PATCH" and not changed:
            changed.append(True)
            pods.put(pods.keys[:1])
        return answer(method, path, query, headers, sent)
    owner.answer = late
    status, output = pods.rotate()
    owner.answer = answer
    assert status == 0 and "409" in output, output
    pods.assert_rotated()


@pytest.mark.parametrize("place, options", [("last", ["-settle=4s"]), ("first", ["-wait=4s"])])
@pytest.mark.parametrize("annotated", [False, True])
def test_members_keep_the_old_keys_when_the_secret_is_written_back(pods, place, options, annotated):
    pods.wait_one_cluster()
    process, output = pods.command(*options), ""
    for line in process.stdout:
        output += line
        if f"is {place} in the Secret" in line:
            pods.put_back(annotated)
    assert process.wait(TIMEOUT_S) == 1, output
    assert ("not in its list" if annotated else "is missing in the Secret") in output
    assert "continues from here" not in output
    assert "have removed the old keys" not in output
    wait_until(lambda: set(pods.keys) <= set(pods.listed(pods.members[0]) or ()), "the old keys are still there")


def test_a_secret_that_is_written_back_before_the_last_change_is_an_error(pods):
    pods.wait_one_cluster()
    answer = pods.server.answer

    def late(method, path, query, headers, sent):
        if method == "PATCH" and b"null" in sent:
            pods.put(pods.keys)
        return answer(method, path, query, headers, sent)
    pods.server.answer = late
    status, output = pods.rotate()
    assert status == 1 and "is missing in the Secret" in output, output
    assert "continues from here" not in output


def test_without_a_cluster_the_secret_stays_as_it_is(cluster, server):
    """The agent runs, but has not joined any member that has these keys."""
    server.set_secret(NAMESPACE, SECRET, {"keyring.json": json.dumps([Pods.keygen()]).encode()})
    pods = Pods.__new__(Pods)
    pods.cluster, pods.server, pods.members, pods.output = cluster, server, [], ""
    pods.job = pods.start("job")
    before = pods.secret()
    pods.kill_on_output("no other member is alive")
    assert pods.secret() == before


@pytest.mark.parametrize("words, reason", [
    (["-secret=other"], "403 Forbidden"),
    (["-key=other.json"], "the Secret has no key other.json"),
    (["-account=/nonexistent"], "/nonexistent"),
])
def test_a_permanent_error_fails_immediately(cluster, server, words, reason):
    server.set_secret(NAMESPACE, SECRET, {"keyring.json": json.dumps([Pods.keygen()]).encode()})
    pods = Pods.__new__(Pods)
    pods.cluster, pods.server, pods.members, pods.output = cluster, server, [], ""
    pods.job = pods.start("job")
    process = pods.command(*words)
    output = process.communicate(timeout=TIMEOUT_S)[0]
    assert process.returncode == 1 and reason in output, output


def test_retry_after_delays_the_next_request_for_the_secret(pods):
    """The header asks for more than the 5 s that the command pauses after any failure."""
    def overloaded_once(handler):
        pods.server.fault = None
        handler.start(429, "application/json", {"Retry-After": "8", "Content-Length": "0"})
        return True
    pods.server.fault = overloaded_once
    status, output = pods.rotate()
    assert status == 0 and "429 Too Many Requests" in output, output
    rejected, following = pods.server.requests[:2]
    assert following.time - rejected.time >= 8
