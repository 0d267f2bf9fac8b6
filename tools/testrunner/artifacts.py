"""The artifacts that the project ships, and the test files that need each one.

`make test-packaging` builds and tests the static release. The others take minutes each, and most need root or Debian's
archive, so they belong to `make test-all`."""

import os
import platform
import shutil
from collections.abc import Callable
from dataclasses import dataclass

from testrunner.tally import ALL, Tally, log, run

NO_ARCHIVE = 3  # the exit status of a tool that cannot reach Debian's archive
DIST_IMAGE = "registry.example/team/cserf"


def make(stage: str, command: list[str], needs: tuple[str, ...] = (), root: bool = False) -> Tally:
    """Runs a tool that builds an artifact, or skips it if this machine cannot run it."""
    tally = Tally()
    missing = [program for program in needs if not shutil.which(program)]
    if missing or root and os.geteuid() != 0:
        tally.skips.append((stage, f"not installed: {', '.join(missing)}" if missing else "building it needs root"))
        return tally
    result = run(command)
    if result.returncode == NO_ARCHIVE:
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


def images() -> Tally:
    other = "amd64" if platform.machine() == "aarch64" else "arm64"
    command = ["sh", "-c", f"tools/build-image && tools/build-image {other} && tools/build-tutorial-image"]
    return with_last_release("images", make("image", command, ("podman", "mmdebstrap"), root=True))


def dist() -> Tally:
    """Runs the release workflow's target. The build of the packages has already run their unit tests."""
    command = ["env", "DEB_BUILD_OPTIONS=nocheck", "make", "--no-print-directory", "dist", f"IMAGE={DIST_IMAGE}"]
    return make("dist", command, ("podman", "mmdebstrap", "dh"), root=True)


@dataclass(frozen=True)
class Artifact:
    make: Callable[[], Tally]
    tests: tuple[str, ...]          # base names of the files that test it; they run only where it is built
    users: tuple[str, ...] = ()     # other files that use it, and so wait for it if it is being built
    after: tuple[str, ...] = ()     # artifacts that share build directories with it


ARTIFACTS = {
    "release": Artifact(lambda: make("release", ["tools/build-release"]), ("test_release.py",),
                        users=("test_image_root.py", "test_service_manager.py")),
    "arm64": Artifact(lambda: make("arm64", ["tools/build-release", "arm64"], ("aarch64-linux-gnu-gcc", "mmdebstrap")),
                      ("test_release_arm64.py",)),
    "armhf": Artifact(lambda: make("armhf", ["tools/build-release", "armhf"], ("arm-linux-gnueabihf-gcc", "mmdebstrap")),
                      ("test_release_armhf.py",)),
    "packages": Artifact(packages, ("test_packages.py", "test_production.py")),
    "image": Artifact(images, ("test_compose.py", "test_dockerfile.py", "test_image.py", "test_image_root.py",
                               "test_real_applications.py", "test_real_cluster.py")),
    "dist": Artifact(dist, ("test_dist.py",), after=("release", "arm64", "armhf", "packages")),
}
