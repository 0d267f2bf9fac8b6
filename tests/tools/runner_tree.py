"""Steps for the tests of tools/run-tests, on the small source trees of conftest.py."""

import subprocess
import sys
from pathlib import Path

TOOLS = Path(__file__).parents[2] / "tools"


def write(tree, name, text):
    (tree / "tests/tools" / name).write_text(text)


def run(tree, *stages):
    return subprocess.run([sys.executable, tree / "tools/run-tests", *stages], capture_output=True, text=True,
                          check=False)


def add_tool(tree, name, script=""):
    (tree / "tools" / name).write_text(f"#!/bin/sh\n{script}\n")
    (tree / "tools" / name).chmod(0o755)
