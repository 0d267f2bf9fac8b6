"""Debian's docker-registry, and a user who publishes to it."""

import base64
import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest

from agents import wait_until
from manifests import TOOLS, require_tools

USER, PASSWORD = "team", "pa$s word"
PASSWORD_HASH = "$2b$04$YvCsr.4BKXeYBHQ7OjRq1OCIv1jcluqbGa8FpBU6nIGPW1lEHWTrG"  # bcrypt, the only kind that the registry reads


def require_registry() -> None:
    require_tools("helm")
    for program in ("docker-registry", "podman", "skopeo"):
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed: tools/install-packages container image-test")


class Registry:
    """`environment` is that of a user who has not logged in yet. With `has_tls`, its programs trust the certificate.
    With `token_port`, clients need a token from the server on that port."""

    def __init__(self, directory: Path, address: str = "127.0.0.1:5000", has_password: bool = True,
                 has_tls: bool = False, token_port: int = 0) -> None:
        self.directory, self.address, self.name = directory, address, f"{address}/team"
        self.has_tls, self.certificate = has_tls, directory / "certificate.pem"
        (directory / "home").mkdir(parents=True)
        self.environment = {**os.environ, "PATH": f"{TOOLS}/bin:{os.environ['PATH']}", "HOME": f"{directory}/home",
                            "XDG_RUNTIME_DIR": f"{directory}/home"}
        http: dict[str, object] = {"addr": address}
        settings = {"version": "0.1", "storage": {"filesystem": {"rootdirectory": str(directory)}}, "http": http}
        if token_port:
            settings["auth"] = {"silly": {"realm": f"http://127.0.0.1:{token_port}/token", "service": "test"}}
        elif has_password:
            (directory / "users").write_text(f"{USER}:{PASSWORD_HASH}\n", "ascii")
            settings["auth"] = {"htpasswd": {"realm": "test", "path": f"{directory}/users"}}
        if has_tls:
            self.must("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=registry", "-addext",
                      f"subjectAltName=IP:{address.partition(':')[0]}", "-keyout", "key.pem", "-out", self.certificate)
            http["tls"] = {"certificate": str(self.certificate), "key": f"{directory}/key.pem"}
            self.environment["SSL_CERT_FILE"] = str(self.certificate)
        (directory / "registry.yml").write_text(json.dumps(settings), "utf-8")

    @contextlib.contextmanager
    def running(self) -> Iterator["Registry"]:
        log = self.directory / "registry.log"
        with open(log, "wb") as output, subprocess.Popen(["docker-registry", "serve", self.directory / "registry.yml"],
                                                         stdout=output, stderr=output) as server:
            try:
                wait_until(lambda: ("listening on" in log.read_text("utf-8"), log.read_text("utf-8")), "the registry listens")
                yield self
            finally:
                server.kill()

    def must(self, *command: str | Path, text: str = "") -> str:
        """Runs a command of the user, with `text` as its input."""
        done = subprocess.run(command, cwd=self.directory, env=self.environment, input=text, capture_output=True, text=True,
                              timeout=150, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def log_in(self, *options: str) -> None:
        self.must("podman", "login", f"--tls-verify={self.has_tls}", *options, "--username", USER, "--password-stdin",
                  self.address, text=PASSWORD)

    def contents(self, tag: str = "[0-9]*") -> dict[str, str]:
        """Returns {repository: the digest of its only tag that matches this pattern}."""
        links = self.directory.glob(f"docker/registry/v2/repositories/team/*/_manifests/tags/{tag}/current/link")
        return {link.parents[4].name: link.read_text("ascii") for link in links}


class TokenServer(ThreadingHTTPServer):
    """Hides repositories as hosted registries do: a request to read one that does not exist gets the status `refusal`,
    like a wrong password. So do the repositories in `push_only`."""

    PORT = 5001

    def __init__(self, registry: Registry) -> None:
        super().__init__(("127.0.0.1", self.PORT), _TokenHandler)
        self.registry, self.refusal, self.password = registry, 403, PASSWORD
        self.push_only: set[str] = set()

    def allows(self, authorization: str, scopes: list[str]) -> bool:
        if authorization != f"Basic {base64.b64encode(f'{USER}:{self.password}'.encode()).decode()}":
            return False
        if any("push" in scope for scope in scopes):
            return True
        readable = self.registry.contents("*").keys() - self.push_only
        return all(scope.split(":")[1].removeprefix("team/") in readable for scope in scopes)


class _TokenHandler(BaseHTTPRequestHandler):
    server: TokenServer

    def do_GET(self) -> None:
        scopes = parse_qs(urlsplit(self.path).query).get("scope", [])
        is_allowed = self.server.allows(self.headers.get("Authorization", ""), scopes)
        reason = "denied" if self.server.refusal == 403 else "unauthorized"
        answer = {"token": "any"} if is_allowed else {"errors": [{"code": reason.upper(), "message": reason}]}
        self.send_response(200 if is_allowed else self.server.refusal)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())
