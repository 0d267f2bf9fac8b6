"""The npm packages that tools/install-node-packages installs."""

import pytest

from agents import REPOSITORY

NODE_MODULES = REPOSITORY / "build/node/node_modules"


def require_node_packages(large_set=None):
    """Returns the directory of the usual packages, or of a set of large ones, which only `make test-all` installs."""
    modules = REPOSITORY / f"build/node-{large_set}/node_modules" if large_set else NODE_MODULES
    if not (modules / ".installed").exists():
        pytest.skip(f"the npm packages are not installed: tools/install-node-packages {large_set or ''}".rstrip())
    return modules


def link_node_packages(directory, *names, large_set=None):
    """Lets the programs in `directory` import the client and these packages by name."""
    modules = require_node_packages(large_set) if names else None
    targets = {"cserf": REPOSITORY / "clients/node", **{name: modules / name for name in names}}
    for name, target in targets.items():
        link = directory / "node_modules" / name
        link.parent.mkdir(parents=True, exist_ok=True)
        if not link.exists():
            link.symlink_to(target)
