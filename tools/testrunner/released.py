"""Runs the tests of the last release against the current program, to show that nothing released has changed.

The tests come from git, in the layout that they had then. They are changed only as tests/accepted_differences.txt says,
where a reviewer sees each change, and to know the fields that the HTTP API has gained.

They run in two copies of that release. One keeps its manifests, which must still work with the current program. The
other gets the current manifests, charts and alert rules, for the tests of those. Tests that install a package get the
current one.

A file that is identical to today's, together with all its inputs, is left to today's copy (see inputs.py)."""

import ast
import dataclasses
import enum
import fnmatch
import json
import os
import re
import shutil
import sys
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from pathlib import Path

from testrunner import artifacts, inputs, suites
from testrunner.schedule import Job
from testrunner.source import source_files
from testrunner.tally import ALL, ROOT, Tally, log, run

ACCEPTED = os.path.join(ROOT, "tests", "accepted_differences.txt")
# These files test that release's source tree, developer tools or artifacts, and not the program.
NOT_OF_THE_PROGRAM = ("tests/lint/*", *(f"*/test_{name}.py" for name in """
    accepted_differences alerts assertions base_and_chart build_flags build_released chart* client_packages compose
    dependencies dist dockerfile image* install* manifests mechanisms mutate other_systems protocol_pages publishing real_*
    release release_archive release_arm* release_check release_files released_* run_fuzzers run_tests* scenarios simulator
    tarball_script upgrade_script upgrades walkthrough written_settings""".split()))
# In this file, only the tests with this fixture install a package. The others compare it with the source, or run make.
PACKAGE_TESTS, INSTALLING_FIXTURE = "tests/packaging/test_packages.py", "debian"
EARLIER_PROGRAM = "program of the release before the last"
EARLIER_PACKAGES = "packages of the release before the last"
MANIFESTS = ("kubernetes", "packaging/serf.rules.yml")
OF_THE_MANIFESTS = tuple(f"*/test_{name}.py" for name in """
    alerts base_and_chart chart* manifests monitoring prometheus_alerts sidecar sidecar_keyring sidecar_policies
    sidecar_sharing third_party_chart upgrades""".split())
# These tests fail for any later version, because they compare its number or its complete list of symbols.
OF_THAT_VERSION = ("test_what_is_installed_is_what_pkg_config_says", "test_the_library_shows_its_own_names_only",
                   "test_a_meson_subproject_provides_the_library_and_nothing_else")
OPENAPI = "docs/openapi.json"
LIBRARY = "tests/packaging/test_released_library.py"  # builds that release's C tests against the current libcserf
OUTPUT = "tests/packaging/test_released_output.py"  # compares what that release and this one print
OUTPUT_PREFIX = "output "  # of the accepted differences that only that file reads


class Unchanged(enum.Enum):
    """What happens to a released file that is the same test as today's."""
    RUN = enum.auto()
    SKIP = enum.auto()  # for a run that includes all of today's tests anyway
    REPLACE = enum.auto()  # Today's copy takes its place, so that a saved result of that copy counts.


def accepted(path: str = ACCEPTED) -> tuple[str, list[tuple[str, str]]]:
    """Returns the commit of the last release, and its accepted differences as (place, reason)."""
    with open(path, encoding="utf-8") as file:
        release, *lines = [line.strip() for line in file if line.strip() and not line.startswith("#")]
    entries = [re.split(r"\s{2,}", line, maxsplit=1) for line in lines]
    return release.split()[-1], [(place, "".join(reason)) for place, *reason in entries]


