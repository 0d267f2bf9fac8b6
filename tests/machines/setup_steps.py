"""What the tests of `serf setup` do on their machines."""

import contextlib
import re

from machine import on_each
from walkthrough import Site

SERVICE = "service -deploy=/srv/web/release web http://127.0.0.1:8000/"
KEYRING = "/var/lib/serf/keyring.json"
# Some of these paths may be missing.
FILES = f"""(sudo find /etc/serf /etc/systemd/system /var/lib/serf-* {KEYRING} ! -type d -printf '%p %u:%g %m %l ' \\
    -exec cksum {{}} ';' 2>/dev/null || true) | sort"""
UNITS = "systemctl list-units --state=active,activating --plain --no-legend 'serf*' | awk '{print $1}'"
STARTS = "sudo journalctl --sync; sudo journalctl --output=cat _PID=1 | awk '/^(Start|Stop|Reload).*serf/'"


def fresh_site(machines):
    """Returns the machines running, with the package newly installed and nothing set up."""
    for machine in machines:
        if not machine.init:
            machine.boot()  # not in a thread, with which the machine would end

    def reset(machine):
        machine.must("""sudo sh -ec 'dpkg --purge cserf; rm -rf /etc/serf /srv/* /etc/systemd/system/serf*; nft flush ruleset
            systemctl stop "app*"; systemctl reset-failed; apt install -y ./cserf_*.deb
            install -D /bin/echo /srv/web/release; echo v1 >/srv/web/index.html'""")
    on_each(machines, reset)
    return Site(machines)


def set_up(machine, arguments, token=""):
    return machine.must(f"sudo serf setup {arguments}", token)


def token_in(printed):
    return re.search(r"serf-token-\S+", printed)[0]


def form_cluster(first, *others):
    token = token_in(set_up(first, "cluster"))
    on_each(others, lambda machine: set_up(machine, "join", token))
    return token


def start_application(machine, listen="8000"):
    machine.must(f"sudo systemd-run --unit=app{listen[-4:]} busybox httpd -f -p {listen} -h /srv/web")
    machine.wait(f"curl -f http://127.0.0.1:{listen[-4:]}/")


@contextlib.contextmanager
def unchanged(machine, restarts=False):
    script = f"{FILES}; {UNITS}; {'' if restarts else STARTS}"
    before = machine.must(script)
    yield
    assert machine.must(script) == before


def refusal(machine, arguments, token="", undone=False):
    with unchanged(machine, restarts=undone):
        done = machine.run(f"sudo serf setup {arguments}", token)
        assert done.returncode == 1 and ("All changes have been undone" in done.stderr) == undone, done
    return done.stderr


def block(machine, rule):
    machine.must(f"sudo nft 'flush ruleset; table inet test {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}'")
