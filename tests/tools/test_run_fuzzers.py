"""The seeds of the fuzzers, and tools/run-fuzzers on a project with one tiny target."""

import os
import re
import shutil
import subprocess

import pytest

from agents import REPOSITORY
from protocol import pack

pytestmark = pytest.mark.unsanitized  # it runs no agent
PROJECT = {
    "meson.build": "project('sample', 'c')\nsubdir('tests/fuzz')\n",
    "meson_options.txt": "option('fuzzers', type: 'boolean')\n",
    "tests/fuzz/meson.build": "executable('fuzz_sum', 'fuzz_sum.c', link_args: '-fsanitize=fuzzer')\n",
    "tests/fuzz/corpus/sum/seed": "x",
    "tests/fuzz/fuzz_sum.c": """
        #include <stdlib.h>
        volatile int sum;
        int LLVMFuzzerTestOneInput(const char *data, size_t size) { sum = atoi(getenv("ADDEND")) + (size > 0); return 0; }
    """,
}


def test_every_field_of_a_gossip_message_is_in_a_seed():
    sources = "".join(path.read_text("utf-8") for path in REPOSITORY.glob("src/wire/*message.c"))
    fields = set(re.findall(r'MSGPACK_NAME\("(\w+)"\)', sources))
    seeds = b"".join(path.read_bytes() for target in ("core", "stream")
                     for path in (REPOSITORY / "tests/fuzz/corpus" / target).iterdir())
    assert {"SeqNo", "EventSummary"} <= fields
    assert {field for field in fields if pack(field) not in seeds} == set()


@pytest.mark.slow
def test_undefined_behavior_fails_the_run_and_its_input_is_saved(tmp_path):
    if not shutil.which("clang-22"):
        pytest.skip("clang-22 is not installed: tools/install-packages fuzz")
    for name, text in PROJECT.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, "utf-8")
    shutil.copytree(REPOSITORY / "tools/testrunner", tmp_path / "tools/testrunner")
    runner = shutil.copy(REPOSITORY / "tools/run-fuzzers", tmp_path / "tools")
    good, overflow = [subprocess.run([runner, "1"], capture_output=True, text=True, check=False,
                                     env={"PATH": os.environ["PATH"], "ADDEND": str(addend), "UBSAN_OPTIONS": "halt_on_error=0"})
                      for addend in (1, 2**31 - 1)]
    assert good.returncode == 0, good.stdout + good.stderr
    assert overflow.returncode == 1 and "signed integer overflow" in overflow.stdout
    assert list(tmp_path.glob("build-fuzz/findings/sum-*"))
    name, reason, repeat = overflow.stderr.splitlines()
    assert name == "failed: fuzz_sum" and "signed integer overflow" in reason
    again = subprocess.run(repeat.partition("to repeat it: ")[2], shell=True, cwd=tmp_path, capture_output=True, text=True,
                           check=False, env={"ADDEND": str(2**31 - 1)})
    assert again.returncode == 1 and "signed integer overflow" in again.stderr
