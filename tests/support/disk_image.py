"""File systems in image files, which a test can fill or cut the power to. They need root."""

import contextlib
import errno
import fcntl
import os
import shutil
import struct
import subprocess

import pytest

from namespace import can_switch_user, enter_private_mounts

BLOCK = 4096
# On ext4, no blocks are reserved for root, so that root and the agent run out of space together.
MKFS_OPTIONS = {"ext4": ["-b", str(BLOCK), "-m", "0"], "xfs": []}
FS_IOC_SHUTDOWN, WITHOUT_LOG_FLUSH = 0x8004587D, 2  # see ioctl_xfs_goingdown(2); ext4 has it too


class DiskImage:
    """A file system that is mounted at `place`. Get one from mounted_image()."""

    def __init__(self, place):
        self.place, self.image, self.filler = place, place.with_name(f"{place.name}.img"), place / "filler"

    def mount(self):
        self.place.mkdir()
        subprocess.run(["mount", "-o", "loop", self.image, self.place], check=True)

    def unmount(self):
        subprocess.run(["umount", self.place], check=True)
        self.place.rmdir()  # This also detaches it from the namespaces that have inherited it.

    def sync(self):
        subprocess.run(["sync", "--file-system", self.place], check=True)

    def fill(self, free_blocks=0):
        """Takes all the space but that, as a log would. It can be called again with another number."""
        assert self.place.is_mount()
        with open(self.filler, "ab") as file:
            for size in (4096 * BLOCK, 64 * BLOCK, BLOCK, BLOCK):
                self.sync()  # which releases the space that was reserved for unwritten data
                with pytest.raises(OSError) as full:
                    while True:
                        os.posix_fallocate(file.fileno(), self.filler.stat().st_size, size)
                assert full.value.errno == errno.ENOSPC
            file.truncate(self.filler.stat().st_size - free_blocks * BLOCK)
        self.sync()

    def free(self):
        self.filler.unlink()
        self.sync()

    @contextlib.contextmanager
    def power_cut(self):
        """Loses whatever has not been synced. The block must end every process that uses the disk, which then returns."""
        assert self.place.is_mount()
        directory = os.open(self.place, os.O_RDONLY)
        try:
            fcntl.ioctl(directory, FS_IOC_SHUTDOWN, struct.pack("I", WITHOUT_LOG_FLUSH))
        finally:
            os.close(directory)
        yield
        self.unmount()
        self.mount()


@contextlib.contextmanager
def mounted_image(place, kind="ext4", size="300M"):
    """Yields an empty disk at `place`, which must not exist. Only this process and its later children see the mount, so it
    cannot outlive them. XFS needs at least the default size."""
    if not can_switch_user() or not os.access("/dev/loop-control", os.W_OK):
        pytest.skip("mounting a disk image needs root and loop devices")
    if not shutil.which(f"mkfs.{kind}"):
        pytest.skip(f"mkfs.{kind} is not here: tools/install-packages package-test")
    enter_private_mounts()
    disk = DiskImage(place)
    with contextlib.ExitStack() as cleanup:
        subprocess.run(["truncate", f"--size={size}", disk.image], check=True)
        cleanup.callback(disk.image.unlink)
        subprocess.run([f"mkfs.{kind}", "-q", *MKFS_OPTIONS[kind], disk.image], check=True)
        disk.mount()
        cleanup.callback(disk.unmount)
        yield disk
