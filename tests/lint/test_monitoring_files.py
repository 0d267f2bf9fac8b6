"""The alert rules and the dashboard agree with each other and with the manual. These tests read complete lists, so they
are here and not among those that the next release must pass."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCE = ROOT / "kubernetes/helm/serf/files"
RULES = {text.partition("\n")[0]: text for text in (SOURCE / "rules.yaml").read_text("utf-8").split("- alert: ")[1:]}
KINDS = set(re.findall(r'\.name = "([a-z-]+)"', (ROOT / "src/model/finding_kinds.c").read_text("utf-8")))
NEVER_ALERTED = {"maintenance", "versions-mixed"}
# The kinds of findings that each alert reports through another metric than serf_findings.
REPORTED_INDIRECTLY = {
    "SerfClusterSplit": {"cut-off"}, "SerfMembersFailed": {"failed", "failed-together"}, "SerfQueueDeep": {"queue-long"},
    "SerfStrangers": {"label-differs"}, "SerfPlaintextAccepted": {"plaintext-accepted"}, "SerfFileUnsaved": {"file-unsaved"},
    "SerfServiceDown": {"service-down"}, "SerfJobFailing": {"job-failing"}, "SerfCronJobFailed": {"cron-failed"},
    "SerfViewsDiffer": set(), "SerfMemberSlow": set(), "SerfAgentsDown": set(), "SerfCheckFlapping": set(),
    "SerfInstanceOutdated": set(),
}


def kinds_in(rule, operator):
    return {kind for kinds in re.findall(rf'kind{operator}"([^"]+)"', rule) for kind in kinds.split("|")}


def test_the_copies_are_up_to_date():
    subprocess.run([ROOT / "tools/write-monitoring", "--check"], check=True)


def test_a_finding_fires_either_its_own_alert_or_the_general_one():
    with_own_alert = set()
    for name in RULES.keys() - {"SerfFinding"}:
        direct = kinds_in(RULES[name], "=~?")
        assert direct or name in REPORTED_INDIRECTLY, f"add {name} to REPORTED_INDIRECTLY"
        with_own_alert |= direct | REPORTED_INDIRECTLY.get(name, set())
    assert with_own_alert <= KINDS
    assert kinds_in(RULES["SerfFinding"], "!~") == with_own_alert | NEVER_ALERTED


def test_every_alert_is_documented_with_its_severity():
    rows = re.findall(r"(?m)^\| `(critical|warning)` \|(.*)", (ROOT / "docs/monitoring.md").read_text("utf-8"))
    documented = {name: severity for severity, row in rows for name in re.findall(r"`(Serf\w+)`", row)}
    assert len(RULES) > 10 and documented == {name: re.search(r"severity: (\w+)", text)[1] for name, text in RULES.items()}


def test_every_metric_that_they_use_is_documented():
    used = {name for file in SOURCE.iterdir() for name in re.findall(r"\bserf_\w+", file.read_text("utf-8"))}
    documented = set(re.findall(r"(?m)^\| `(serf_\w+)", (ROOT / "docs/metrics.md").read_text("utf-8")))
    assert not {name for name in used if not {name, re.sub("_(sum|count|bucket)$", "", name)} & documented}
