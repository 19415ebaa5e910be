"""Recognizes our own messages where the sender has no field for what a caller must know.

Callers branch on codes and fields, so do not add a pattern here for a new message. Each function
names the last release that needs it. Those that name none also read today's peers, whose step
failures, probe refusals and notices are only text on the wire.
"""

from __future__ import annotations

import re

from gd2raft.core.monitoring.conditions import Reason
from gd2raft.core.plan import CommandError

_BAD_PATHS = {
    "mount-point": r"brick path (\S+) is a mount point",
    "root-partition": r"brick path (\S+) is on the root partition",
    "not-a-directory": r"brick path (\S+) is not a directory",
    "no-parent": r"brick path (\S+): its parent (?:directory|folder)",
    "in-use": r"^brick path (\S+) is already part of a volume",
    "parent-in-use": r"^parent directory (\S+) is already part",
}


def bad_brick_path(error: CommandError) -> tuple[str, str]:
    """Return why a brick's peer has rejected a path, and that path. Both are "" for other errors."""
    for kind, pattern in _BAD_PATHS.items():
        if found := re.search(pattern, error.fields.get("error", "")):
            return kind, found[1]
    return "", ""


def is_not_empty(error: CommandError) -> bool:
    """Return whether a brick's peer has rejected a directory because of its contents."""
    return " is not empty " in error.message


def has_pool_or_volumes(error: CommandError) -> bool:
    """Return whether a probed peer has refused because it is already in use."""
    return bool(re.search(r"it is in another pool|it has \d+ volume", error.message))


def is_read_only_brick(notice: str, path: str) -> bool:
    """Return whether a FOLDER_UNWRITABLE notice names this brick."""
    return f"the disk of its brick {path} is read-only" in notice


def layout_kind(error: CommandError) -> str:
    """Return the field `kind` of a `bad-layout` refusal from a leader up to 0.8.0."""
    return "arbiter-stays" if "would stay" in error.message else ""


def offline_reason(why: str) -> str:
    """Return `Condition.reason` for an offline process of a daemon up to 0.8.0."""
    if why.startswith("it was stopped with a signal"):
        return Reason.STOPPED
    return Reason.NO_DISK if why.endswith("its disk is not mounted or was replaced") else ""


def percent_used(why: str) -> int:
    """Return `Condition.percent` for a full brick that a daemon up to 0.8.0 recorded."""
    number = why.partition(" ")[0]
    return int(number) if number.isdigit() else 0
