"""The clients install as docs/client-libraries.md says, and then work outside the source tree. Nothing is downloaded."""

import json
import re
import shlex
import shutil
import subprocess
import sys

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, environment
from containers import version
from manual import sections
from node_packages import require_node, require_node_packages

INSTALL = sections("client-libraries.md")["Install"]
PYTHON_PROGRAM = """
import importlib.metadata, json, cserf
with cserf.connect() as cluster:
    package = importlib.metadata.distribution("cserf")
    print(json.dumps([cluster.name, cserf.__file__, package.version, package.requires, [file.name for file in package.files]]))
"""
NODE_PROGRAM = "connect().then((cluster) => { console.log(cluster.name); return cluster.close(); });"
TYPESCRIPT_PROGRAM = """
import { connect } from "cserf";
export async function main(): Promise<string> {
  const cluster = await connect();
  cluster.job("consumer", async (signal) => signal.throwIfAborted());
  const pages = cluster.cache("pages", new Map<string, string>());
  // @ts-expect-error: a key is a string
  await pages.invalidate(42);
  return pages.get("home", async () => "text");
}
"""


def output_of(directory, *command, **variables):
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=2 * TIMEOUT_S, check=False,
                          env=environment(PYTHONPATH="", NODE_PATH="", **variables))
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def documented_arguments(program):
    return shlex.split(re.search(rf"(?m)^\$ {program} (.*)", INSTALL)[1])


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    require_node()
    directory = tmp_path_factory.mktemp("packages")
    output_of(directory, REPOSITORY / "tools/build-clients", ".")
    return directory


def check_pip_install(cluster, directory, *arguments):
    """The environment uses the system's pip and setuptools, which saves their download."""
    output_of(directory, sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
    output_of(directory, "venv/bin/python", "-m", "pip", *arguments, "--no-index", "--no-build-isolation", "--no-cache-dir")
    agent = cluster.agent(OURS, "web-1")
    member, path, installed, requirements, files = json.loads(
        output_of(directory, "venv/bin/python", "-c", PYTHON_PROGRAM, SERF_RPC_ADDR=agent.rpc_address))
    assert (member, installed, requirements) == ("web-1", version(), None)
    assert path.startswith(f"{directory}/venv/")
    assert {"py.typed", "LICENSE"} <= set(files)


def test_pip_installs_the_wheel(packages, cluster, tmp_path):
    check_pip_install(cluster, shutil.copytree(packages, tmp_path / "project"), *documented_arguments("pip"))


def test_pip_installs_from_a_git_url(cluster, tmp_path):
    """The repository is a new one, so that it has uncommitted changes too."""
    repository = tmp_path / "repository"
    shutil.copytree(REPOSITORY / "clients", repository / "clients")
    shutil.copy(REPOSITORY / ".gitignore", repository)
    for arguments in (["init"], ["add", "."], ["commit", "--message=Clients", "--no-gpg-sign"]):
        output_of(repository, "git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *arguments)
    requirement = re.search(r"pip install '(.*?)'", INSTALL)[1].replace("URL", f"file://localhost{repository}")
    check_pip_install(cluster, tmp_path, "install", requirement)


@pytest.fixture(scope="module")
def node_project(packages, tmp_path_factory):
    directory = shutil.copytree(packages, tmp_path_factory.mktemp("node") / "project")
    (directory / "package.json").write_text("{}", "utf-8")
    output_of(directory, "npm", *documented_arguments("npm"), "--offline", "--no-audit", "--no-update-notifier", "--cache=cache")
    return directory


def test_npm_installs_one_package_with_its_license(node_project):
    installed = json.loads((node_project / "package-lock.json").read_bytes())["packages"]
    assert {name: entry["version"] for name, entry in installed.items() if name} == {"node_modules/cserf": version()}
    assert (node_project / "node_modules/cserf/LICENSE").read_bytes() == (REPOSITORY / "LICENSE").read_bytes()


@pytest.mark.parametrize("kind, statement", [("module", 'import { connect } from "cserf";'),
                                             ("commonjs", 'const { connect } = require("cserf");')], ids=["import", "require"])
def test_the_installed_node_client_connects(node_project, cluster, kind, statement):
    agent = cluster.agent(OURS, "web-1")
    assert output_of(node_project, "node", f"--input-type={kind}", "--eval", statement + NODE_PROGRAM,
                     SERF_RPC_ADDR=agent.rpc_address) == "web-1\n"


def test_typescript_finds_the_installed_declarations_from_both_kinds_of_module(node_project):
    modules, names = require_node_packages(), ("program.mts", "program.cts")
    for name in names:
        (node_project / name).write_text(TYPESCRIPT_PROGRAM, "utf-8")
    output_of(node_project, modules / ".bin/tsc", "--strict", "--noEmit", "--module", "nodenext", "--lib", "es2025",
              "--typeRoots", modules / "@types", "--types", "node", *names)
