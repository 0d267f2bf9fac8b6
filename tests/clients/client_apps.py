"""Application processes in both languages, with a shared database and a shared record of job runs."""

import json
import select
import subprocess
import sys
import textwrap
from collections import defaultdict
from pathlib import Path

from agents import OURS, REPOSITORY, TIMEOUT_S, environment, wait_until
from node_packages import require_node

HERE = Path(__file__).parent
DRIVERS = {"python": [sys.executable, HERE / "driver.py"], "node": ["node", HERE / "driver.mjs"]}
OTHER = {"python": "node", "node": "python"}


class ClientError(Exception):
    """The client has raised an error. The text is "TYPE CODE: MESSAGE"."""


def require_language(language):
    """Skips the test if this machine cannot run that language's client."""
    if language == "node":
        require_node()


def client_environment(agent, clients=REPOSITORY / "clients", **variables):
    address = {"SERF_RPC_ADDR": agent.rpc_address} if agent else {}
    return environment(PYTHONPATH=f"{clients}/python", NODE_CLIENT=f"{clients}/node/index.js", **{**address, **variables})


def restart(agent, *join):
    """Starts another instance of an agent that has exited."""
    return agent.cluster.agent(OURS, agent.name, host=agent.host, profile=agent.profile, config=agent.config, join=join)


def run_script(language, agent, source):
    """Runs a program that makes its own assertions, and returns its output and its log."""
    require_language(language)
    words = {"python": [sys.executable, "-Wignore::DeprecationWarning", "-c"], "node": ["node", "-e"]}[language]
    done = subprocess.run([*words, textwrap.dedent(source)], cwd=REPOSITORY / "clients" / language, text=True,
                          env=client_environment(agent), capture_output=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines(), done.stderr


class App:
    """One process. Calling it runs a command of its driver."""

    def __init__(self, directory, name, language, agent, options, variables):
        require_language(language)
        self.directory, self.name, self.language, self.agent = directory, name, language, agent
        with open(directory / f"{name}.log", "w") as log:
            self.process = subprocess.Popen(
                [*getattr(agent, "launcher", []), *DRIVERS[language], name, directory, json.dumps(options)], text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=client_environment(agent, **variables))

    def __call__(self, *command):
        self.begin(*command)
        return self.finish()

    def begin(self, *command):
        print(json.dumps(command), file=self.process.stdin, flush=True)

    def finish(self):
        assert select.select([self.process.stdout], [], [], TIMEOUT_S)[0], f"{self.name} does not reply"
        line = self.process.stdout.readline()
        assert line, f"{self.name} has exited"
        reply = json.loads(line)
        if "error" in reply:
            raise ClientError(reply["error"])
        return reply["result"]

    def job(self, name="scheduler", behavior="start and stop", **options):
        """The short times speed tests up. None omits an option."""
        options = {"delay": 0.5, "stop_timeout": 2, **options}
        self("job", name, behavior, {key: value for key, value in options.items() if value is not None})

    def wait(self, *command, until):
        wait_until(lambda: (until(seen := self(*command)), str(seen)[-1000:]), f"{self.name} has the expected {command}")

    def wait_status(self, **expected):
        self.wait("status", until=lambda status: expected.items() <= status.items())

    def wait_note(self, kind, value):
        self.wait("notes", kind, until=lambda notes: value in notes)

    def log(self):
        return (self.directory / f"{self.name}.log").read_text(errors="replace")

    def wait_log(self, text):
        wait_until(lambda: text in self.log(), f"{self.name} logs {text!r}")

    def kill(self):
        with open(self.directory / "runs", "a") as runs:
            runs.write(json.dumps([None, self.name, "killed"]) + "\n")
        self.process.kill()
        self.process.wait()


class Apps:
    """All applications of a test, and the two counts that judge them: stale reads and doubled runs."""

    def __init__(self, directory):
        self.directory, self.started, self.database = directory, [], {}
        (directory / "runs").touch()
        self.write()

    def start(self, language, agent, ready=True, options=None, **variables):
        app = App(self.directory, f"{language}-{len(self.started) + 1}", language, agent, options or {}, variables)
        self.started.append(app)
        if ready:
            app.wait_status(active=True)
        return app

    def running(self):
        return [app for app in self.started if app.process.poll() is None]

    def write(self, *keys, through=None):
        """Gives these keys new values, and has an application invalidate them."""
        self.database.update({key: self.database.get(key, 0) + 1 for key in keys})
        (self.directory / "database.new").write_text(json.dumps(self.database))
        (self.directory / "database.new").rename(self.directory / "database")
        if through:
            through("invalidate", keys)

    def warm(self, *keys):
        """Fills every cache, without which no read could be stale."""
        for app in self.running():
            wait_until(lambda: app("get", keys) and set(keys) <= set(app("status")["cached"]), f"{app.name} caches the keys")

    def stale_reads(self, readers=None):
        return [(app.name, key) for app in readers or self.running()
                for key, value in zip(self.database, app("get", list(self.database))) if value != self.database[key]]

    def wait_fresh(self, readers=None):
        """Entries never expire here, so a lost invalidation stays visible."""
        wait_until(lambda: (not (stale := self.stale_reads(readers)), f"{len(stale)} stale reads: {stale}"), "no read is stale")

    def history(self):
        return [json.loads(line) for line in (self.directory / "runs").read_text().splitlines()]

    def steps(self):
        return [what for _, _, what in self.history()]

    def _replay(self):
        runners, doubled = defaultdict(list), []
        for job, name, what in self.history():
            if what == "start":
                doubled += [(job, other, name) for other in runners[job]]
                runners[job].append(name)
            else:
                for stopped in [job] if job else runners:
                    runners[stopped] = [other for other in runners[stopped] if other != name]
        return runners, doubled

    def doubled_runs(self):
        return self._replay()[1]

    def wait_runner(self, job="scheduler", among=None):
        def runner():
            names = self._replay()[0][job]
            return next((app for app in among or self.running() if names == [app.name]), None), names
        return wait_until(runner, f"one process runs {job}")

    def logs(self):
        yield "job runs", "\n".join(map(str, self.history()))
        for app in self.started:
            yield f"log of {app.name}", app.log()[-4000:]
