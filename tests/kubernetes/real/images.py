"""The container images, as archives that containerd imports."""

import hashlib
import io
import json
import os
import tarfile

from containers import podman

PAUSE = "pause:1"
PAUSE_PROGRAM = "/bin/busybox"  # of the package busybox-static
MACHINES = {"x86_64": "amd64", "aarch64": "arm64"}


def write_all(directory, names):
    """NAME@TAG.tar for each image: podman writes no file with a colon in its name."""
    for name in names:
        # Compressing a Debian-based image takes minutes beside the other tests, and each node would have to undo it.
        saved = podman("save", "--quiet", "--uncompressed", "--format=oci-archive", "--output", _archive(directory, name), name)
        assert saved.returncode == 0, saved.stderr
    _write_pause(_archive(directory, PAUSE))


def _archive(directory, image):
    return directory / f"{image.replace(':', '@')}.tar"


def _write_pause(path):
    """The image that holds a pod's namespaces: a process that waits. It has no name within the archive:
    an image whose index and manifest share a name is two, and the garbage collector takes the first."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as tar:
        tar.add(PAUSE_PROGRAM, "busybox")
    digest = hashlib.sha256(layer.getvalue()).hexdigest()
    configuration = {"os": "linux", "architecture": MACHINES[os.uname().machine],
                     "config": {"Entrypoint": ["/busybox", "sleep", "infinity"]},
                     "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}
    manifest = [{"Config": "config.json", "RepoTags": [], "Layers": ["layer.tar"]}]
    with tarfile.open(path, "w") as tar:
        for name, content in (("layer.tar", layer.getvalue()),
                              ("config.json", json.dumps(configuration).encode()),
                              ("manifest.json", json.dumps(manifest).encode())):
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
