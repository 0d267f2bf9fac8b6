"""Builds programs that use the Go package for jobs. Only `make test-all` installs Go, so their tests are slow ones."""

import shutil
import subprocess

import pytest

from agents import REPOSITORY


def build_with_job_package(module, source):
    """Copies the package into an empty directory, as a user would, and returns the program that `source` makes with it."""
    if not shutil.which("go"):
        pytest.skip("go is not installed: tools/install-packages slow-test")
    shutil.copytree(REPOSITORY / "examples/go/job", module / "job")
    (module / "main.go").write_text(source, "utf-8")
    for command in ["mod", "init", "driver"], ["vet", "./..."], ["build", "-o", "driver"]:
        subprocess.run(["go", *command], cwd=module, check=True)
    return module / "driver"
