"""What can go wrong below the store, besides the refusals of interface.py.

StorageError: the world did it (disk); the daemon must stop, because memory and disk may differ now.
  WalCorrupt, SnapshotCorrupt: what is on disk is not what was written; never repaired silently.
BadMessage: what a peer sent is not a message of ours; it is dropped.
"""

from __future__ import annotations

from gd2raft.core.pool.lost_state import BEGIN_ANEW

WAY_OUT = f"The other peers hold the same data: stop the daemon, {BEGIN_ANEW}."
NEWER = "a newer gd2raft wrote it"
UPGRADE = "Upgrade this daemon: its pool uses what only newer ones understand."


class StorageError(Exception):
    """The disk failed this peer; nothing was acknowledged that is not safe, and nothing will be
    until a restart.
    """


class WalCorrupt(StorageError):
    """The log on disk is damaged: says where, and what to do."""

    def __init__(self, path: str, offset: int, why: str) -> None:
        super().__init__(
            f"the log {path} {_trouble(offset, why)}. Nothing was changed. {_way_out(why)}"
        )
        self.path = path
        self.offset = offset


class SnapshotCorrupt(StorageError):
    """The log snapshot on disk is damaged: says where, and what to do."""

    def __init__(self, path: str, offset: int, why: str) -> None:
        super().__init__(
            f"the log snapshot {path} {_trouble(offset, why)}. Nothing was changed. {_way_out(why)}"
        )
        self.path = path
        self.offset = offset
        self.trouble = _trouble(offset, why)


def newer_format(found: int, known: int) -> str:
    """Why a file of a newer daemon is left alone.

    >>> newer_format(3, 2)
    'a newer gd2raft wrote it, in format 3; this daemon reads formats up to 2'
    """
    return f"{NEWER}, in format {found}; this daemon reads formats up to {known}"


def _way_out(why: str) -> str:
    return UPGRADE if why.startswith(NEWER) else WAY_OUT


def _trouble(offset: int, why: str) -> str:
    """
    >>> _trouble(7, "a broken record"), _trouble(0, "it is missing")
    ('is damaged at byte 7: a broken record', "can't be used: it is missing")
    """
    return (
        f"can't be used: {why}"
        if why.startswith(("it is missing", NEWER))
        else f"is damaged at byte {offset}: {why}"
    )


class BadMessage(ValueError):
    """A message that is not of this protocol, or past its limits."""
