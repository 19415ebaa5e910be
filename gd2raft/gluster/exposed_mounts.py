"""Finds the daemon's mounts that show a volume's password to the peer's other users.

Such a mount was made by an earlier release, by glusterd or from /etc/fstab. Only a new mount can
hide the password, and that would drop its locks, so the administrator chooses the time.
"""

import os
from collections.abc import Iterator, Sequence

from gd2raft import mount_table
from gd2raft.core.volumes import shared_storage
from gd2raft.process import procfs
from gd2raft.process.mount_commands import HIDE_PASSWORD

GLUSTER_RUN = "/run/gluster"
"""The permanent mounts of shared storage, shares and snapshots are below this directory."""
FOR_ANOTHER_USER = "--user-map-root"
"""Marks the mounts that geo-replication gives to the unprivileged user of a secondary."""


def troubles() -> Iterator[str]:
    """Describe each exposed mount and its remedy. This blocks, but accesses no mount."""
    points = {mount.point for mount in mount_table.mounts() if mount.fstype == "fuse.glusterfs"}
    if not points:
        return
    for pid, line in procfs.running():
        point = os.path.normpath(line.words[-1])
        if point.startswith("/var/run/"):
            point = point.removeprefix("/var")
        if point not in points or _hides_password(line.words) or not _is_on_this_machine(pid):
            continue
        if remedy := _remedy(point, line.words):
            yield f"its mount {point} shows a password, so {remedy}"


def _hides_password(words: Sequence[str]) -> bool:
    """The option may also be an argument of its own, after `--xlator-option`."""
    return any(word.endswith(HIDE_PASSWORD.partition("=")[2]) for word in words)


def _is_on_this_machine(pid: int) -> bool:
    """A container's processes are visible too, and its mounts may have the same paths."""
    try:
        return os.path.samefile(f"/proc/{pid}/ns/net", "/proc/self/ns/net")
    except OSError:
        return False


def _remedy(point: str, words: Sequence[str]) -> str:
    """Return "" for a mount that the administrator has made."""
    if any(word.startswith(FOR_ANOTHER_USER) for word in words):
        return "stop and start the geo-replication session on its primary"
    # A new password ends every mount of shared storage, and the daemon replaces only its own. It
    # keeps a note beside the usual mount point, unless the administrator has set the volume up.
    is_noted = point == f"{GLUSTER_RUN}/shared_storage" and os.path.exists(f"{point}.volume-id")
    if is_noted or point == f"{GLUSTER_RUN}/shares/{shared_storage.NAME}":
        return f"run `{shared_storage.REKEY_COMMAND}`"
    return ""
