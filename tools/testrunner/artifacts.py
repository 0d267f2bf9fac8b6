"""Builds the artifacts that the project ships. A test file names the one that it needs with the marker `artifact`.

`make test-packaging` builds and tests the static release. The others take minutes each, and most need root or Debian's
archive, so they belong to `make test-all`."""

import os
import platform
import shutil
from collections.abc import Callable

from testrunner.tally import ALL, Tally, log, run

UNAVAILABLE = 3  # the exit status of a tool that cannot reach Debian's archive, or a commit in the history
DIST_IMAGE = "registry.example/team/cserf"


def make(stage: str, command: list[str], needs: tuple[str, ...] = (), root: bool = False) -> Tally:
    """Runs a tool that builds an artifact, or skips it if this machine cannot run it."""
    tally = Tally()
    missing = [program for program in needs if not shutil.which(program)]
    if missing or root and os.geteuid() != 0:
        tally.skips.append((stage, f"not installed: {', '.join(missing)}" if missing else "building it needs root"))
        return tally
    result = run(command)
    if result.returncode == UNAVAILABLE:
        tally.skips.append((stage, " ".join(result.stdout.split())))
    elif result.returncode != 0:
        tally.fail(stage, stage, result.stdout)
    else:
        log("    " + result.stdout.strip().replace("\n", "\n    "))
    return tally


def with_last_release(what: str, tally: Tally) -> Tally:
    """Also builds the packages or images of the last release, which the slow upgrade tests start from."""
    if ALL and not tally.failures and not tally.skips and (result := run(["tools/build-released", what])).returncode != 0:
        tally.skips.append((f"{what} of the last release", " ".join(result.stdout.split()[-30:])))
    return tally


def packages() -> Tally:
    """Builds the Debian packages, and prepares the minimal Debian that the tests install them in."""
    tally = with_last_release("packages", make("packages", ["tools/build-deb"], ("dpkg-buildpackage", "dh")))
    if not tally.failures and not tally.skips:
        result = run(["tools/debian-root"])
        if result.returncode != 0:
            tally.skips.append(("packages: a Debian to install them in",
                                " ".join(result.stdout.split()) or "tools/debian-root failed"))
    return tally


def machines() -> Tally:
    """Builds what the README's machines need. `make test` has run the unit tests. Nothing is ever skipped here."""
    if os.geteuid() != 0:
        return Tally().fail("machines", "machines", "booting a machine needs root; run: sudo make test-machines")
    return make("machines", ["sh", "-c", "DEB_BUILD_OPTIONS=nocheck tools/build-deb && tools/debian-root server || exit 1"])


def images() -> Tally:
    other = "amd64" if platform.machine() == "aarch64" else "arm64"
    command = ["sh", "-c", f"tools/build-image && tools/build-image {other} && tools/build-tutorial-image && "
                           "tools/podman-build --tag cserf-haproxy:example examples/pod-proxy"]
    return with_last_release("images", make("image", command, ("podman", "mmdebstrap"), root=True))


def dist() -> Tally:
    """Runs the release workflow's target. The build of the packages has already run their unit tests."""
    command = ["env", "DEB_BUILD_OPTIONS=nocheck", "make", "--no-print-directory", "dist", f"IMAGE={DIST_IMAGE}"]
    return make("dist", command, ("podman", "mmdebstrap", "dh"), root=True)


def cross_compiled(architecture: str, compiler: str) -> Tally:
    return make(architecture, ["tools/build-release", architecture], (compiler, "mmdebstrap"))


ARTIFACTS: dict[str, Callable[[], Tally]] = {
    "release": lambda: make("release", ["tools/build-release"]),
    "arm64": lambda: cross_compiled("arm64", "aarch64-linux-gnu-gcc"),
    "armhf": lambda: cross_compiled("armhf", "arm-linux-gnueabihf-gcc"),
    "packages": packages, "image": images, "dist": dist}
AFTER = {"dist": ("release", "arm64", "armhf", "packages")}  # It shares their build directories.
