"""FastAPI and Fastify on three replicas, with the clients installed from their packages, outside the source tree."""

import subprocess
import sys

import pytest

import servers
from agents import OURS, REPOSITORY, environment
from deployment import UVICORN, replaced
from node_packages import require_node, require_node_packages
from task_ledger import replica_of

pytestmark = [pytest.mark.unsanitized, pytest.mark.slow]

MESSAGES = 5000  # more than the test can consume, so that every stop meets one in progress


def install(deployment, pattern, *command):
    require_node()
    packages = deployment.directory / "packages"
    subprocess.run([REPOSITORY / "tools/build-clients", packages], check=True)
    subprocess.run([*command, *packages.glob(pattern)], cwd=deployment.directory, env=environment(), check=True)
    deployment.variables["PYTHONPATH"] = str(deployment.directory / "site")


def fastapi(deployment):
    install(deployment, "*.whl", sys.executable, "-m", "pip", "install", "--no-index", "--no-cache-dir", "--target=site")
    deployment.write("asgi.py", replaced(servers.example("fastapi_app.py"), "from shop", "from queue_shop"))
    return [word for word in UVICORN if not word.startswith("--workers")]


def fastify(deployment):
    deployment.write("package.json", "{}")
    install(deployment, "*.tgz", "npm", "install", "--offline", "--no-audit", "--no-update-notifier", "--cache=cache")
    for name in "fastify", "lru-cache":
        (deployment.directory / "node_modules" / name).symlink_to(require_node_packages() / name)
    deployment.write("app.mjs", replaced(servers.example("fastify_app.mjs"), "./shop.mjs", "./queue_shop.mjs"))
    deployment.variables["HOST"] = "127.0.0.1"
    return "node", "app.mjs"


@pytest.mark.parametrize("server", [fastapi, fastify])
def test_a_consumer_loses_no_message_through_restarts_a_rolling_update_and_a_killed_agent(cluster, deployment, server):
    def runner(other_than=()):
        return deployment.replicas[replica_of(ledger.wait_runner(other_than, tasks=2))]

    def assert_caches_follow(text):
        replicas = list(deployment.replicas.values())
        replicas[0].wait_listening()
        replicas[0].request("PUT", "/pages/home", text)
        for replica in replicas:
            replica.wait_cached(text, 1)

    command, ledger, queue = server(deployment), deployment.ledger, deployment.directory / "queue"
    messages = [f"{number:04}" for number in range(MESSAGES)]
    queue.mkdir()
    for message in messages:
        (queue / message).touch()
    deployment.start(command, count=3)
    assert_caches_follow("first")

    for _ in range(3):
        old = runner()
        old.stop()
        deployment.start_beside(old.agent, command).wait_listening()
    assert_caches_follow("after the restarts")

    for name in list(deployment.replicas):
        runner()
        agent = cluster.agent(OURS, f"new-{name}", join=cluster.running()[:1])
        deployment.start_beside(agent, command).wait_listening()
        old = deployment.replicas.pop(name)
        old.agent.cli("maint", "-enable")
        old.stop()
        old.agent.leave()
    assert_caches_follow("after the update")

    old = runner()
    old.agent.kill()
    runner(other_than=[old.agent.name])
    cluster.agent(OURS, old.agent.name, host=old.agent.host, join=cluster.running()[:1])
    assert_caches_follow("after the crash")

    for replica in deployment.replicas.values():
        replica.stop()
    ledger.assert_no_overlap()
    consumed = [line.split()[1] for line in (deployment.directory / "consumed").read_text("utf-8").splitlines()]
    assert consumed + sorted(message.name for message in queue.iterdir()) == messages
