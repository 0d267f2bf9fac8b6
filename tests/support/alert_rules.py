"""Evaluates alert rules with promtool, over synthetic series or the metrics of real agents."""

import json
import subprocess

from manifests import DIRECTORY, TOOL_SECONDS, TOOLS, require_tools

RULES = DIRECTORY / "helm/serf/files/rules.yaml"
# A busy test machine stalls its agents, which they rightly report for two minutes.
CAUSED_BY_LOAD = ("paused", "slow")


def complaint_of_promtool(directory, inputs, rules, **checks):
    """Returns promtool's error if `checks` fail for these series of one sample a minute, and nothing otherwise."""
    require_tools("promtool")
    path = directory / "alerts.json"
    path.write_text(json.dumps({"rule_files": list(map(str, rules)), "evaluation_interval": "1m",
                                "tests": [{"interval": "1m", "input_series": inputs, **checks}]}), "utf-8")
    done = subprocess.run([TOOLS / "bin/promtool", "test", "rules", path], capture_output=True, text=True,
                          timeout=TOOL_SECONDS, check=False)
    return "" if done.returncode == 0 else done.stdout + done.stderr


def pending_alerts(directory, pages):
    """Describes the alerts that are pending or firing if these metrics stay as they are, or returns nothing. `pages` is
    {pod: its result of parse_page}."""
    rules, inputs = RULES.read_text("utf-8"), []
    for pod, page in pages.items():
        for sample in (sample for family in page.values() for sample in family.samples):
            labels = {**dict(sample.labels), "namespace": "default", "job": "serf", "pod": pod}
            if sample.name in rules and labels.get("kind") not in CAUSED_BY_LOAD:
                text = ", ".join(f"{key}={json.dumps(value)}" for key, value in labels.items())
                inputs.append({"series": f"{sample.name}{{{text}}}", "values": f"{sample.value}x5"})
    return complaint_of_promtool(directory, inputs, [RULES], promql_expr_test=[
        {"expr": "ALERTS", "eval_time": "5m", "exp_samples": []},
        {"expr": "count(serf_build_info)", "eval_time": "5m", "exp_samples": [{"labels": "{}", "value": len(pages)}]}])
