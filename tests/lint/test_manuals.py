"""The man pages and shell completion cover exactly the options in the program's help. A unit test checks the help and
the table of settings against docs/configuration.md."""

import os
import pty
import re
import select
import shutil
import signal
import subprocess
import time

import pytest

from local_cluster import BINARY

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
COMPLETION = os.path.join(ROOT, "packaging", "completion")
TIMEOUT_S = 70


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as file:
        return file.read()


def helped(*words):
    return subprocess.run([BINARY, *words, "-help"], capture_output=True, text=True,
                          check=True).stderr


COMMANDS = re.findall(r"^    ([a-z][a-z-]*) ", helped(), re.MULTILINE)


def options(command):
    """{option: what the help shows as its value, or ""}"""
    return {match[1]: match[2] or "" for match in re.finditer(
        r"^  (-[a-z0-9-]+)(?:[= ](\S+))?", helped(command), re.MULTILINE)}


def without_roff(text):
    text = re.sub(r"\\f[BIRP]|\\f\(..", "", text.replace("\\-", "-"))
    return text.replace("\\&", "")


# --- manual pages ---


def test_serf_1_has_every_command():
    text = without_roff(made_manual("serf", "1", "commands.md"))
    assert set(COMMANDS) <= set(re.findall(r"(?m)^\.It (\S+)$", text))


def test_serf_1_has_the_options_of_the_connection():
    shown = set(re.findall(r"(?m)^\| `(-rpc-[a-z]+)=", read("docs", "commands.md")))
    for command in COMMANDS:
        if command not in ("agent", "health", "keygen", "setup", "version"):
            assert {name for name in options(command) if name.startswith("-rpc-")} == shown


def test_serf_agent_8_has_every_option():
    text = without_roff(made_manual("serf-agent", "8", "agent.md"))
    assert set(options("agent")) <= set(re.findall(r"(?m)^\.It (-[a-z0-9-]+)", text))


# --- the entries of docs/configuration.md ---


def entries():
    """{name: [flag, type, default, reload]}"""
    found = re.findall(r"(?m)^### `([^`]+)`\n\n(.+)$", read("docs", "configuration.md"))
    return {name: parts.split(" · ") for name, parts in found}


def test_every_key_has_an_entry():
    """tools/write-tables writes its type, its default and what a reload does."""
    report = subprocess.run([BINARY, "agent", "-check-config"], capture_output=True, text=True, check=False,
                            env={"PATH": os.environ["PATH"]}).stdout
    keys = re.findall(r"(?m)^([\w.]+) +\S+ +(?:default|host name)$", report)
    assert len(keys) > 40
    assert set(keys) | {"mdns"} == {name for name in entries() if name[0] != "-"}


def test_the_entries_have_every_flag_and_no_other():
    shown = {flag for parts in entries().values() for flag in re.findall(r"^`(-[a-z0-9-]+)", parts[0])}
    assert shown == set(options("agent"))


def test_serf_json_5_has_every_entry():
    items = re.findall(r"(?m)^\.It (\S+)$", without_roff(made_manual("serf.json", "5", "configuration.md")))
    assert set(entries()) <= set(items)


def made_manual(name, section, page):
    result = subprocess.run(
        [os.path.join(ROOT, "tools", "markdown-to-manual"), name, section, "one line", os.path.join(ROOT, "docs", page)],
        capture_output=True, text=True, check=True)
    return result.stdout


@pytest.fixture
def pages(tmp_path):
    """The paths of all manual pages."""
    for name, section, page in (("serf", "1", "commands.md"), ("serf-agent", "8", "agent.md"),
                                ("serf.json", "5", "configuration.md"), ("libcserf", "3", "library.md")):
        (tmp_path / f"{name}.{section}").write_text(made_manual(name, section, page), encoding="utf-8")
    return [str(path) for path in tmp_path.iterdir()]


def test_mandoc_has_no_complaint(pages):
    tool = shutil.which("mandoc")
    if not tool:
        pytest.skip("mandoc is not installed: tools/install-packages lint")
    result = subprocess.run([tool, "-T", "lint", "-W", "warning", *pages], capture_output=True,
                            text=True, check=False)
    assert result.stdout + result.stderr == ""


