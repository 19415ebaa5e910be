"""Builds the command line of every mount that the daemon makes, of a volume or of a disk.

Any client of a volume can store a setuid program or a device file in it, and root's mount on a peer
receives the volume's password. These commands keep both from the peer's other users. The caller
appends the mount point. This module runs nothing.
"""

from collections.abc import Iterable, Sequence
from pathlib import Path

from gd2raft.core.options.protections import HIDE_META
from gd2raft.mount_table import Mount
from gd2raft.process import installed

Words = tuple[str, ...]

RESTRICTIONS = ("nosuid", "nodev")
HIDE_PASSWORD = f"--{HIDE_META}"
_RESTRICT_FUSE = f"--fuse-mountopts={','.join(RESTRICTIONS)}"
CLIENT_RESTRICTIONS = (_RESTRICT_FUSE, HIDE_PASSWORD)
_RESET_BY_REMOUNT = ("noexec", "nosymfollow")


def of_volume(
    host: str,
    port: int,
    volfile_id: str,
    log_file: str | Path,
    options: Sequence[str] = (),
    *,
    program: str = "glusterfs",
    private: bool = False,
) -> Words:
    """Return the command that mounts a volume. `host` and `port` are the volfile server's.

    A `private` mount is in a directory that only root can enter, and keeps `.meta`.
    """
    return (
        program,
        *installed.volfile_server(host),
        f"--volfile-server-port={port}",
        f"--volfile-id={volfile_id}",
        f"--log-file={log_file}",
        *options,
        *((_RESTRICT_FUSE,) if private else CLIENT_RESTRICTIONS),
    )


def of_disk(fstype: str, source: str, options: Iterable[str]) -> Words:
    """Return the command that mounts a file system that holds bricks.

    >>> " ".join(of_disk("xfs", "/dev/sdb", ["rw", "nodev"]))
    'mount -t xfs -o rw,nodev,nosuid /dev/sdb'
    """
    return ("mount", "-t", fstype, "-o", _restricted(options), source)


def of_directory(source: str) -> Words:
    """Return the command that shows a directory in a second place."""
    return ("mount", "--bind", "-o", _restricted(()), source)


def is_restricted(mount: Mount) -> bool:
    return set(RESTRICTIONS) <= set(mount.options.split(","))


def restricting(mount: Mount) -> Words:
    """Return the command that restricts an existing mount. Its open files and locks are kept.

    Naming a source keeps `mount` from adding the options of /etc/fstab.
    """
    access, *others = mount.options.split(",")
    kept = [option for option in others if option in _RESET_BY_REMOUNT]
    options = _restricted(["remount", "bind", access, *kept])
    return ("mount", "--internal-only", "--no-canonicalize", "-o", options, "none")


def _restricted(options: Iterable[str]) -> str:
    return ",".join(dict.fromkeys([*options, *RESTRICTIONS]))
