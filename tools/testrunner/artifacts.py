"""Builds the artifacts that the project ships. A test file names the one that it needs with the marker `artifact`.

`make test-packaging` builds and tests the static release. The others take minutes each, and most need root or Debian's
archive, so they belong to `make test-all`."""

import glob
import os
import platform
import shutil
from collections.abc import Callable

from testrunner import reaper, source
from testrunner.tally import ALL, ROOT, Tally, log, run

UNAVAILABLE = 3  # the exit status of a tool that cannot reach Debian's archive, or a commit in the history
DIST_IMAGE = "registry.example/team/cserf"


def make(stage: str, command: list[str], needs: tuple[str, ...] = (), root: bool = False, reap: bool = True) -> Tally:
    """Runs a tool that builds an artifact, or skips it if this machine cannot run it. With `reap`, the tool ends with
    the runner, so that it cannot write into the directories of the next attempt."""
    tally = Tally()
    missing = [program for program in needs if not shutil.which(program)]
    if missing or root and os.geteuid() != 0:
        tally.skips.append((stage, f"not installed: {', '.join(missing)}" if missing else "building it needs root"))
        return tally
    result = run([*reaper.launcher(), *command] if reap else command)
    if result.returncode == UNAVAILABLE:
        tally.skips.append((stage, " ".join(result.stdout.split())))
    elif result.returncode != 0:
        tally.fail(stage, stage, result.stdout)
    elif result.stdout.strip():
        log("    " + result.stdout.strip().replace("\n", "\n    "))
    return tally


def then(tally: Tally, stage: str, *command: str) -> Tally:
    """Runs the next tool for an artifact, unless the previous one has failed or was skipped."""
    if tally.failures or tally.skips:
        return tally
    tally = make(stage, list(command), ("mmdebstrap",), root=True)
    for failure in tally.failures:
        failure.command = " ".join(command)
    return tally


def with_last_release(tally: Tally, stage: str, what: str) -> Tally:
    """Also builds the packages or images of the last release, which the slow upgrade tests start from."""
    return then(tally, stage, "tools/build-released", what) if ALL else tally


def packages() -> Tally:
    """Builds the Debian packages, and prepares the minimal Debian that the tests install them in."""
    tally = with_last_release(make("packages", ["tools/build-deb"], ("dpkg-buildpackage", "dh")), "packages", "packages")
    return then(tally, "packages", "tools/debian-root")


def machines(optimized: bool = True) -> Tally:
    """Builds what the README's machines need. `make test` has run the unit tests. Nothing is ever skipped here."""
    if os.geteuid() != 0:
        return Tally().fail("machines", "machines", "booting a machine needs root; run: sudo make test-machines")
    options = "nocheck" if optimized else "nocheck noopt"
    return make("machines", ["sh", "-c", f"DEB_BUILD_OPTIONS='{options}' tools/build-deb && tools/debian-root server || exit 1"])


def images() -> Tally:
    other = "amd64" if platform.machine() == "aarch64" else "arm64"
    command = ["sh", "-c", f"tools/build-image && tools/build-image {other} && tools/build-tutorial-image && "
                           "tools/podman-build --tag cserf-haproxy:example examples/pod-proxy"]
    return with_last_release(make("image", command, ("podman", "mmdebstrap"), root=True), "image", "images")


def dist() -> Tally:
    """Runs the release workflow's target. The build of the packages has already run their unit tests."""
    command = ["env", "DEB_BUILD_OPTIONS=nocheck", "make", "--no-print-directory", "dist", f"IMAGE={DIST_IMAGE}"]
    return make("dist", command, ("podman", "mmdebstrap", "dh"), root=True)


def cross_compiled(architecture: str, compiler: str) -> Tally:
    return make(architecture, ["tools/build-release", architecture], (compiler, "clang-22", "mmdebstrap"))


ARTIFACTS: dict[str, Callable[[], Tally]] = {
    "release": lambda: make("release", ["tools/build-release"]),
    "arm64": lambda: cross_compiled("arm64", "aarch64-linux-gnu-gcc"),
    "armhf": lambda: cross_compiled("armhf", "arm-linux-gnueabihf-gcc"),
    "packages": packages, "image": images, "dist": dist}
AFTER = {"dist": ("release", "arm64", "armhf", "packages")}  # It shares their build directories.
OUTPUTS = {"release": "dist/serf", "arm64": "dist/serf-arm64", "armhf": "dist/serf-armhf", "packages": "dist/*.deb",
           "image": "dist/*.tar", "dist": "dist/release/SHA256SUMS"}


def fingerprint(name: str) -> str:
    """Changes whenever the artifact has to be built again. No artifact depends on the pytest files."""
    inputs, outputs = source.current(without="tests/*.py"), glob.glob(OUTPUTS[name], root_dir=ROOT)
    return f"{inputs} {source.of_files(outputs)}" if inputs and outputs else ""
