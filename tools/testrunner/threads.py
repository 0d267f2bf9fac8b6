"""Runs the unit tests that start threads under ThreadSanitizer.

That sanitizer cannot be combined with AddressSanitizer, so it has a build directory of its own. Only these programs
are built there, without optimization, which keeps the stage under a minute of CPU time."""

import json
import os
import shutil
import tempfile
from typing import Any

from testrunner.tally import ROOT, Tally, run
from testrunner.unit import THREAD_SANITIZED, build, unit_tests

# The sources under tests/unit of the programs in which cserf starts a thread, or is used from several.
THREADED = (
    "agent/log/test_log.c",
    "agent/test_agent.c",
    "agent/state/test_state_file.c",
    "lib/test_lib_member.c",
    "node/test_node.c",
    "node/test_snapshot_file.c",
    "os/test_background.c",
    "os/test_child_threads.c",
    "os/test_persistent_file.c",
)
PROBE_RUNS = 5  # With too much address space randomization, the sanitizer fails to start only some of the time.


def find_wrapper() -> tuple[list[str] | None, str]:
    """Returns the command prefix with which a sanitized program starts on this machine, or None and the reason."""
    with tempfile.TemporaryDirectory() as directory:
        source, program = os.path.join(directory, "probe.c"), os.path.join(directory, "probe")
        with open(source, "w", encoding="ascii") as file:
            file.write("int main(void) { return 0; }\n")
        if run([*os.environ.get("CC", "cc").split(), "-fsanitize=thread", source, "-o", program]).returncode != 0:
            return None, "the compiler does not support -fsanitize=thread"
        # Turning randomization off helps older sanitizers on newer kernels, but containers may forbid it.
        output = ""
        for wrapper in ([["setarch", "-R"]] if shutil.which("setarch") else []) + [[]]:
            results = [run([*wrapper, program]) for _ in range(PROBE_RUNS)]
            failures = [result for result in results if result.returncode != 0]
            if not failures:
                return wrapper, ""
            output = " ".join(failures[0].stdout.split()) or f"exit status {failures[0].returncode}"
        return None, f"this kernel cannot run it: {output}"


def programs() -> dict[str, str]:
    """Returns {Meson's name of the test: its program}, for the sources in THREADED."""
    def read(name: str) -> list[dict[str, Any]]:
        with open(os.path.join(ROOT, THREAD_SANITIZED, "meson-info", name), encoding="utf-8") as file:
            return list(json.load(file))

    sources = {os.path.join(ROOT, "tests", "unit", path) for path in THREADED}
    built = {target["filename"][0] for target in read("intro-targets.json")
             if any(sources.intersection(group.get("sources", ())) for group in target["target_sources"])}
    return {test["name"]: os.path.relpath(test["cmd"][0], os.path.join(ROOT, THREAD_SANITIZED))
            for test in read("intro-tests.json") if test["cmd"][0] in built}


def threaded_tests() -> Tally:
    """Builds and runs the programs. A data race fails its program."""
    wrapper, reason = find_wrapper()
    if wrapper is None:
        return Tally(skips=[("ThreadSanitizer", reason)])
    configured = build(THREAD_SANITIZED, "build.ninja")
    if configured.failures:
        return configured
    found = programs()
    if len(found) < len(THREADED):
        return Tally().fail("ThreadSanitizer: a file in THREADED has no test program", "tsan", f"found: {sorted(found)}")
    built = build(THREAD_SANITIZED, *found.values())
    return built if built.failures else unit_tests(THREAD_SANITIZED, list(found), wrapper)
