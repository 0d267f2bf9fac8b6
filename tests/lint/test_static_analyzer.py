"""C files pass clang's static analyzer.

It takes about 20 minutes of CPU time, so tools/run-tests runs this file as a stage of its own, `analyzer`."""

import pytest
from linters import clang_tidy_findings

PARTS = 8


@pytest.mark.parametrize("part", range(PARTS))
def test_c_files_pass_the_static_analyzer(tmp_path, part):
    findings = clang_tidy_findings(tmp_path, "-bugprone-*", part, PARTS)
    assert not findings, findings
