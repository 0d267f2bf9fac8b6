"""Runs the real HAProxy, nginx and Traefik with the template of `serf setup proxy` and those of examples/load-balancers, for
the tests and the benchmark.

Only addresses and paths are replaced, so that several proxies can run side by side."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator

from agents import REPOSITORY, environment, listening, next_port, wait_until
from namespace import can_switch_user
from nginx import TEMPORARY_FILES, without_privileges

HOST = "127.0.0.1"
RELOAD_REQUESTED, LOADED = "Reload requested", "Loading success"


@dataclass(frozen=True)
class Recipe:
    name: str
    program: str
    text: str
    setup_flags: tuple[str, ...] | None = None  # if set, `serf setup proxy -print` supplies the text
    executable: str = ""  # instead of the installed program

    @property
    def is_template(self) -> bool:
        return self.setup_flags is not None or "{{each" in self.text


def read(path: str) -> str:
    return (REPOSITORY / path).read_text("utf-8")


def example(name: str) -> str:
    return read(f"examples/load-balancers/{name}")


def with_a_records(config: str) -> str:
    """Replaces the servers of haproxy-dns.cfg with the line that it has commented out."""
    edited, count = re.subn(r"(?ms)^ +server-template .*# (?=server-template)", "    ", config)
    assert count == 1
    return edited


def without_comments(config: str) -> str:
    return re.sub(r"(?m)^ *#.*\n", "", config)


def shipped(*flags: str) -> list[Recipe]:
    """Returns the proxy of `serf setup proxy`, with the installed HAProxy and then with each from tools/unpack-haproxy."""
    name = " ".join(["serf setup proxy", *(flag.split("=")[0] for flag in flags)])
    return [Recipe(name, "haproxy", "", flags),
            *(Recipe(f"{name} on {path.parent.name}", "haproxy", "", flags, str(path))
              for path in sorted(REPOSITORY.glob("build/haproxy*/*/haproxy")))]


def recipes() -> list[Recipe]:
    srv = example("haproxy-dns.cfg")
    return [
        Recipe("HAProxy with DNS", "haproxy", srv),
        Recipe("HAProxy with A records", "haproxy", with_a_records(srv)),
        Recipe("HAProxy with a template", "haproxy", "", setup_flags=()),
        Recipe("HAProxy of the Compose example", "haproxy", read("examples/haproxy.cfg.tmpl")),
        Recipe("nginx with DNS", "nginx", example("nginx-dns.conf")),
        Recipe("nginx with a template", "nginx", example("upstream.conf.tmpl")),
        Recipe("Traefik with a template", "traefik", example("traefik.yml.tmpl")),
    ]


def find(program: str) -> str | None:
    return shutil.which(program, path=f"{REPOSITORY}/build/kubernetes-tools/bin:{os.environ['PATH']}:/usr/sbin")


def nginx_check(directory: Path) -> str:
    """Returns the example's -check command for nginx, with its files in `directory`."""
    script = without_comments(example("check-nginx")).strip()
    check = script.replace("/run/", f"{directory}/").replace("nginx -t", f"{find('nginx')} -t")
    return without_privileges(check.replace("events {}", f"pid {directory}/check.pid; error_log stderr; events {{}}"), directory)


@dataclass(frozen=True)
class Discovery:
    """Where a proxy finds its backends. Only a template needs `serf` and `rpc_address`."""
    dns_address: str
    domain: str = "serf"
    serf: str = ""
    rpc_address: str = ""


