"""Tests of `make install`, and of the packages from `make deb`, which are installed in a minimal Debian chroot.

tools/debian-root prepares the chroot, so these tests need no network."""

import base64
import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys

import pytest

from agents import wait_until
from build_lock import build_lock
from debian_packages import package, packages
from namespace import can_switch_user
from page_links import broken_links, links
from previous import previous_package

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded]

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
TAR = os.path.join(ROOT, "build", "debian-root.tar")
DEBIAN_SERF = os.path.join(ROOT, "build", "debian-serf.deb")
UNIT = "lib/systemd/system/serf.service"
WANTS = "etc/systemd/system/multi-user.target.wants/serf.service"
DROP_IN = "etc/systemd/system/serf.service.d/as-before.conf"
OTHER = "-rpc-addr=127.0.0.2:7373"
TIMEOUT_S = 70
# Files that installing any package changes.
NOT_OURS = re.compile(r"(dev|proc|sys|tmp|run)(/|$)|var/(lib/dpkg|log|cache)/|"
                      r"etc/(passwd|group|shadow|gshadow|subuid|subgid)-?$|var/lib/systemd")


def released_packages():
    return sorted(map(str, previous_package().parent.glob("*.deb")))


def output(*words):
    return subprocess.run(words, capture_output=True, text=True, check=True).stdout


def contents(path):
    return {line.split()[5].removeprefix("./").rstrip("/")
            for line in output("dpkg-deb", "--contents", path).splitlines()}


# --- the packages as files ---


