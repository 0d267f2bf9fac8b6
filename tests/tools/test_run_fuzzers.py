"""tools/run-fuzzers, on a project with one tiny target."""

import os
import shutil
import subprocess

import pytest

from agents import REPOSITORY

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


@pytest.mark.slow
def test_undefined_behavior_fails_the_run_and_its_input_is_saved(tmp_path):
    if not shutil.which("clang"):
        pytest.skip("clang is not installed: tools/install-packages fuzz")
    for name, text in PROJECT.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, "utf-8")
    (tmp_path / "tools").mkdir()
    runner = shutil.copy(REPOSITORY / "tools/run-fuzzers", tmp_path / "tools")
    good, overflow = [subprocess.run([runner, "1"], capture_output=True, text=True, check=False,
                                     env={**os.environ, "ADDEND": str(addend), "UBSAN_OPTIONS": "halt_on_error=0"})
                      for addend in (1, 2**31 - 1)]
    assert good.returncode == 0, good.stdout + good.stderr
    assert overflow.returncode == 1 and "signed integer overflow" in overflow.stdout
    assert list(tmp_path.glob("build-fuzz/findings/sum-*"))
