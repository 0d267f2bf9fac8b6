"""The Helm chart, the sets of values that the tests render it with, and checks of the result."""

import json
import re

import pytest

from agents import OURS, environment, run
from manifests import DIRECTORY, TOOLS, must, parse, problems

CHART = DIRECTORY / "helm/serf"
KEYRING = "encryption.keyringSecret=serf-keyring"
DISABLED = "settings.encryption=disabled"
# These render a chart without the default Secret. The first can be combined with a keyring, and the second with any value
# of `settings`.
CHOICE = "--set=settings.encryption=required"
CHOICE_AS_VARIABLE = '--set-json=extraEnv=[{"name": "SERF_AGENT_ENCRYPTION", "value": "required"}]'
TEMPLATE = ("template", "my", CHART, CHOICE)
ROTATION = [f"--set={KEYRING}", "--set=encryption.rotation.enabled=true"]
GENERATE = "--set=encryption.autoGenerate=true,encryption.keyringSecret="  # which needs an API server
MONITORING = ("serviceMonitor", "prometheusRule", "dashboard")
FLAVORS = {
    "plain": [f"--set={DISABLED}"],
    "statefulset": ["--set=kind=StatefulSet", f"--set={DISABLED}"],
    "daemonset": ["--set=kind=DaemonSet", f"--set={KEYRING}"],
    "encrypted": [f"--set={KEYRING}"],
    "rotated": ROTATION,
    "rotated daemonset": ["--set=kind=DaemonSet", "--set=gossip.port=7947", *ROTATION],
    "api": ["--set=discovery=api", f"--set={DISABLED}"],
    "all": ["--set=kind=StatefulSet", *ROTATION, "--set=discovery=api", "--set=persistence.storageClass=fast",
            "--set=tags.dc=east", "--set=settings.user_event_size_limit=1000",
            "--set=nodeSelector.disk=ssd", "--set=imagePullSecrets[0].name=pull",
            "--set=podAnnotations.team=a", "--set=tolerations[0].operator=Exists",
            "--set=affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution=null",
            "--set-string=settings.retry_join=a\nb", *(f"--set=monitoring.{kind}.enabled=true"
                                                       for kind in MONITORING)],
}
DIGEST = f"sha256:{'0123456789abcdef' * 4}"
OLDER = "../older/bin/helm"
needs_older = pytest.mark.skipif(not (TOOLS / "bin" / OLDER).exists(),
                                 reason="the comparison of helm 3 and 4 needs micromamba, which installs both")
HELMS = ["helm", pytest.param(OLDER, marks=needs_older)]
SETTINGS = {
    "checks": {"disk": "test -w /tmp", "db": {"url": "tcp://127.0.0.1:5432", "interval": "2s", "failure_threshold": 3}},
    "services": {"web": {"port": 8080, "check": "http://127.0.0.1:8080/ready?a=1&b=2"}, "admin": "9000"},
    "expect_services": {"web": 2, "db": 1}, "expect_jobs": ["backup", "nightly report"],
    "expect_cron_jobs": {"backup": "25h", "nightly report": "8d"},
    "tags": {"Mixed.Case": "a=b", "shard": "7"},
    "mdns": {"disable_ipv6": True},
    "event_handlers": ["user:deploy=echo $$ $(HOME)\necho two", "member-join=true"],
    "retry_join": ["[fd00::1]:7946", "10.0.0.1"],
    "leave_timeout": "2500ms", "event_bandwidth": 1000000, "enable_compression": False, "MsgpackUseNewTimeFormat": True,
}


def rendered(tmp_path, values, *words, release="my"):
    """The objects of a release, which all are valid."""
    file = tmp_path / "values.json"
    file.write_text(json.dumps(values), "utf-8")
    objects = parse(must("helm", "template", release, CHART, f"--values={file}", CHOICE, *words))
    assert problems(objects) == []
    return objects


def effective(*words, **variables):
    """Returns the values that -check-config reports for SETTINGS."""
    done = run(OURS, "agent", "-check-config", "-advertise=10.0.0.9", "-node=pod", *words, env=environment(**variables))
    assert done.returncode == 0 and "Warning" not in done.stdout, done.stdout + done.stderr
    report = {key: json.JSONDecoder().raw_decode(rest)[0] for key, rest in re.findall(r"(?m)^([\w.]+) +(.*)", done.stdout)
              if key.partition(".")[0] in SETTINGS}
    assert len(report) > len(SETTINGS)
    return report


def check_same_as_a_file(variables, tmp_path):
    file = tmp_path / "serf.json"
    file.write_text(json.dumps(SETTINGS), "utf-8")
    variables = {**variables, "SERF_AGENT_ENCRYPTION": ""}
    assert effective(**{name: value for name, value in variables.items() if value}) == effective(f"-config-file={file}")