def test_lintian_has_neither_errors_nor_warnings():
    package("cserf")
    if not shutil.which("lintian"):
        pytest.skip("lintian is not installed: tools/install-packages package-test")
    as_root = ["--allow-root"] if os.geteuid() == 0 else []
    result = subprocess.run(["lintian", *as_root, "--fail-on", "error,warning", *packages()],
                            capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def test_it_has_the_paths_of_the_package_that_it_replaces():
    path = package("cserf")
    if not os.path.exists(DEBIAN_SERF):
        pytest.skip("Debian's package is not there: tools/debian-root")
    missing = {name for name in contents(DEBIAN_SERF) - contents(path)
               if not name.startswith("usr/share/doc/serf")}
    assert not missing
    for field in ("Conflicts", "Replaces", "Provides"):
        assert output("dpkg-deb", "--field", path, field).strip() == "serf"


@pytest.mark.parametrize("script_runs", [False, True])
def test_needrestart_defers_the_proxy_and_deploys_and_keeps_its_other_rules(tmp_path, script_runs):
    """needrestart evaluates each file of conf.d as Perl, and matches the names of units against override_rc."""
    output("dpkg-deb", "--extract", package("cserf"), tmp_path)
    program = r"""our %nrconf = (override_rc => {qr(^dbus) => 0}); defined(do shift) or die "$@$!";
                  for my $unit (@ARGV) {
                      print "$unit\n" if grep { $unit =~ $_ && !$nrconf{override_rc}{$_} } keys %{$nrconf{override_rc}};
                  }"""
    deferred = ["dbus.service", "serf-proxy@web.service", "serf-proxy@customer-portal-staging.service", "serf-deploy@web.service"]
    waiting = ["serf.service", "serf-catch-up@web.service"]
    restarted = ["serf-proxy-render@web.service", "haproxy.service"]
    rule, marker = tmp_path / "etc/needrestart/conf.d/cserf.conf", tmp_path / "run/serf-deploy/web/running"
    rule.write_text(rule.read_text("ascii").replace("/run/", f"{tmp_path}/run/"), "ascii")
    marker.parent.mkdir(parents=True)
    if script_runs:
        marker.touch()
    assert output("perl", "-e", program, rule, *deferred, *waiting, *restarted).split() == deferred + waiting * script_runs


def test_the_changelog_has_the_version_of_the_build():
    with open(os.path.join(ROOT, "meson.build"), encoding="utf-8") as build, \
            open(os.path.join(ROOT, "debian", "changelog"), encoding="utf-8") as changelog:
        version = re.search(r"version: '([^']+)'", build.read())[1]
        assert changelog.readline().startswith(f"cserf ({version}) ")


def test_the_library_comes_apart_from_the_program():
    program = contents(package("cserf"))
    assert not [name for name in program if "/include/" in name or "libcserf" in name]
    library, development = contents(package("libcserf0")), contents(package("libcserf-dev"))
    assert [name for name in library if re.search(r"/libcserf\.so\.0", name)]
    assert not [name for name in library if "/include/" in name or name.endswith(".so")]
    assert [name for name in development if "/include/cserf/" in name]
    assert [name for name in development if "/pkgconfig/" in name]
    assert [name for name in development if name.endswith("/libcserf.a")]
    assert {"usr/share/doc/libcserf-dev/examples/member.c", "usr/share/man/man3/libcserf.3.gz",
            "usr/share/doc/libcserf-dev/examples/rpc.c"} <= development


def symbols(text):
    """Returns {symbol: the version that introduced it}."""
    return dict(line.split() for line in text.splitlines() if line.startswith(" "))


def test_the_symbols_file_lists_each_symbol_with_the_version_that_introduced_it():
    """dpkg-gensymbols silently adds a symbol that the file lacks, so the result is compared with the file."""
    built = symbols(output("dpkg-deb", "--info", package("libcserf0"), "symbols"))
    with open(os.path.join(ROOT, "debian", "libcserf0.symbols"), encoding="utf-8") as file:
        assert symbols(file.read()) == built
    (released,) = (path for path in released_packages() if "/libcserf0_" in path)
    version = output("dpkg-deb", "--field", package("libcserf0"), "Version").strip()
    assert built == dict.fromkeys(built, version) | symbols(output("dpkg-deb", "--info", released, "symbols"))


@pytest.mark.parametrize("name, page", [("cserf", "README.md"), ("libcserf-dev", "docs/library.md")])
def test_no_link_of_the_packaged_documentation_is_broken(tmp_path, name, page):
    output("dpkg-deb", "--extract", package(name), tmp_path)
    directory = tmp_path / "usr/share/doc" / name
    assert links(directory / page)
    assert not broken_links(directory)


# --- make install ---


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    if not os.path.exists(os.path.join(ROOT, "build", "serf")):
        pytest.skip("build/serf is not there: make")
    directory = tmp_path_factory.mktemp("install")
    with build_lock():
        subprocess.run(["make", "-C", ROOT, "--no-print-directory", "install", f"DESTDIR={directory}"],
                       capture_output=True, check=True)
    return directory


def test_make_install_stages_everything_below_destdir(installed):
    found = {str(path.relative_to(installed)) for path in installed.rglob("*") if path.is_file()}
    wanted = {
        "usr/local/share/doc/cserf/serf.json.example", "usr/local/bin/serf",
        "usr/local/lib/systemd/system/serf.service", "usr/local/share/man/man1/serf.1",
        "usr/local/share/man/man8/serf-agent.8", "usr/local/share/man/man5/serf.json.5",
        "usr/local/share/bash-completion/completions/serf",
        "usr/local/share/zsh/site-functions/_serf",
        "usr/local/share/fish/vendor_completions.d/serf.fish", "usr/local/share/cserf/serf.rules.yml",
        "usr/local/share/cserf/serf.dashboard.json", "usr/local/share/cserf/sandbox.conf",
        *(f"usr/local/lib/systemd/system/serf-{unit}" for unit in (
            "drain.service", "drain.service.d/serf-drain.conf", "deploy@.socket", "deploy@.service", "catch-up@.service",
            "proxy@.service", "proxy-render@.service")),
    }
    assert wanted <= found
    assert not [name for name in found - wanted if "cserf" not in name]


def test_the_installed_unit_starts_the_installed_program(installed):
    unit = read_unit((installed / "usr/local/lib/systemd/system/serf.service").read_text())
    assert unit["ExecStart"] == ["/usr/local/bin/serf agent -config-dir=/etc/serf"]
    assert "Agent Protocol" in output(str(installed / "usr/local/bin/serf"), "version")


# --- the init script ---


@pytest.mark.parametrize("defaults, user", [
    ("", "_cserf:_cserf"), ("START_ARGS='--background --make-pidfile --chuid serf'", "serf"),
    ("START_ARGS='--background --make-pidfile'", None), ("AGENT_USER=root", "root")])
def test_the_init_script_checks_and_starts_as_the_user_of_etc_default(tmp_path, defaults, user):
    log = tmp_path / "log"
    program = tmp_path / "start-stop-daemon"
    program.write_text(f'#!/bin/sh\necho "$@" >> {log}\n', "utf-8")
    program.chmod(0o755)
    script = f". {ROOT}/debian/cserf.serf.init\n{defaults}\ndo_start_cmd_override"
    subprocess.run(["sh", "-c", script], check=True, env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
    _, check, start = log.read_text("utf-8").splitlines()
    for line in (check, start):
        users = re.findall(r"--chuid (\S+)", line)
        assert (users[-1] if users else None) == user, line
    assert "-check-config" in check and "--background" not in check


# --- units ---


def read_unit(*texts):
    """Returns {key: values}. As with drop-ins, a later file overrides an earlier one."""
    unit = {}
    for text in texts:
        here = {}
        for line in text.splitlines():
            if "=" in line and line[0] not in "#;[":
                key, value = line.split("=", 1)
                here.setdefault(key, []).append(value)
        unit.update(here)
    return unit


# --- a minimal Debian ---

ENTER = ('mount --rbind /dev "$0/dev" && mount -t proc proc "$0/proc" && exec chroot "$@"')


class Debian:
    def __init__(self, path):
        self.path = path
        self.running = []

    def words(self, *words, user=None):
        as_user = [f"--userspec={user}"] if user else []
        return ["unshare", "--mount", "--propagation", "private", "sh", "-c", ENTER,
                str(self.path), *as_user, str(self.path), *words]

    def run(self, *words):
        return subprocess.run(self.words(*words), stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, check=False,
                              env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8",
                                   "DEBIAN_FRONTEND": "noninteractive"})

    def must(self, *words):
        result = self.run(*words)
        assert result.returncode == 0, f"{words}: {result.stdout}{result.stderr}"
        return result.stdout

    def install(self, *paths):
        """Installs without a terminal, so any question about a configuration file is an error."""
        for path in paths:
            shutil.copy(path, self.path / "var" / "cache" / "apt")
        return self.must("dpkg", "--install", *(
            f"/var/cache/apt/{os.path.basename(path)}" for path in paths))

    def files(self):
        return {name for name in output("find", str(self.path), "-mindepth", "1", "-printf",
                                        "%P\n").splitlines() if not NOT_OURS.match(name)}

    def read(self, name):
        return (self.path / name).read_text()

    def has(self, name):
        return os.path.lexists(self.path / name)

    def unit(self):
        drop_ins = sorted((self.path / "etc/systemd/system/serf.service.d").glob("*.conf"))
        return read_unit(self.read(UNIT), *(drop_in.read_text() for drop_in in drop_ins))

    def start(self):
        agent = UnitProcess(self)
        self.running.append(agent)
        return agent


class UnitProcess:
    """Stands in for systemd: runs the unit's command as the unit's user, with a notification socket."""

    def __init__(self, debian):
        self.debian = debian
        self.unit = debian.unit()
        assert self.unit["Type"] == ["notify"]
        user, group = self.unit["User"][0], self.unit["Group"][0]
        name = f"cserf-packages-{os.getpid()}-{id(self)}"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
            notify.bind("\0" + name)
            self.process = subprocess.Popen(
                debian.words(*shlex.split(self.unit["ExecStart"][0]), user=f"{user}:{group}"),
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                text=True, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
                                "NOTIFY_SOCKET": "@" + name})
            notify.settimeout(TIMEOUT_S)
            try:
                while not notify.recv(4096).startswith(b"READY=1"):
                    pass
            except socket.timeout:
                self.process.kill()
                raise AssertionError(f"never ready: {self.process.communicate()[0]}") from None

    def owner(self):
        return os.stat(f"/proc/{self.process.pid}").st_uid

    def sockets(self):
        """Returns the local addresses of the process, in the hexadecimal form of /proc/net."""
        mine = set()
        for name in os.listdir(f"/proc/{self.process.pid}/fd"):
            with contextlib.suppress(FileNotFoundError):  # the pipe of a check that has ended
                mine.update(re.findall(r"socket:\[(\d+)\]", os.readlink(f"/proc/{self.process.pid}/fd/{name}")))
        found = set()
        for protocol in ("tcp", "tcp6", "udp", "udp6"):
            with open(f"/proc/{self.process.pid}/net/{protocol}", encoding="ascii") as table:
                rows = [line.split() for line in table.readlines()[1:]]
            found |= {(protocol, *row[1].split(":")) for row in rows if row[9] in mine}
        return found

    def stop(self):
        """Stops the agent with the unit's signal and returns its exit status."""
        self.process.send_signal(signal.Signals[self.unit["KillSignal"][0]])
        try:
            log = self.process.communicate(timeout=TIMEOUT_S)[0]
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise AssertionError("the agent does not stop") from None
        assert "Gracefully shutting down agent" in log
        return self.process.returncode


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory, private_network):
    """The chroot that all tests of this file share. Each test restores it."""
    package("cserf")
    if not can_switch_user():
        pytest.skip("only root may install packages in a chroot")
    if not os.path.exists(TAR) or not os.path.exists(DEBIAN_SERF):
        pytest.skip("there is no Debian to install the packages in: tools/debian-root")
    path = tmp_path_factory.mktemp("debian")
    subprocess.run(["tar", "--extract", "--file", TAR, "--directory", str(path),
                    "--exclude=./dev/*"], check=True)
    debian = Debian(path)
    result = debian.run("true")
    if result.returncode != 0:
        pytest.skip(f"this machine cannot enter a chroot: {result.stderr.strip()}")
    policy = path / "usr/sbin/policy-rc.d"  # services are started by the tests
    policy.write_text("#!/bin/sh\nexit 101\n")
    policy.chmod(0o755)
    yield debian
    shutil.rmtree(path, ignore_errors=True)


