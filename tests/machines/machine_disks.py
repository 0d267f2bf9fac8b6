"""Machines whose root file system is a disk image."""

import contextlib
import shutil

from disk_image import mounted_image
from machine import must


@contextlib.contextmanager
def root_on_image(machine, kind="ext4", size="2G"):
    """Moves a machine from installed() to an image, boots it, and yields its DiskImage. The machine is off afterward."""
    (machine.root / "etc/dpkg/dpkg.cfg.d/no-sync").unlink()
    # The journal stays in memory, because it would take and release space at times of its own.
    shutil.rmtree(machine.root / "var/log/journal")
    files = machine.root.rename(machine.root.with_suffix(".files"))
    with mounted_image(machine.root, kind, size) as disk:
        must("cp", "--archive", "--no-target-directory", files, machine.root)
        shutil.rmtree(files)
        try:
            machine.boot()
            disk.sync()
            yield disk
        finally:
            machine.power_off(graceful=False)


def cut_power(machine, disk):
    """Boots the machine again with only what had reached its disk."""
    with disk.power_cut():
        machine.power_off(graceful=False)
    machine.boot()