class Proxy:
    """A proxy on HOST and `port`, and the `serf render` that it may need."""

    def __init__(self, recipe: Recipe, discovery: Discovery, directory: Path) -> None:
        self.recipe, self.discovery, self.port = recipe, discovery, next_port()
        self.directory = directory / f"proxy-{self.port}"
        self.config = self.directory / "config" / ("web.yml" if recipe.program == "traefik" else "web.conf")
        self.config.parent.mkdir(parents=True)
        self.log = self.directory / "log"
        self.template = self.directory / "template"
        self.executable = recipe.executable or find(recipe.program)
        self.pid = 0
        # The template tells from USER and HOME whether it can drop its privileges.
        self.variables = {"USER": "root"} if can_switch_user() else {"USER": "user", "HOME": str(directory)}
        self._renderer = contextlib.ExitStack()

    def _adapted(self) -> str:
        if self.recipe.setup_flags is not None:
            return subprocess.run([self.discovery.serf, "setup", "proxy", "-print", f"-listen=:{self.port}",
                                   *self.recipe.setup_flags, "web"], check=True, stdout=subprocess.PIPE, text=True).stdout
        text = re.sub(r"(?m)^( +(?:bind |server \w+ 127\.0\.0\.1|listen )\S*?)(?:80)+\b", rf"\g<1>{self.port}", self.recipe.text)
        text = re.sub(r"(?m)^ +(user|group) haproxy\n", "", text)
        text = text.replace("127.0.0.1:7375", self.discovery.dns_address)
        return text.replace(".service.serf", f".service.{self.discovery.domain}")

    def _command(self) -> list[str]:
        program = self.executable
        assert program, f"{self.recipe.program} is not installed"
        if self.recipe.program == "haproxy":
            limits = self.directory / "limits.cfg"
            limits.write_text("global\n    maxconn 400\n    nbthread 1\n", "utf-8")
            return [program, "-W", "-db", "-f", str(limits), "-f", str(self.config)]
        if self.recipe.program == "traefik":
            return [program, f"--entryPoints.web.address={HOST}:{self.port}", f"--providers.file.directory={self.config.parent}",
                    *re.findall(r"--providers\.\w+=\w+", self.recipe.text),
                    "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false"]
        main = self.directory / "nginx.conf"
        paths = " ".join(f"{kind}_temp_path {self.directory}/{kind};" for kind in TEMPORARY_FILES)
        main.write_text(f"daemon off; user root; pid {self.directory}/pid; error_log stderr; events {{}}\n"
                        f"http {{ access_log off; {paths} include {self.config}; }}", "utf-8")
        return [program, "-e", "stderr", "-c", str(main)]

    def _reload_command(self, pid: int) -> str:
        """HAProxy ignores the signal until an earlier reload is over. The unit of `serf setup proxy` therefore repeats it,
        and this command waits instead, so that the reloads can be counted."""
        loaded, requested = (f"$(grep -c '{line}' '{self.log}')" for line in (LOADED, RELOAD_REQUESTED))
        catches_usr2 = f"grep -q '^SigCgt:.*[89a-f]..$' /proc/{pid}/status"
        wait = f"until [ {loaded} -gt {requested} ] && {catches_usr2}; do sleep 0.05; done; "
        return f"{'' if self.recipe.setup_flags is None else wait}echo {RELOAD_REQUESTED} >>'{self.log}'; kill -USR2 {pid}"

    def _render_flags(self, pid: int) -> list[str]:
        """The signals are what `systemctl reload` sends."""
        if self.recipe.program == "haproxy":
            return [f'-check={self.executable} -c -f "$1"', f"-run={self._reload_command(pid)}"]
        return [f"-check={nginx_check(self.directory)}", f"-run=kill -HUP {pid}"] if self.recipe.program == "nginx" else []

    @contextlib.contextmanager
    def _process(self, command: list[str]) -> Iterator[int]:
        """The output goes through a pipe, because HAProxy clears O_APPEND on its standard output."""
        with open(self.log, "ab") as log, subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=log) as cat, \
                subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=cat.stdin, stderr=cat.stdin,
                                 env=environment(**self.variables), process_group=0) as process:
            try:
                yield process.pid
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)

    def _render_command(self, *flags: str) -> list[str]:
        return [self.discovery.serf, "render", f"-rpc-addr={self.discovery.rpc_address}", *flags, str(self.template),
                str(self.config)]

    def restart_renderer(self) -> None:
        self._renderer.close()
        self._renderer.enter_context(self._process(self._render_command(*self._render_flags(self.pid))))

    def is_loaded(self) -> bool:
        """Returns whether HAProxy runs the current file, and is ready for the next reload."""
        if self.config.with_name(f".{self.config.name}.serf-run").exists():
            return False
        log = self.log.read_text("utf-8")
        caught = re.search(r"SigCgt:\s*(\w+)", Path(f"/proc/{self.pid}/status").read_text("ascii"))
        assert caught
        # An old process accepts connections until it has logged that it has stopped.
        reloads, stopped = log.count(RELOAD_REQUESTED), set(re.findall(r"\((\d+)\) : Proxy \S+ stopped", log))
        return log.count(LOADED) > reloads == len(stopped) and bool(int(caught[1], 16) >> (signal.SIGUSR2 - 1) & 1)

    def reload(self) -> None:
        """Starts a reload of HAProxy."""
        wait_until(self.is_loaded, f"{self.recipe.name} is ready for a reload")
        with open(self.log, "a", encoding="utf-8") as log:
            log.write(f"{RELOAD_REQUESTED}\n")
        os.kill(self.pid, signal.SIGUSR2)

    @contextlib.contextmanager
    def running(self) -> Iterator["Proxy"]:
        (self.template if self.recipe.is_template else self.config).write_text(self._adapted(), "utf-8")
        if self.recipe.is_template:
            subprocess.run(self._render_command("-once"), env=environment(), check=True, stdout=subprocess.DEVNULL)
        with self._process(self._command()) as self.pid, self._renderer:
            wait_until(lambda: (listening(HOST, self.port), self.log.read_text("utf-8")), f"{self.recipe.name} listens")
            if self.recipe.is_template:
                self.restart_renderer()
            yield self