@pytest.fixture
def debian(unpacked):
    before = unpacked.files()
    yield unpacked
    for agent in unpacked.running:
        agent.process.kill()
        agent.process.wait()
    unpacked.running = []
    unpacked.run("dpkg", "--purge", "cserf", "serf", "libcserf0", "libcserf-dev")
    for name in sorted(unpacked.files() - before, reverse=True):  # left behind by a failed test
        path = unpacked.path / name
        shutil.rmtree(path, True) if path.is_dir() and not path.is_symlink() else path.unlink()


def assert_listens_on_loopback_only(agent):
    sockets = agent.sockets()
    assert {(protocol, port) for protocol, _, port in sockets} >= {
        ("tcp", f"{7946:04X}"), ("udp", f"{7946:04X}"), ("tcp", f"{7373:04X}")}
    loopback = int.from_bytes(socket.inet_aton("127.0.0.1"), sys.byteorder)
    assert {address for _, address, _ in sockets} == {f"{loopback:08X}"}


def test_a_fresh_install_starts_and_listens_on_loopback_only(debian):
    debian.install(package("cserf"))
    assert debian.has(WANTS)
    agent = debian.start()
    user = re.search(r"^_cserf:[^:]*:(\d+):", debian.read("etc/passwd"), re.MULTILINE)[1]
    assert agent.owner() == int(user) != 0
    assert "alive" in debian.must("serf", "members")
    assert_listens_on_loopback_only(agent)
    assert agent.stop() == 0
    assert "alive: " in debian.read("var/lib/serf/snapshot"), "the delivery guarantee needs a snapshot"


