"""The checks that other tests rely on can fail, and say why."""

import pytest

import machine

pytestmark = pytest.mark.unsanitized  # it runs no agent


class LocalShell(machine.Machine):
    def command(self, script, user=None):
        return ["bash", "-c", script]

    def journal(self):
        return ""


@pytest.fixture
def shell(tmp_path):
    return LocalShell("web-1", None, tmp_path)


@pytest.mark.parametrize("script", ["false; true", "false\ntrue", "for n in 1 2; do test $n = 2; done", "false | cat",
                                    "value=$(false; echo a); true", "(false; true)"])
def test_must_fails_if_any_command_does(shell, script):
    with pytest.raises(AssertionError, match="status 1.* from: "):
        shell.must(script)


def test_must_allows_a_failure_that_the_script_expects(shell):
    assert shell.must("exec 2>&1; false || echo a; echo $(false) b; ! false") == "a\nb\n"


def test_an_assertion_in_a_support_module_shows_its_values():
    with pytest.raises(AssertionError, match="assert 7 == 0"):
        machine.must("sh", "-c", "exit 7")
