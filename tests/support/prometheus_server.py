"""A real Prometheus with the shipped alert rules, which finds the agents through the template in examples/render.

So that a test takes a minute instead of a quarter of an hour, alerts that wait for minutes wait for HOLD_SECONDS here,
and windows of two minutes last WINDOW_SECONDS. tests/manifests/test_alerts.py checks the real durations."""

import json
import re
import subprocess
import time
import urllib.parse
import urllib.request

from agents import OURS, REPOSITORY, environment, next_port, timeout_after, wait_until

HOLD_SECONDS = 15
WINDOW_SECONDS = 8  # four scrapes, as with the manifests
# The longest time for which an alert is pending, and the time that Prometheus needs to notice a new target.
SETTLE_SECONDS = 30 + 10


class PrometheusServer:
    def __init__(self, directory, agent, targets="serf.json"):
        """`serf render` runs on the machine of `agent`, with the example template for the file `targets`."""
        self.directory, self.address = directory, f"127.0.0.1:{next_port()}"
        rules = (REPOSITORY / "packaging/serf.rules.yml").read_text("utf-8")
        rules = re.sub(r"(\[|offset )2m", rf"\g<1>{WINDOW_SECONDS}s", rules)
        files = {
            f"{targets}.tmpl": (REPOSITORY / f"examples/render/{targets}.tmpl").read_text("utf-8"),
            "serf.rules.yml": re.sub(r"for: \d+[mh]", f"for: {HOLD_SECONDS}s", rules),
            "prometheus.yml": json.dumps({
                "global": {"scrape_interval": "2s", "evaluation_interval": "2s"}, "rule_files": ["serf.rules.yml"],
                "scrape_configs": [{"job_name": "cluster", "file_sd_configs": [{"files": [targets]}]}]})}
        for name, text in files.items():
            (directory / name).write_text(text, "utf-8")
        with open(directory / "prometheus.log", "wb") as log:
            self._processes = [
                subprocess.Popen(command, cwd=directory, env=environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
                for command in ([*agent.launcher, OURS.path, "render", f"-rpc-addr={agent.rpc_address}",
                                 f"{targets}.tmpl", targets],
                                ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                 f"--web.listen-address={self.address}"])]

    def remove_targets(self):
        """Stops generating the targets, and empties their list."""
        self._processes[0].terminate()
        self._processes[0].wait()
        (self.directory / "serf.json").write_text("[]", "utf-8")

    def query(self, expression, label):
        """Returns {the value of this label: the sample}."""
        url = f"http://{self.address}/api/v1/query?{urllib.parse.urlencode({'query': expression})}"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as response:
            return {sample["metric"].get(label): float(sample["value"][1])
                    for sample in json.load(response)["data"]["result"]}

    def wait_for(self, expression, label, expected):
        def matches():
            time.sleep(0.5)
            try:
                return (seen := self.query(expression, label)) == expected, seen
            except OSError as error:  # still starting
                return False, error
        wait_until(matches, f"{expression} is {expected}", timeout_after(SETTLE_SECONDS))

    def wait_firing(self, alert, label="job", value="cluster"):
        """Waits until the alert fires for this value of the label, and for no other."""
        self.wait_for(f'ALERTS{{alertname="{alert}", alertstate="firing"}}', label, {value: 1})

    def fired(self):
        """Returns the names of all alerts that have fired so far."""
        return set(self.query('last_over_time(ALERTS{alertstate="firing"}[1h])', "alertname"))

    def logs(self):
        yield "log of Prometheus and serf render", (self.directory / "prometheus.log").read_text("utf-8")[-3000:]

    def stop(self):
        for process in self._processes:
            process.kill()
            process.wait()