def test_it_installs_on_a_file_system_that_cannot_sync_a_directory(debian):
    # procfs refuses fsync with EINVAL, as the shared folder of a VM does.
    (debian.path / "var/lib/serf").symlink_to("/proc/fs")
    try:
        debian.install(package("cserf"))
    finally:
        (debian.path / "var/lib/serf").unlink()
    assert debian.has(WANTS)


def test_it_upgrades_although_root_cannot_open_the_state_directory(debian):
    # Without these capabilities, root is refused as on NFS with root_squash.
    squashed = ("setpriv", "--bounding-set=-dac_override,-dac_read_search")
    debian.install(package("cserf"))
    shutil.copy(package("cserf"), debian.path / "root/again.deb")
    debian.must(*squashed, "sh", "-c", "! ls /var/lib/serf")
    debian.must(*squashed, "dpkg", "--install", "/root/again.deb")
    assert debian.has(WANTS)


def test_an_install_after_a_remove_is_a_fresh_one(debian):
    debian.install(package("cserf"))
    debian.must("dpkg", "--remove", "cserf")
    shutil.rmtree(debian.path / "etc/serf")
    debian.install(package("cserf"))
    assert debian.has("etc/serf/serf.json")
    agent = debian.start()
    assert_listens_on_loopback_only(agent)
    assert agent.stop() == 0


