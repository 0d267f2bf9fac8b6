"""Builds with Meson, and counts the tests inside its test programs."""

import json
import os
import re
import shutil
import time
from collections.abc import Sequence

from testrunner import stalls
from testrunner.tally import ROOT, Tally, run

MESON = shutil.which("meson", path=f"/usr/bin:{os.environ.get('PATH', '')}") or "meson"
SANITIZED = "build-asan"
# Under sanitizers, little optimization halves the time of the compiler. Their reports need lines, but no variables.
OPTIONS = {"build": ("-Dwerror=true",),
           SANITIZED: ("-Db_sanitize=address,undefined", "-Db_lundef=false", "-Doptimization=1", "-Dc_args=-g1")}
SANITIZERS = {
    "ASAN_OPTIONS": "detect_leaks=1:abort_on_error=0:halt_on_error=1",
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
}
PATIENCE = "10"  # times the limit of each program, since the machine has other work


def build(folder: str, *targets: str) -> Tally:
    """Counts nothing unless it fails."""
    if not os.path.exists(os.path.join(ROOT, folder, "build.ninja")):
        result = run([MESON, "setup", folder, *OPTIONS[folder]])
        if result.returncode != 0:
            return Tally().fail(f"{folder}: the configuration", "build", result.stdout)
    result = run(["ninja", "-C", folder, *targets])
    return Tally() if result.returncode == 0 else Tally().fail(f"{folder}: the build", "build", result.stdout)


def unit_tests(folder: str, only: Sequence[str] = ()) -> Tally:
    """Those that are built there, or the named programs. Programs that fail run again if this process got its
    CPU late meanwhile."""
    tallies: dict[str, Tally] = {}
    repeated: list[str] = []
    for tries in range(stalls.TRIES, 0, -1):
        began = time.monotonic()
        programs, output = run_programs(folder, only)
        if not programs:
            return Tally().fail(f"{folder}: no unit test ran", "unit", output)
        tallies.update({program["name"]: read_program(folder, program) for program in programs})
        only = [name.split()[-1] for name, tally in tallies.items() if tally.failures]
        late = stalls.worst_since(began)
        if not only or late < stalls.STALLED_S or tries == 1:
            break
        repeated += [f"{folder}: {name} failed while the machine stood still for {late:.1f} s" for name in only]
    total = Tally(repeated=repeated)
    for tally in tallies.values():
        total.add(tally)
    return total


def run_programs(folder: str, only: Sequence[str]) -> tuple[list[dict[str, str]], str]:
    """What Meson's log says about each program, and what Meson printed."""
    log = os.path.join(ROOT, folder, "meson-logs", "testlog.json")
    if os.path.exists(log):
        os.unlink(log)
    result = run([MESON, "test", "-C", folder, "--no-rebuild", "--timeout-multiplier", PATIENCE, *only],
                 {**SANITIZERS, "CMOCKA_MESSAGE_OUTPUT": "TAP"})
    try:
        with open(log, encoding="utf-8") as lines:
            return [json.loads(line) for line in lines], result.stdout
    except FileNotFoundError:
        return [], result.stdout


def read_program(folder: str, program: dict[str, str]) -> Tally:
    """Counts the tests inside one test program by their TAP lines; the program is one test where
    there are none."""
    name, again = f"{folder}: {program['name']}", f"unit {folder} {program['name'].split()[-1]}"
    output = program.get("stdout", "") + program.get("stderr", "")
    tally = Tally()
    planned = None
    for line in output.splitlines():
        match = re.match(r"(not )?ok (?:\d+ )?-? ?(.*)$", line)
        if match and (skip := re.search(r"#\s*SKIP\s*(.*)$", line, re.IGNORECASE)):
            title = match[2].split("#")[0].strip()  # cmocka puts it behind the word instead
            tally.skips.append((f"{name}: {title or skip[1].strip()}",
                                skip[1].strip() if title else "its precondition does not hold"))
        elif match and match[1]:
            tally.fail(f"{name}: {match[2]}", again, output)
        elif match:
            tally.passed += 1
        elif plan := re.match(r"1\.\.(\d+)", line):
            planned = (planned or 0) + int(plan[1])
    seen = tally.passed + len(tally.failures) + len(tally.skips)
    good = program["result"] in ("OK", "EXPECTEDFAIL")
    if program["result"] == "SKIP":
        tally.skips.append((name, output.strip().splitlines()[-1] if output.strip() else "skipped"))
    elif not good and not tally.failures or planned is not None and seen < planned:
        tally.fail(f"{name} ended with {program['result']} ({program.get('returncode')})", again, output)
    elif good and planned is None and not seen:
        tally.passed += 1
    return tally
