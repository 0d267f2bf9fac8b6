"""Selects the files that the linters check, and runs a linter on them."""

import concurrent.futures
import glob
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from testrunner import cpus

ROOT = Path(__file__).resolve().parents[2]
PLACES = ("bench/**/*", "clients/**/*", "examples/**/*", "src/**/*", "tests/**/*", "tools/**/*")
NOT_LINTED = {line for line in Path(__file__).with_name("not_linted.txt").read_text(encoding="utf-8").splitlines()
              if not line.startswith("#")}


def linted(is_language):
    found = {path for place in PLACES for path in glob.glob(place, root_dir=ROOT, recursive=True)}
    return sorted(path for path in found - NOT_LINTED if os.path.isfile(ROOT / path) and is_language(path))


def run(tool, *arguments):
    program = shutil.which(tool, path="/usr/bin")
    if not program:
        pytest.skip(f"{tool} is not installed: tools/install-packages lint")
    # A linter has no timeouts, so it can leave the CPU to the tests that do.
    return subprocess.run(["nice", "-n19", program, *arguments], cwd=ROOT, capture_output=True, text=True, check=False,
                          env={**os.environ, "MYPYPATH": "tools"})


def clang_tidy_findings(directory, checks, part, parts):
    """Returns what clang-tidy reports for one of `parts` shares of the C files. `checks` modifies .clang-tidy."""
    if not (ROOT / "build/compile_commands.json").is_file():
        pytest.skip("clang-tidy needs to know how files are compiled: make")
    # `make install` rewrites the original, and Clang does not know this option of GCC.
    commands = (ROOT / "build/compile_commands.json").read_text("utf-8")
    (directory / "compile_commands.json").write_text(commands.replace(" -fzero-init-padding-bits=all", ""), "utf-8")
    files = linted(lambda path: path.endswith(".c"))
    assert "src/base/address_text.c" in files
    with concurrent.futures.ThreadPoolExecutor(cpus.usable()) as pool:
        results = pool.map(lambda path: run("clang-tidy-22", f"--checks={checks}", "-p", directory, "--quiet", path),
                           files[part::parts])
        return "".join(result.stdout + result.stderr for result in results if result.returncode != 0)