def new_key():
    return base64.b64encode(os.urandom(32)).decode()


@contextlib.contextmanager
def other_member(debian, key, log):
    """Runs a second agent, of the version that is installed now."""
    with log.open("w") as file, subprocess.Popen(
            debian.words("serf", "agent", "-node=other", "-bind=127.0.0.2", OTHER, f"-encrypt={key}"),
            stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT) as other:
        try:
            wait_until(lambda: debian.run("serf", "members", OTHER).returncode == 0, "the other agent runs")
            yield
        finally:
            other.terminate()


@pytest.mark.slow
@pytest.mark.parametrize("way_back", [{"retry_join": ["127.0.0.2"]}, {"rejoin_after_leave": True}], ids=["seed", "snapshot"])
def test_upgrade_and_rollback_keep_configuration_state_and_membership(debian, tmp_path, way_back):
    """Each version changes the keys and tags and handles an event, so the next one starts from files that it did not
    write. Another member sees this one leave and return with each package. The test stands in for systemd."""
    old, new = released_packages(), packages()
    debian.install(*old)
    keys, tags, events = [new_key()], {"role": "web"}, []
    settings = json.dumps({
        "bind": "127.0.0.1", "node_name": "this", "keyring_file": "/var/lib/serf/keyring.json",
        "tags_file": "/var/lib/serf/tags.json", "snapshot_path": "/var/lib/serf/snapshot",
        "event_handlers": ["user=echo $SERF_USER_EVENT >>/var/lib/serf/events"], **way_back})
    (debian.path / "etc/serf/serf.json").write_text(settings)
    for name, content in (("keyring.json", json.dumps(keys)), ("tags.json", json.dumps(tags)), ("events", "")):
        (debian.path / "var/lib/serf" / name).write_text(content)
        debian.must("chown", "_cserf:_cserf", f"/var/lib/serf/{name}")
    log = tmp_path / "log"

    def wait_logged(kind, times):
        wait_until(lambda: log.read_text().count(f"EventMember{kind}: this") == times, f"the other sees {kind}")

    def seen_tags():
        return json.loads(debian.must("serf", "members", OTHER, "-name=this", "-format=json"))["members"][0]["tags"]

    def change_and_check_state(step):
        debian.must("serf", "wait", "-alive=2", f"-timeout={TIMEOUT_S}s")
        keys.append(new_key())
        debian.must("serf", "keys", f"-install={keys[-1]}")
        debian.must("serf", "keys", f"-use={keys[-1]}")
        listed = re.findall(r"(\S+=) +\[(\d+/\d+)\]", debian.must("serf", "keys", "-list"))
        assert dict(listed) == dict.fromkeys(keys, "2/2")
        tags[step] = "done"
        debian.must("serf", "tags", f"-set={step}=done")
        wait_until(lambda: (seen_tags() == tags, seen_tags()), f"the other sees the tags {tags}")
        events.append(step)
        debian.must("serf", "event", OTHER, "-coalesce=false", step)
        wait_until(lambda: step in debian.read("var/lib/serf/events"), f"the handler runs for {step}")
        assert debian.read("var/lib/serf/events").split() == events

    with other_member(debian, keys[0], log):
        agent = debian.start()
        debian.must("serf", "join", "127.0.0.2")
        change_and_check_state("install")
        for times, (step, paths) in enumerate((("upgrade", new), ("rollback", old)), 1):
            debian.install(*paths)
            assert output("dpkg-deb", "--field", paths[0], "Version").strip() in debian.must("serf", "version")
            assert debian.must("dpkg", "--verify", "cserf", "libcserf0", "libcserf-dev") == ""
            assert debian.read("etc/serf/serf.json") == settings and debian.has(WANTS) and not debian.has(DROP_IN)
            assert agent.stop() == 0
            wait_logged("Leave", times)
            agent = debian.start()
            wait_logged("Join", times + 1)
            change_and_check_state(step)
        assert "EventMemberFailed" not in log.read_text()


