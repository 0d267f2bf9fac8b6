"""Makes the programs in /usr/sbin available to ordinary users.

Debian leaves the sbin directories out of an ordinary user's PATH. nft, chroot, haproxy, nginx and dnsmasq are
installed there, although they work for any user in a user namespace."""

import os

SBIN_DIRECTORIES = ("/usr/local/sbin", "/usr/sbin", "/sbin")


def add_sbin() -> None:
    """Appends the missing directories to the PATH of this process and of its children."""
    path = os.environ.get("PATH", os.defpath).split(os.pathsep)
    os.environ["PATH"] = os.pathsep.join([*path, *(entry for entry in SBIN_DIRECTORIES if entry not in path)])
