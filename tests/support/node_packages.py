"""Node.js, and the npm packages that tools/install-node-packages installs. Tests that need them are skipped without them."""

import functools
import subprocess

import pytest

from agents import REPOSITORY

NODE_MODULES = REPOSITORY / "build/node/node_modules"


@functools.cache
def node_problem():
    """Returns why Node.js cannot be used on this machine, or "" if it can."""
    return subprocess.run([REPOSITORY / "tools/check-node"], capture_output=True, text=True, check=False).stderr.strip()


def modules_of(large_set):
    return REPOSITORY / f"build/node-{large_set}/node_modules" if large_set else NODE_MODULES


def packages_problem(large_set=None):
    """Returns why the packages cannot be used on this machine, or "" if they can."""
    if problem := node_problem():
        return problem
    if (modules_of(large_set) / ".installed").exists():
        return ""
    return f"the npm packages are not installed: tools/install-node-packages {large_set or ''}".rstrip()


def require_node():
    if problem := node_problem():
        pytest.skip(problem)


def require_node_packages(large_set=None):
    """Returns the directory of the usual packages, or of a set of large ones, which only `make test-all` installs."""
    if problem := packages_problem(large_set):
        pytest.skip(problem)
    return modules_of(large_set)


def link_node_packages(directory, *names, large_set=None):
    """Lets the programs in `directory` import the client and these packages by name."""
    modules = require_node_packages(large_set)
    targets = {"cserf": REPOSITORY / "clients/node", **{name: modules / name for name in names}}
    for name, target in targets.items():
        link = directory / "node_modules" / name
        link.parent.mkdir(parents=True, exist_ok=True)
        if not link.exists():
            link.symlink_to(target)
