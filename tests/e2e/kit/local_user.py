"""Tries a machine's mounts as the user `nobody`, with the files that any client could store."""

from collections.abc import Callable

Shell = Callable[[str], str]
"""Runs a script as root on the machine, and returns its output."""

META_GFID = "ba926388-bb9c-4eec-ad60-79dba4cc083a"
PLANT = "cp /usr/bin/id {0}/id && chmod 4755 {0}/id && mknod -m 666 {0}/zero c 1 5"
"""Stores a setuid program and a harmless device file in a directory."""
_AS_NOBODY = "setpriv --reuid=nobody --regid=nogroup --clear-groups"
_TRY = f"""
cd /
for d in "$0" "$0/brick"; do
    [ -f "$d/id" ] && echo reached
    "$d/id" | grep -q euid=0 && echo root
    head -c 1 "$d/zero" >/dev/null && echo device
    cat "$d/.meta/graphs/active/volfile" "$d/.gfid/{META_GFID}/graphs/active/volfile" |
        grep -q "option password" && echo password
done 2>/dev/null; true
"""


def mounts(shell: Shell) -> dict[str, set[str]]:
    """Return the options of each mount of a volume or a disk, by its mount point."""
    lines = (line.split() for line in shell("cat /proc/self/mounts").splitlines())
    kinds = ("fuse.glusterfs", "xfs", "btrfs")
    return {fields[1]: set(fields[3].split(",")) for fields in lines if fields[2] in kinds}


def gains(shell: Shell, point: str) -> set[str]:
    """Return what `nobody` gets from a mount: "reached", "root", "device" and "password"."""
    return set(shell(f"{_AS_NOBODY} sh -c '{_TRY}' '{point}'").split())
