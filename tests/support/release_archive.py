"""Finds the archive that `make release` has built for this machine."""

import platform
from pathlib import Path

import pytest

from agents import REPOSITORY

ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64", "armv7l": "armhf"}.get(platform.machine(), platform.machine())
ARCHIVE_NAME = f"cserf-linux-{ARCHITECTURE}.tar.gz"


def built_archive() -> Path:
    path = REPOSITORY / "dist" / ARCHIVE_NAME
    if not path.exists():
        pytest.skip(f"dist/{ARCHIVE_NAME} is not built: make release")
    return path
