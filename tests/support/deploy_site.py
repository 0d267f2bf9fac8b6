"""A service on real agents, for the tests of drains and rollouts."""

import contextlib
import subprocess

from agents import OURS, wait_until

PAUSE = "exec 9>lock; flock 9; touch paused; until [ -e proceed ]; do sleep 0.1; done"
ROLLING = ("query", "-service=web", "-rolling")


class Site:
    """Instances of web. Each fails while the file NAME.broken exists, and handles `restart` by noting its name and
    running the script `release` under `serf maint -run`."""

    def __init__(self, cluster, directory):
        self.cluster, self.directory = cluster, directory
        (directory / "restarts").touch()
        self.release("rm -f $SERF_SELF_NAME.broken")

    def start(self, names, program=OURS, settings=None, **check):
        for name in names:
            web = {"port": 80, "check": {"command": f"! test -e {self.directory}/{name}.broken", "interval": "200ms", **check}}
            agent = self.cluster.prepare(program, name, profile="local", join=self.cluster.agents[:1],
                                         config={"services": {"web": web}, **(settings or {})})
            note = f"cd {self.directory}; echo {name} >>restarts"
            agent.config["event_handlers"] = [
                f"query:restart={note}; {OURS.path} maint -rpc-addr={agent.rpc_address} -service=web -delay=0 -run='sh release'",
                f"query:undrained={note}; sh release",
                f"query:deploy-web={note}; sh release"]
            agent.start()
        self.cluster.wait_all_alive()
        self.wait(**dict.fromkeys(names, "passing"))
        return self.cluster.agents

    def release(self, script):
        (self.directory / "release").write_text(script)

    def fail(self, name, state="failing"):
        (self.directory / f"{name}.broken").touch()
        self.wait(**{name: state})

    def restarts(self):
        return "".join((self.directory / "restarts").read_text().split())

    def serf(self, *words):
        return self.cluster.running()[0].run(*words, program=OURS)

    @contextlib.contextmanager
    def background(self, command, *words):
        with self.cluster.agents[0].background(command, *words, text=True, stdout=subprocess.PIPE, cwd=self.directory,
                                               start_new_session=True) as process:
            try:
                yield process
            finally:
                self.proceed()

    def wait_paused(self):
        wait_until((self.directory / "paused").exists, "the command runs")

    def proceed(self):
        (self.directory / "proceed").touch()

    def states(self):
        return dict(line.split()[1:] for line in self.serf("services", "-all", "web").stdout.splitlines())

    def wait(self, **states):
        wait_until(lambda: (states.items() <= (seen := self.states()).items(), seen), f"the instances are {states}")
