"""Recognizes the messages of older daemons, which lack a field for what a caller must know.

This is the only place in the daemon that may search the text of our own messages. Callers branch on
codes and fields first, so do not add a pattern here for a new message. Each function names the last
release that needs it.
"""

import re

from gd2raft.core.plan import CommandError

_BAD_PATHS = {
    "in-use-not-empty": r"^brick path (.+?) is already part of a volume and is not empty ",
    "not-empty": r"^brick path (.+?) is not empty ",
    "mount-point": r"brick path (\S+) is a mount point",
    "root-partition": r"brick path (\S+) is on the root partition",
    "not-a-directory": r"brick path (\S+) is not a directory",
    "no-parent": r"brick path (\S+): its parent (?:directory|folder)",
    "in-use": r"^brick path (\S+) is already part of a volume",
    "parent-in-use": r"^parent directory (\S+) is already part",
}


def bad_brick_path(error: CommandError) -> tuple[str, str]:
    """Return the fields `kind` and `brick-path` for a step that failed on a peer up to 0.8.0."""
    for kind, pattern in _BAD_PATHS.items():
        if found := re.search(pattern, error.fields.get("error", "")):
            return kind, found[1]
    return ("not-empty" if " is not empty " in error.message else ""), ""


def join_refusal_kind(error: CommandError) -> str:
    """Return the field `kind` of a `peer-refuses` error that involves a daemon up to 0.8.0."""
    if "it is in another pool" in error.message:
        return "in-pool"
    return "has-volumes" if re.search(r"it has \d+ volume", error.message) else ""


def is_read_only_brick(notice: str, path: str) -> bool:
    """Return whether a FOLDER_UNWRITABLE notice of a daemon up to 0.8.0 names this brick."""
    return f"the disk of its brick {path} is read-only" in notice


def is_unsupported_query(error: str) -> bool:
    """Return whether a daemon up to 0.8.0 has refused a query that it does not know."""
    return "does not support the query" in error


def unknown_field(error: CommandError) -> str:
    """Return the request field that a leader of any lower feature level does not know, or ""."""
    found = re.search(r" is malformed: .*unknown field `([^`]+)`", error.message)
    return found[1] if found else ""


def names_as_too_old(message: str, peer_id: str) -> bool:
    """Return whether an `old-daemon` refusal is about this peer.

    Every release reads the start of this message, so it is part of the protocol and cannot change.
    """
    return message.startswith(f"peer {peer_id} ")


def layout_kind(error: CommandError) -> str:
    """Return the field `kind` of a `bad-layout` refusal from a leader up to 0.8.0."""
    return "arbiter-stays" if "would stay" in error.message else ""
