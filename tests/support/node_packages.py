"""The npm packages that tools/install-node-packages installs."""

import pytest

from agents import REPOSITORY

NODE_MODULES = REPOSITORY / "build/node/node_modules"


def require_node_packages():
    if not (NODE_MODULES / ".installed").exists():
        pytest.skip("the npm packages are not installed: tools/install-node-packages")


def link_node_packages(directory, *names):
    """Lets the programs in `directory` import the client and these packages by name."""
    targets = {"cserf": REPOSITORY / "clients/node", **{name: NODE_MODULES / name for name in names}}
    if names:
        require_node_packages()
    for name, target in targets.items():
        link = directory / "node_modules" / name
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(target)