def without_statement(source: str, line: int) -> str:
    """Replaces the statement of a test that begins on this line with `pass`. Every other statement keeps its line."""
    text = source.splitlines(keepends=True)
    tests = [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")]
    for node in (node for test in tests for node in ast.walk(test) if node is not test):
        if isinstance(node, ast.stmt) and node.lineno == line:
            end = node.end_lineno or line
            text[line - 1:end] = [" " * node.col_offset + "pass\n"] + ["\n"] * (end - line)
            return "".join(text)
    raise ValueError("no statement of a test begins there; code that several tests share cannot be excused")


def reworded(source: str, change: str, frozen: Sequence[str]) -> str:
    """Applies `OLD => NEW` to the string literals of a module. The `frozen` log lines must stay as they are."""
    old, arrow, new = change.partition(" => ")
    if not arrow:
        raise ValueError("a rewording has the form OLD => NEW")
    module = ast.parse(source)
    literals = [node for node in ast.walk(module) if isinstance(node, ast.Constant) and isinstance(node.value, str)
                and old in node.value]
    if not literals:
        raise ValueError(f"no string in that file contains '{old}'")
    for node in literals:
        before, node.value = node.value, node.value.replace(old, new)
        if changed := [line for line in frozen if line in before and line not in node.value or before in line]:
            raise ValueError(f"users search their logs for '{changed[0]}', so it cannot be reworded")
    return ast.unparse(module)


def with_line_reworded(page: str, line: int, change: str) -> str:
    """Applies `OLD => NEW` to a whole line of sample output in the manual."""
    lines, (old, _, new) = page.split("\n"), change.partition(" => ")
    if lines[line - 1:line] != [old]:
        raise ValueError(f"that line is not '{old}'")
    return "\n".join([*lines[:line - 1], new, *lines[line:]])


def add_new_fields(released: object, current: object) -> None:
    """Copies into a released OpenAPI description the properties that it lacks. Everything that it has stays."""
    if isinstance(released, list) and isinstance(current, list):
        for pair in zip(released, current):
            add_new_fields(*pair)
    elif isinstance(released, dict) and isinstance(current, dict):
        for key in released.keys() & current.keys():
            add_new_fields(released[key], current[key])
            if key in ("properties", "schemas"):  # A new property may refer to a new schema.
                released[key] = {**current[key], **released[key]}


def bring_up_to_date(tree: str, differences: Collection[tuple[str, str]]) -> None:
    """Applies the accepted differences to the tests in `tree`. Exits if one of them does not fit."""
    frozen = Path(tree, "tests/lint/log_lines.txt").read_text("utf-8").splitlines()[1:]
    # Rewording moves lines, so it comes last.
    for place, reason in sorted(differences, key=lambda entry: entry[1].startswith("reworded: ")):
        if place.startswith(OUTPUT_PREFIX):
            continue
        name, _, line = place.partition(":")
        path = Path(tree, name)
        try:
            if reason.startswith("reworded: "):
                text, change = path.read_text("utf-8"), reason.removeprefix("reworded: ")
                path.write_text(with_line_reworded(text, int(line or 0), change) if path.suffix == ".md" else
                                reworded(text, change, frozen), "utf-8")
            elif not line.startswith(":"):
                path.write_text(without_statement(path.read_text("utf-8"), int(line or 0)), "utf-8")
        except (OSError, ValueError) as error:
            sys.exit(f"tests/accepted_differences.txt: {place}: {error}")
    if (path := Path(tree, OPENAPI)).exists():
        description = json.loads(path.read_bytes())
        add_new_fields(description, json.loads(Path(ROOT, OPENAPI).read_bytes()))
        if description != json.loads(path.read_bytes()):  # Otherwise it would look changed to the tests that read it.
            path.write_text(json.dumps(description), "utf-8")


def version_of(tree: str) -> bytes:
    return Path(tree, "meson.build").read_bytes().partition(b"  version: '")[2].partition(b"'")[0]


def use_current_manifests(tree: str) -> None:
    """Replaces the MANIFESTS in `tree` with the current ones, under the version number that its tests expect."""
    current, expected = re.compile(rb"(?<![\d.])%b(?!\.?\d)" % re.escape(version_of(ROOT))), version_of(tree)
    for name in MANIFESTS:
        source, copy = Path(ROOT, name), Path(tree, name)
        if source.is_dir():
            shutil.rmtree(copy)
            shutil.copytree(source, copy)
        else:
            shutil.copy(source, copy)
        for path in filter(Path.is_file, [copy, *copy.rglob("*")]):
            path.write_bytes(current.sub(expected, path.read_bytes()))


def predecessor(tree: str) -> str:
    return accepted(os.path.join(tree, "tests", "accepted_differences.txt"))[0]


def keep_predecessor(tree: str) -> None:
    """Released tests expect what they call the last release to lack their new features, so it must stay the same commit."""
    commit = predecessor(tree)
    for path in Path(tree).glob("tests/*/*.py"):
        if path.parent.name != "tools":
            text = path.read_text("utf-8").replace("= accepted()[0]", f"= '{commit}'")
            path.write_text(re.sub("released-packages(?!-)", f"released-packages-{commit[:7]}", text), "utf-8")


def installing_tests(tree: str) -> tuple[str, ...]:
    module = ast.parse(Path(tree, PACKAGE_TESTS).read_bytes())
    tests = tuple(f"{PACKAGE_TESTS}::{node.name}" for node in module.body if isinstance(node, ast.FunctionDef)
                  and node.name.startswith("test_") and INSTALLING_FIXTURE in [argument.arg for argument in node.args.args])
    if not tests:
        sys.exit(f"no released test in {PACKAGE_TESTS} has the fixture '{INSTALLING_FIXTURE}'; update {__file__}")
    return tests


def matches(path: str, patterns: Sequence[str]) -> bool:
    return any(fnmatch.fnmatch(path, pattern) for pattern in patterns)


def unpack(commit: str, tree: str, differences: Collection[tuple[str, str]]) -> bool:
    """Prepares `tree` for running the tests of that commit. Returns false if this clone does not have it."""
    shutil.rmtree(tree, ignore_errors=True)
    os.makedirs(tree)
    run(["sh", "-c", 'git archive "$0" | tar -x --no-same-owner -C "$1"', commit, tree])
    if not os.path.isdir(os.path.join(tree, "tests")):
        return False
    # They use the current build, and some read earlier releases from the history.
    for name in ("build", ".git"):
        os.symlink(os.path.join(ROOT, name), os.path.join(tree, name))
    bring_up_to_date(tree, differences)
    keep_predecessor(tree)
    return True


def changed_inputs(files: Sequence[suites.Selection]) -> dict[suites.Selection, str | None]:
    """Returns for each released file an input that has changed since, or None if there is none."""
    current = source_files()
    if not current:
        return {file: "the list of today's files, which git cannot provide" for file in files}
    comparisons = {tree: inputs.Comparison(tree, ROOT, current) for tree in {file.tree for file in files}}
    return {file: comparisons[file.tree].changed_input(file.path) for file in files}


def explanation(changes: dict[suites.Selection, str | None]) -> Iterator[str]:
    """Returns lines that say which files are skipped, and why each of the others is not."""
    skipped = [file for file in changes if not changes[file]]
    yield (f"Skipping {len(skipped)} of the last release's {len(changes)} test files, because they and all their inputs are "
           "unchanged. Today's copies cover them. FRESH=1 runs them all.")
    groups: dict[str, list[str]] = {}
    for file, changed in changes.items():
        reason = ("skipped" if not changed else "runs, because it has changed" if changed == file.path else
                  f"runs, because of a change to {changed}")
        groups.setdefault(reason, []).append(file.path.removeprefix("tests/"))
    for reason, paths in sorted(groups.items()):
        yield f"    {reason}: {' '.join(dict.fromkeys(paths))}"


def jobs(only: Sequence[str] = (), unchanged: Unchanged = Unchanged.RUN) -> Iterator[Job]:
    """Returns the jobs for all tests of the last release, or only for those given as PATH or PATH::TEST."""
    commit, differences = accepted()
    program_tree = os.path.join(ROOT, "build", f"released-{commit[:7]}")
    manifests_tree = f"{program_tree}-manifests"
    if not all(unpack(commit, tree, differences) for tree in (program_tree, manifests_tree)):
        name, reason = "tests of the last release", f"this clone does not have the commit {commit}"
        yield Job(name, lambda: Tally(skips=[(name, reason)]))
        return
    use_current_manifests(manifests_tree)
    os.symlink(os.path.join(ROOT, "dist"), os.path.join(program_tree, "dist"))
    paths = suites.files(program_tree)
    files = [suites.Selection(path, tree=program_tree, origin="of the last release",
                              tests=installing_tests(program_tree) if path == PACKAGE_TESTS else ())
             for path in paths if not matches(path, (*NOT_OF_THE_PROGRAM, OUTPUT))]
    files += [suites.Selection(path, tree=manifests_tree, origin="of the last release, on the current manifests")
              for path in paths if matches(path, OF_THE_MANIFESTS)]
    if unchanged is not Unchanged.RUN and not only:
        changes = changed_inputs(files)
        log("\n".join(explanation(changes)))
        files = [file for file in files if changes[file]]
        if unchanged is Unchanged.REPLACE:
            for file in {dataclasses.replace(file, tree=ROOT, origin="") for file in changes if not changes[file]}:
                yield from suites.jobs_of_file(file, slow=includes_slow_tests(file))
    found = [job for file in files for job in jobs_of_file(file, only, dict(differences))]
    if only and not found:
        sys.exit(f"tools/run-tests: '{' '.join(only)}' names no test of the last release; give one PATH or PATH::TEST")
    for name, what, needs, after in ((EARLIER_PACKAGES, "packages", ("dh",), ()),
                                     (EARLIER_PROGRAM, "program", (), (EARLIER_PACKAGES,))):
        if any(name in job.after for job in found):
            command = ["tools/build-released", what, predecessor(program_tree)]
            yield Job(name, partial(artifacts.make, "released", command, needs), cpu_bound=True, after=after)
    yield from found


def includes_slow_tests(file: suites.Selection) -> bool:
    """Nearly every test that installs a package is slow, so those run even outside `make test-all`."""
    return ALL or suites.needs_packages(file.path, file.tree)


def jobs_of_file(file: suites.Selection, only: Sequence[str], reasons: dict[str, str]) -> Iterator[Job]:
    if not only or file.path in only:
        found = list(suites.jobs_of_file(file, slow=includes_slow_tests(file) or bool(only)))
    else:
        chosen = [test for test in only if test.partition("::")[0] == file.path]
        found = [suites.job_of_tests(file, chosen)] if chosen else []
    text = suites.text_of(Path(file.tree, file.path))
    earlier = [name for name, pattern in ((EARLIER_PACKAGES, "released-packages|previous_package"),
                                          (EARLIER_PROGRAM, "previous_release")) if re.search(pattern, text)]
    for job in found:
        runner = partial(without_accepted, job.run_without or job.run, reasons)
        yield dataclasses.replace(job, run=runner, run_without=runner if job.run_without else None, after=(*job.after, *earlier))


def without_accepted(run_job: Callable[..., Tally], reasons: dict[str, str], *arguments: object) -> Tally:
    """Runs the job, and counts its accepted failures as skipped."""
    tally = run_job(*arguments)
    output = next((failure.output for failure in tally.failures if failure.output), "")
    kept = []
    for failure in tally.failures:
        test = failure.name.replace(": ", "::", 1)
        if test.endswith(OF_THAT_VERSION):
            continue
        if reason := reasons.get(test) or reasons.get(test.split("[")[0]):
            tally.skips.append((f"last release: {failure.name}", f"accepted {reason}"))
        else:
            kept.append(failure)
    for failure in kept + tally.retried:
        failure.name, failure.rerun = f"last release: {failure.name}", f"released {failure.rerun.split(' ', 2)[-1]}"
    if kept and not kept[0].output:  # Only the first failure of a job has the output.
        kept[0].output = output
    tally.failures = kept
    return tally