def test_an_upgrade_adds_no_configuration(debian):
    debian.install(package("cserf"))
    (debian.path / "etc/serf/serf.json").unlink()
    debian.install(package("cserf"))
    assert not debian.has("etc/serf/serf.json")


def test_the_library_installs_without_the_program(debian):
    debian.install(package("libcserf0"), package("libcserf-dev"))
    assert "libcserf.so.0" in debian.must("/sbin/ldconfig", "--print-cache")
    debian.must("dpkg", "--purge", "libcserf0", "libcserf-dev")


def test_the_unit_has_the_signal_of_the_one_that_it_replaces(debian, tmp_path):
    debian.install(package("cserf"))
    subprocess.run(["dpkg-deb", "--extract", DEBIAN_SERF, str(tmp_path)], check=True)
    unit, old = debian.unit(), read_unit((tmp_path / UNIT).read_text())
    for key in ("KillSignal", "Restart", "RestartSec", "WantedBy"):
        assert unit[key] == old[key], key
    assert unit["RestartPreventExitStatus"] == ["3"]
    assert unit["User"] == ["_cserf"]


def test_a_purge_leaves_nothing(debian):
    before = debian.files()
    debian.install(package("cserf"))
    agent = debian.start()
    agent.stop()
    debian.must("dpkg", "--purge", "cserf")
    assert debian.files() == before
    assert "_cserf" not in debian.read("etc/passwd") + debian.read("etc/group")


def test_an_existing_configuration_is_not_touched(debian):
    directory = debian.path / "etc/serf"
    directory.mkdir()
    (directory / "mine.json").write_text('{"node_name": "mine", "bind": "127.0.0.9"}')
    debian.install(package("cserf"))
    assert sorted(os.listdir(directory)) == ["mine.json", "serf.json.example"]
    agent = debian.start()
    assert "mine" in debian.must("serf", "members")
    agent.stop()
    debian.must("dpkg", "--purge", "cserf")
    assert os.listdir(directory) == ["mine.json"]


SERVICE_FILE = json.dumps({"services": {"web": {"port": 80, "check": 'echo "{\\"bind\\": [" \\\\'}}, "Checks": {},
                           "expect_services": {"web": 1}, "expect_jobs": [], "watch_ports": True}, indent=2)


@pytest.mark.parametrize("name, encoding", [("web.json", "utf-8"), ("serf.json", "utf-8-sig")])
def test_a_file_of_services_does_not_suppress_the_default_configuration(debian, name, encoding):
    path = debian.path / "etc/serf" / name
    path.parent.mkdir()
    path.write_text(SERVICE_FILE, encoding)
    debian.install(package("cserf"))
    agent = debian.start()
    assert_listens_on_loopback_only(agent)
    assert "svc:web=80:" in debian.must("serf", "members")
    assert agent.stop() == 0
    assert debian.has("var/lib/serf/snapshot") and path.read_text(encoding) == SERVICE_FILE


def test_a_file_in_utf16_is_refused_by_name_and_the_agent_stays_on_loopback_once_it_is_converted(debian):
    path = debian.path / "etc/serf/web.json"
    path.parent.mkdir()
    path.write_text(SERVICE_FILE, "utf-16")
    shutil.copy(package("cserf"), debian.path / "tmp/cserf.deb")
    done = debian.run("dpkg", "--install", "/tmp/cserf.deb")
    assert done.returncode == 0 and re.search(r"cserf: Error.*/etc/serf/web\.json.*save it as UTF-8", done.stderr), done
    path.write_text(SERVICE_FILE, "utf-8")
    agent = debian.start()
    assert_listens_on_loopback_only(agent)
    assert "svc:web=80:" in debian.must("serf", "members")
    assert agent.stop() == 0


def test_a_setting_next_to_the_services_suppresses_the_default_configuration(debian):
    (debian.path / "etc/serf").mkdir()
    (debian.path / "etc/serf/web.json").write_text(SERVICE_FILE[:-1] + ', "bind"\n: "127.0.0.9"}')
    debian.install(package("cserf"))
    assert sorted(os.listdir(debian.path / "etc/serf")) == ["serf.json.example", "web.json"]


