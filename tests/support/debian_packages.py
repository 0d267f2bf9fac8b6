"""Finds the Debian packages that `make deb` has built."""

import pytest

from agents import REPOSITORY


def packages():
    return sorted(map(str, REPOSITORY.glob("dist/*.deb")))


def package(name):
    found = [path for path in packages() if f"/dist/{name}_" in path]
    if not found:
        pytest.skip("dist/ has no packages: make deb")
    return found[0]
