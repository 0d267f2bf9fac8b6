"""The script as-shop of examples/django with real secrets. tests/machines/test_application.py follows the whole example."""

import random
import re
import string
import subprocess

import pytest

from agents import REPOSITORY

DJANGO_ALPHABET = string.ascii_lowercase + string.digits + "!@#$%^&*(-_=+)"


def run_with(variables, directory):
    (directory / "shop.env").write_bytes(variables.encode())
    script = (REPOSITORY / "examples/django/deploy/as-shop").read_text("utf-8").replace("/etc/shop.env", "./shop.env")
    (directory / "as-shop").write_text(re.sub(r"setpriv( --\S+)+", "", script), "utf-8")
    (directory / "as-shop").chmod(0o700)
    return subprocess.run(["./as-shop", "env", "--null"], cwd=directory, capture_output=True, check=False)


@pytest.mark.parametrize("start, newline", [("", "\n"), ("\ufeff", "\r\n")], ids=["Unix", "Windows"])
def test_every_secret_arrives_intact(tmp_path, start, newline):
    secrets = ["".join(random.Random(seed).choices(DJANGO_ALPHABET, k=50)) for seed in range(200)]
    secrets += [string.punctuation, "it's", '"a"', " two  words ", "(a b)", "~", "$(id)", "ends\\", "", "pässwört", "YQ=="]
    lines = [f"SECRET_{number}={secret}" for number, secret in enumerate(secrets)]
    done = run_with(start + newline.join([lines[0], "", "# a comment", *lines[1:]]), tmp_path)
    assert (done.returncode, done.stderr) == (0, b"")
    assert not set(lines) - set(done.stdout.decode().split("\0"))


def test_a_bad_line_stops_the_application_and_is_not_printed(tmp_path):
    done = run_with("SECRET_KEY = hunter2\n", tmp_path)
    assert (done.returncode, done.stdout) == (1, b"") and b"NAME=VALUE" in done.stderr and b"hunter2" not in done.stderr
