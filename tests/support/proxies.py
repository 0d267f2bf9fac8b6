"""Runs the real HAProxy, nginx and Traefik with the recipes of the manual, for the tests and the benchmark.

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
from nginx import TEMPORARY_FILES, without_privileges

HOST = "127.0.0.1"


@dataclass(frozen=True)
class Recipe:
    name: str
    program: str
    text: str

    @property
    def is_template(self) -> bool:
        return "{{each" in self.text


def read(path: str) -> str:
    return (REPOSITORY / path).read_text("utf-8")


def block(page: str, after: str) -> str:
    """Returns the rest of the code block of a page that begins with, or follows, the pattern `after`."""
    found = re.search(rf"(?ms){after}\n(?:\n```\n)?(.*?)^```", read(f"docs/{page}"))
    assert found, f"{page} has no block after {after}"
    return found[1]


def recipes() -> list[Recipe]:
    srv = block("dns.md", "^# HAProxy")
    return [
        Recipe("HAProxy with DNS", "haproxy", srv),
        Recipe("HAProxy with A records", "haproxy",
               re.sub(r"(?m)^ +server-template.*\n", block("dns.md", "^# HAProxy with A records"), srv)),
        Recipe("HAProxy with a template", "haproxy", block("render.md", "^`haproxy.cfg.tmpl`:")),
        Recipe("HAProxy of the walkthrough", "haproxy", block("production.md", "`/etc/haproxy/haproxy.cfg.tmpl`:")),
        Recipe("HAProxy of the Compose example", "haproxy", read("examples/haproxy.cfg.tmpl")),
        Recipe("nginx with DNS", "nginx", block("dns.md", "^# nginx")),
        Recipe("nginx with a template", "nginx", block("render.md", "^`upstream.conf.tmpl`:")),
        Recipe("Traefik with a template", "traefik", block("render.md", "^`traefik.yml.tmpl`:")),
    ]


def find(program: str) -> str | None:
    return shutil.which(program, path=f"{REPOSITORY}/build/kubernetes-tools/bin:{os.environ['PATH']}:/usr/sbin")


def nginx_check(directory: Path) -> str:
    """Returns the manual's -check command for nginx, with its files in `directory`."""
    found = re.search(r"-check='(echo .*nginx.*)'", read("docs/render.md"))
    assert found
    check = found[1].replace("/run/", f"{directory}/").replace("nginx -t", f"{find('nginx')} -t")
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

    def _adapted(self) -> str:
        text = re.sub(r"(?m)^( +(?:bind |server \w+ 127\.0\.0\.1|listen )\S*?)(?:80)+\b", rf"\g<1>{self.port}", self.recipe.text)
        text = re.sub(r"(?m)^ +(user|group) haproxy\n", "", text)
        text = text.replace("127.0.0.1:7375", self.discovery.dns_address)
        return text.replace(".service.serf", f".service.{self.discovery.domain}")

    def _command(self) -> list[str]:
        program = find(self.recipe.program)
        assert program, f"{self.recipe.program} is not installed"
        if self.recipe.program == "haproxy":
            limits = self.directory / "limits.cfg"
            limits.write_text("global\n    maxconn 400\n    nbthread 1\n", "utf-8")
            return [program, "-W", "-db", "-f", str(limits), "-f", str(self.config)]
        if self.recipe.program == "traefik":
            return [program, f"--entryPoints.web.address={HOST}:{self.port}", f"--providers.file.directory={self.config.parent}",
                    *re.findall(r"`(--providers\.\w+=\w+)`", read("docs/render.md")),
                    "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false"]
        main = self.directory / "nginx.conf"
        paths = " ".join(f"{kind}_temp_path {self.directory}/{kind};" for kind in TEMPORARY_FILES)
        main.write_text(f"daemon off; user root; pid {self.directory}/pid; error_log stderr; events {{}}\n"
                        f"http {{ access_log off; {paths} include {self.config}; }}", "utf-8")
        return [program, "-e", "stderr", "-c", str(main)]

    def _render_flags(self, pid: int) -> list[str]:
        """The signals are what `systemctl reload` sends."""
        if self.recipe.program == "haproxy":
            return [f'-check={find("haproxy")} -c -f "$1"', f"-run=kill -USR2 {pid}"]
        return [f"-check={nginx_check(self.directory)}", f"-run=kill -HUP {pid}"] if self.recipe.program == "nginx" else []

    @contextlib.contextmanager
    def _process(self, command: list[str]) -> Iterator[int]:
        with open(self.log, "ab") as log, subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                           env=environment(), process_group=0) as process:
            try:
                yield process.pid
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)

    @contextlib.contextmanager
    def running(self) -> Iterator["Proxy"]:
        template = self.directory / "template"
        render = [self.discovery.serf, "render", f"-rpc-addr={self.discovery.rpc_address}"]
        (template if self.recipe.is_template else self.config).write_text(self._adapted(), "utf-8")
        if self.recipe.is_template:
            subprocess.run([*render, "-once", template, self.config], env=environment(), check=True, stdout=subprocess.DEVNULL)
        with contextlib.ExitStack() as stack:
            pid = stack.enter_context(self._process(self._command()))
            wait_until(lambda: (listening(HOST, self.port), self.log.read_text("utf-8")), f"{self.recipe.name} listens")
            if self.recipe.is_template:
                stack.enter_context(self._process([*render, *self._render_flags(pid), str(template), str(self.config)]))
            yield self
