"""Errors of the Raft store, in addition to those in interface.py.

StorageError means that the disk failed. The daemon must stop, because memory and disk may now
differ. Its subclasses WalCorrupt and SnapshotCorrupt mean that a file differs from what was
written. Such damage is never repaired silently.

BadMessage means that a peer sent an invalid message, which is dropped.
"""

from typing import Literal

from gd2raft.core.pool.lost_state import BEGIN_ANEW

WAY_OUT = f"The other peers hold the same data: stop the daemon, {BEGIN_ANEW}."
UPGRADE = "Upgrade this daemon: its pool uses features that only newer versions support."

Fault = Literal["damaged", "missing", "newer"]


class StorageError(Exception):
    """This peer's disk failed.

    Everything acknowledged so far is safe. Nothing more is acknowledged until the daemon restarts.
    """


class WalCorrupt(StorageError):
    """The log on disk is damaged. The message says where, and what to do."""

    def __init__(self, path: str, offset: int, why: str, fault: Fault = "damaged") -> None:
        super().__init__(
            f"the log {path} {_trouble(offset, why, fault)}. Nothing was changed. {_way_out(fault)}"
        )
        self.path = path
        self.offset = offset


class SnapshotCorrupt(StorageError):
    """The log snapshot on disk is damaged. The message says where, and what to do."""

    def __init__(self, path: str, offset: int, why: str, fault: Fault = "damaged") -> None:
        super().__init__(
            f"the log snapshot {path} {_trouble(offset, why, fault)}. Nothing was changed. {_way_out(fault)}"
        )
        self.path = path
        self.offset = offset
        self.fault = fault
        self.trouble = _trouble(offset, why, fault)


def newer_format(found: int, known: int) -> str:
    """Explain why a file that a newer daemon wrote cannot be used.

    >>> newer_format(3, 2)
    'a newer gd2raft wrote it, in format 3; this daemon reads formats up to 2'
    """
    return f"a newer gd2raft wrote it, in format {found}; this daemon reads formats up to {known}"


def _way_out(fault: Fault) -> str:
    return UPGRADE if fault == "newer" else WAY_OUT


def _trouble(offset: int, why: str, fault: Fault) -> str:
    """Describe the problem with a file, including the offset if the file is damaged.

    >>> _trouble(7, "a broken record", "damaged"), _trouble(0, "it is missing", "missing")
    ('is damaged at byte 7: a broken record', "can't be used: it is missing")
    """
    return f"can't be used: {why}" if fault != "damaged" else f"is damaged at byte {offset}: {why}"


class BadMessage(ValueError):
    """A message does not follow the protocol or exceeds its limits."""


class OtherHistory(BadMessage):
    """A log snapshot does not continue the history that this peer has applied."""