def test_man_has_no_warning(pages):
    tool = shutil.which("man")
    if not tool or not shutil.which("groff"):
        pytest.skip("man-db is not installed: tools/install-packages lint")
    for page in pages:
        result = subprocess.run(
            [tool, "--warnings", "-E", "UTF-8", "-l", "-Tutf8", "-Z", page], text=True,
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, check=False,
            env={**os.environ, "LC_ALL": "C.UTF-8", "MANROFFSEQ": "", "MANWIDTH": "80"})
        assert result.returncode == 0 and result.stderr == "", page


def test_a_manual_page_has_no_markdown(pages):
    for page in pages:
        with open(page, encoding="utf-8") as file:
            assert not re.findall(r".*(?:\*\*|`|\]\().*", file.read()), page


def test_the_program_names_no_page_that_does_not_exist(pages):
    names = {os.path.basename(page) for page in pages}
    for page in pages:
        with open(page, encoding="utf-8") as file:
            text = file.read()
        for name, section in re.findall(r"^\.Xr (\S+) (\d)", text, re.MULTILINE):
            assert f"{name}.{section}" in names, page


# --- completion ---


@pytest.fixture
def path(tmp_path):
    """An environment whose serf is the binary under test."""
    directory = tmp_path / "bin"
    directory.mkdir()
    (directory / "serf").symlink_to(BINARY)
    return {**os.environ, "PATH": f"{directory}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8",
            "HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path)}


def bash_completes(path, *words):
    script = ('. "$0"; COMP_WORDS=(serf "$@"); COMP_CWORD=$#; _serf serf; '
              'printf "%s\\n" "${COMPREPLY[@]}"')
    result = subprocess.run(
        ["bash", "--norc", "-c", script, os.path.join(COMPLETION, "serf.bash"), *words], env=path,
        capture_output=True, text=True, check=False)
    assert result.stderr == ""
    return result.stdout.split()


def fish_completes(path, *words):
    if not shutil.which("fish"):
        pytest.skip("fish is not installed: tools/install-packages lint")
    line = " ".join(["serf", *words])
    result = subprocess.run(
        ["fish", "--no-config", "-c", f"source {COMPLETION}/serf.fish; complete -C '{line}'"],
        env=path, capture_output=True, text=True, check=False)
    assert result.stderr == ""
    return [line.split("\t")[0] for line in result.stdout.splitlines()]


def zsh_completes(path, *words):
    """What _arguments and _describe are given: the matching is zsh's own."""
    if not shutil.which("zsh"):
        pytest.skip("zsh is not installed: tools/install-packages lint")
    script = ('_arguments() { print -rl -- "$@" }; _describe() { print -rl -- "${(@P)2}" }; '
              'service=serf; words=(serf "$@"); CURRENT=$#words; . "$0"')
    result = subprocess.run(["zsh", "-f", "-c", script, os.path.join(COMPLETION, "_serf"), *words],
                            env=path, capture_output=True, text=True, check=False)
    assert result.stderr == ""
    found = []
    for line in result.stdout.splitlines():
        if match := re.match(r"\*(-[a-z0-9-]+=?)\[", line):
            found.append(match[1])
        elif re.match(r"[a-z-]+:", line):
            found.append(line.split(":")[0])
    return found


SHELLS = [bash_completes, zsh_completes, fish_completes]


@pytest.mark.parametrize("completes", SHELLS)
def test_completion_offers_every_command_and_no_other(completes, path):
    offered = set(completes(path, "")) - {"--help", "--version"}
    assert offered == set(COMMANDS)


@pytest.mark.parametrize("completes", SHELLS)
def test_completion_offers_every_option_and_no_other(completes, path):
    for command in COMMANDS:
        offered = {option for option in completes(path, command, "-") if option[0] == "-"}
        assert offered == {name + ("=" if value else "") for name, value
                           in options(command).items()}, command


@pytest.mark.parametrize("completes", [bash_completes, fish_completes])
def test_completion_knows_the_values_of_an_option(completes, path):
    assert set(completes(path, "members", "-format", "")) == {"text", "json"}
    assert "/etc" in {value.rstrip("/") for value in completes(path, "agent", "-config-dir", "/et")}
    assert completes(path, "query", "-node", "") == []  # no agent runs: no name, and no error either


@pytest.mark.parametrize("completes", SHELLS)
def test_completion_never_executes_a_member_name(completes, path, tmp_path):
    names = ["$(touch${IFS}ran)", "`touch${IFS}ran`", "web-1", "a;touch${IFS}ran", r"ev\x1bil"]
    serf = tmp_path / "bin" / "serf"
    serf.unlink()
    rows = "\n".join(f"{name}  127.0.0.1:7946  alive  " for name in names)
    serf.write_text(f"#!/bin/sh\n[ $1 = members ] || exec {BINARY} \"$@\"\ncat <<'END'\n{rows}\nEND\n")
    serf.chmod(0o755)
    path["PWD"] = str(tmp_path)
    offered = completes(path, "force-leave", "")
    assert not list(tmp_path.rglob("ran")) and not os.path.exists("ran")
    if completes is not zsh_completes:
        assert "web-1" in offered and len(offered) == len(names) - 1
    if completes is bash_completes:
        assert r"\$\(touch\$\{IFS\}ran\)" in offered


@pytest.mark.parametrize("completes", [bash_completes, fish_completes])
def test_completion_knows_the_services_and_the_command_of_a_job(completes, path, tmp_path):
    serf = tmp_path / "bin" / "serf"
    serf.unlink()
    serf.write_text(f"#!/bin/sh\n[ \"$*\" = services ] || exec {BINARY} \"$@\"\necho 'web  healthy'; echo '$(id)  down'\n")
    serf.chmod(0o755)
    assert completes(path, "services", "") == completes(path, "maint", "-service", "") == ["web"]
    assert "sleep" in completes(path, "run", "backup", "--", "slee")


def test_fish_describes_an_option_by_its_whole_first_sentence(path):
    fish_completes(path, "")  # skips without fish
    script = f"source {COMPLETION}/serf.fish; complete -C 'serf agent -'"
    lines = subprocess.run(["fish", "--no-config", "-c", script], env=path, capture_output=True, text=True,
                           check=True).stdout.splitlines()
    assert "-retry-join=\tSeed node to join in the background, retrying until it responds" in lines
    assert "-encrypt-verify-incoming=\tReject unencrypted gossip" in lines


def test_a_manual_page_refers_to_the_others_by_their_names():
    text = without_roff(made_manual("serf", "1", "commands.md"))
    assert "serf-agent(8)" in text and "configuration.md" not in text


def test_bash_completes_after_the_equals_sign(path):
    assert bash_completes(path, "agent", "-log-level", "=", "de") == ["debug"]
    assert bash_completes(path, "agent", "--log-level", "=") == [
        "trace", "debug", "info", "warn", "err"]


def test_fish_completes_after_the_equals_sign(path):
    assert fish_completes(path, "agent", "-log-level=de") == ["-log-level=debug"]


def test_zsh_takes_the_specifications(path):
    """A zsh on a terminal, since nothing else runs the completion system as a whole."""
    if not shutil.which("zsh"):
        pytest.skip("zsh is not installed: tools/install-packages lint")
    pid, terminal = pty.fork()
    if pid == 0:
        os.execvpe("zsh", ["zsh", "-f", "-i"], {**path, "TERM": "dumb", "PS1": "> "})
    try:
        type_line(terminal, f"fpath=({COMPLETION} $fpath); autoload -Uz compinit; "
                            "bindkey -e; compinit -u -D; print re''ady\n", r"ready\r?\n")
        type_line(terminal, "serf agent -log-level=de\t", r"-log-level=debug")
        type_line(terminal, "\x15serf mem\t", r"serf members ")
        type_line(terminal, "-det\t", r"-detailed ")
        for keys, line in (("query -rol", "query -rolling"), ("run backup -if", "run backup -if-owner"),
                           ("services -al", "services -all"), ("event x", "event x")):
            type_line(terminal, f"\x15serf {keys}\t\x01print -r -- do''ne \n", rf"done serf {line}\r?\n")
        type_line(terminal, "\x15serf run backup -- whoam\t", r"whoami")
    finally:
        os.kill(pid, signal.SIGKILL)
        os.close(terminal)
        os.waitpid(pid, 0)


def type_line(terminal, keys, wanted):
    os.write(terminal, keys.encode())
    seen, deadline = "", time.monotonic() + TIMEOUT_S
    while not re.search(wanted, seen):
        left = deadline - time.monotonic()
        assert left > 0 and select.select([terminal], [], [], left)[0], f"no {wanted} in {seen!r}"
        seen += os.read(terminal, 65536).decode(errors="replace")