def test_it_replaces_debians_serf_and_can_be_replaced_by_it(debian):
    debian.install(DEBIAN_SERF)
    mine = debian.path / "etc/serf/mine.json"
    mine.write_text('{"node_name": "mine", "bind": "127.0.0.9"}')
    mine.chmod(0o600)

    debian.install(package("cserf"))
    assert not debian.run("dpkg-query", "-W", "-f", "${db:Status-Status}", "serf").stdout.startswith(
        "installed")
    assert debian.has(WANTS)
    assert not debian.has("etc/serf/serf.json")
    agent = debian.start()
    assert os.access(debian.path / "etc/init.d/serf", os.X_OK)
    assert agent.owner() == 0, "what could be read before can't be read any more"
    assert "mine" in debian.must("serf", "members")
    assert agent.stop() == 0

    debian.must("dpkg", "--purge", "serf")
    assert debian.must("dpkg", "--verify", "cserf") == ""
    assert mine.exists()

    debian.must("dpkg", "--remove", "cserf")
    debian.install(DEBIAN_SERF)
    debian.must("dpkg", "--purge", "cserf")
    assert not debian.has(DROP_IN)
    assert debian.has(WANTS) and mine.exists()
    assert os.access(debian.path / "etc/init.d/serf", os.X_OK)
    assert debian.must("dpkg", "--verify", "serf") == ""


def test_it_runs_as_root_after_debians_serf_even_if_it_was_there_before(debian):
    debian.install(package("cserf"))
    debian.must("dpkg", "--remove", "cserf")
    debian.install(DEBIAN_SERF)
    mine = debian.path / "etc/serf/mine.json"
    mine.write_text('{"node_name": "mine"}')
    mine.chmod(0o600)
    debian.install(package("cserf"))
    agent = debian.start()
    assert agent.owner() == 0
    assert "mine" in debian.must("serf", "members")
    assert agent.stop() == 0


# This is one script, because start-stop-daemon identifies a process by the path of its executable,
# which is not visible from another mount namespace.
INIT_SCRIPT = """
set -e
/etc/init.d/serf start
i=0
until serf members; do
    i=$((i + 1))
    [ $i -lt 700 ]
    sleep 0.1
done
/etc/init.d/serf status
/etc/init.d/serf reload
serf members
/etc/init.d/serf stop
if /etc/init.d/serf status || serf members; then exit 1; fi
"""


def test_the_init_script_starts_reloads_and_stops_the_agent(debian):
    """The init script is for machines without systemd."""
    debian.install(package("cserf"))
    result = debian.run("sh", "-c", INIT_SCRIPT)
    if result.returncode != 0:  # The agent may still be running.
        debian.run("start-stop-daemon", "--stop", "--signal", "KILL", "--pidfile", "/run/serf.pid")
    assert result.returncode == 0, result.stdout + result.stderr


def test_the_init_script_reads_etc_default_as_windows_saves_it(debian):
    """init-d-script must not read the file again, which would put the carriage return back."""
    debian.install(package("cserf"))
    (debian.path / "etc/default/serf").write_bytes('DAEMON_ARGS="$DAEMON_ARGS -tag role=web"\r\n\r\n'.encode("utf-8-sig"))
    result = debian.run("sh", "-c", INIT_SCRIPT)
    (debian.path / "etc/default/serf").unlink()
    if result.returncode != 0:  # The agent may still be running.
        debian.run("start-stop-daemon", "--stop", "--signal", "KILL", "--pidfile", "/run/serf.pid")
    assert result.returncode == 0 and "not found" not in result.stderr, result.stdout + result.stderr
    assert re.search(r"alive +role=web$", result.stdout, re.MULTILINE)


def test_the_init_script_says_what_is_wrong_with_the_configuration(debian):
    debian.install(package("cserf"))
    (debian.path / "etc/serf/bad.json").write_text('{"profile": "moon"}')
    for action in ("start", "restart", "reload"):
        result = debian.run("/etc/init.d/serf", action)
        assert result.returncode != 0, action
        assert "moon" in result.stderr, action
    debian.must("dpkg", "--install", f"/var/cache/apt/{os.path.basename(package('cserf'))}")
    (debian.path / "etc/serf/bad.json").unlink()
