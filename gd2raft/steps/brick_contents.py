"""Checks on what a directory contains before it joins a volume. Force cannot override them.

Self-heal copies only what is missing or marked, so it trusts any file that it finds on a new brick.
The functions block, so call them in a thread.
"""

import os
from pathlib import Path

from gd2raft.brick.marks import AFR, EC
from gd2raft.core.volumes.brick_layout import INDICES, is_internal
from gd2raft.devices import durable_names
from gd2raft.steps.brick_paths import explained, mark_of
from gd2raft.steps.step import StepFailed, StepRefused

HISTORY = (AFR, EC, "trusted.glusterfs.dht", "trusted.glusterfs.quota.")
"""Prefixes of the attributes that describe a brick's place in its former set and volume."""


def check_empty(path: str, *, strict: bool, reset: bool = False) -> None:
    """Raise StepFailed if the directory has files. With `strict`, GlusterFS's own also count.

    `reset` means that reset-brick is bringing the brick back, and could keep its data instead.
    """
    with explained(path):
        found = user_entry(path) or _leftover(path)
        if strict and not found:
            found = next((name for name in _names(path) if name != "lost+found"), "")
    if found:
        other = (
            "; if the brick still has its own data, add `force`"
            if reset
            else ", or specify another directory"
        )
        raise _not_empty(
            path,
            found,
            "self-heal would trust its contents",
            f"move the directory away or empty it, including hidden files{other}",
        )


def check_no_former_files(path: str) -> None:
    """Raise StepFailed if the directory has files from its time as a brick.

    Files that never were in a volume are allowed, as in glusterd.
    """
    with explained(path):
        names = (name for name in _names(path) if not is_internal(name))
        found = next((name for name in names if mark_of(f"{path}/{name}")), "") or _leftover(path)
    if found:
        raise _not_empty(
            path,
            found,
            "clients would see its old files again, including deleted ones",
            "move the directory away or specify another one, and copy any files that you still "
            "need through a mount; force does not skip this check",
        )


def forget_history(path: str) -> None:
    """Remove old heal marks and layouts from a directory that has no files.

    The marks could accuse the good copies, and the layout would overlap that of another brick.
    """
    if os.path.isdir(path) and not user_entry(path):
        for name in os.listxattr(path):
            if name.startswith(HISTORY):
                os.removexattr(path, name)


def user_entry(path: str) -> str:
    """Return the name of a file or directory that clients would see, or "" if there is none."""
    return next((name for name in _names(path) if not is_internal(name)), "")


def is_blank(path: str) -> bool:
    """Return whether a directory has no files of clients, not even through links in .glusterfs."""
    with explained(path):
        return not (user_entry(path) or _leftover(path))


def _leftover(path: str) -> str:
    """Return ".glusterfs" if it still links to deleted files, which self-heal would link back."""
    for handle in Path(path).glob(".glusterfs/[0-9a-f][0-9a-f]/*/*"):
        internal = handle.name.startswith("00000000-0000-0000-0000-") or (
            handle.is_symlink() and is_internal(handle.readlink().name)
        )
        if not internal:
            return ".glusterfs"
    return ""


def _names(path: str) -> list[str]:
    try:
        return os.listdir(path)
    except FileNotFoundError, NotADirectoryError:
        return []  # check_directory reports the problem.


def _not_empty(path: str, found: str, danger: str, hint: str) -> StepFailed:
    former = "is already part of a volume and " if mark_of(path) else ""
    return StepRefused(
        f"brick path {path} {former}is not empty (it contains {found!r}), and {danger}",
        hint=hint,
        kind="in-use-not-empty" if former else "not-empty",
        path=path,
    )


def make_indices(path: str) -> None:
    """Create the directory of the index xlator, which starts before the posix xlator would do so.

    It does not keep ext4's attribute D, which would flush the disk several times for each append.
    An entry is linked before the mark that it stands for is written, and ext4's journal keeps that
    order. A mark that survives a power cut therefore has its entry.
    """
    indices = os.path.join(path, INDICES)
    os.makedirs(indices, mode=0o700, exist_ok=True)
    if durable_names.has_attribute(indices):
        durable_names.set_attribute(indices, on=False)
