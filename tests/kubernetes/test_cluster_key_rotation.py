"""The CronJob's pod replaces the key of encrypted pods, some of which are down meanwhile."""

import json
from pathlib import Path

from agents import OURS, run, wait_until
from testcluster.flavors import COPY_MOUNT, ENCRYPTED, KEYRING, KEYRING_SECRET, SECRET_MOUNT, on_volumes
from testcluster.job import RotationJob


def keyring_of(pod, mount):
    return json.loads(Path(on_volumes(mount + KEYRING, pod.volume)).read_text("utf-8"))


def key_counts(pod):
    """{key: members that have it}, as all members together say."""
    done = pod.run("keys", "-list")
    rows = [line.split() for line in done.stdout.splitlines() if line.endswith("]")]
    return {row[0]: row[-1] for row in rows} if done.returncode == 0 else None


def tell(pods, name):
    """Sends an event and waits until every member has received it."""
    pods[0].cli("event", name)
    for pod in pods:
        pod.wait_log(rf"agent: Received event: user-event: {name}$")


def test_pods_that_are_down_meanwhile_come_back_with_the_new_key(clusters):
    """One returns while the old keys are still installed, and another after they are removed. The rest receive every
    event and mark no other member failed."""
    cluster = clusters.make(ENCRYPTED)
    old = [run(OURS, "keygen").stdout.strip() for _ in range(2)]
    cluster.set_keys(old)
    first_down, second_down, *stay = cluster.create(5)
    cluster.wait_one_cluster()
    cluster.vanish([first_down, second_down])
    job = RotationJob(cluster, settle="2s", wait="15s")
    tell(stay, "begun")
    job.wait_for_output("is last in the Secret")
    assert cluster.keys()[:2] == old or "is first in the Secret" in job.said()
    tell(stay, "installed")
    job.wait_for_output("is first in the Secret")
    back = cluster.create()[0]
    new = keyring_of(back, SECRET_MOUNT)[0]
    assert new not in old
    tell(stay, "used")
    assert job.finish() == 0, job.said()
    tell(stay, "removed")
    assert cluster.keys() == [new] and not cluster.api.annotations(KEYRING_SECRET)
    late = cluster.create()[0]
    assert keyring_of(late, SECRET_MOUNT) == [new]
    cluster.wait_one_cluster()
    wait_until(lambda: (seen := key_counts(late)) == {new: "[5/5]"} or (False, seen),
               "all members have the new key alone")
    assert all(keyring_of(pod, COPY_MOUNT) == [new] for pod in cluster.pods)
    for pod in stay:
        pod.wait_log(rf"serf: EventMemberLeave: {job.member.name} ")
    down = (first_down.name, second_down.name)
    assert not [line for line in cluster.failures_logged(forgiving=False)
                if not any(f"EventMemberFailed: {name} " in line for name in down)]
    assert not [key for key in (new, *old) if key in job.said()]
