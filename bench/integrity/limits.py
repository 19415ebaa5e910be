"""Faults of GlusterFS that also occur under glusterd, and that gd2raft cannot prevent.

A cell whose only differences are of these kinds has the outcome `limit`. Each kind is defined as
narrowly as the judge can, and the manual describes it. Any other difference fails the cell.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection
from typing import NamedTuple


class Limit(NamedTuple):
    reason: str
    explains: Callable[[str], object]
    """It is given the description of a difference."""


DISPERSED_TIME = Limit(
    "self-heal does not repair a dispersed file's time that was set back while a brick was offline",
    re.compile(r"""['"] has the time \d+ instead of \d+$""").search,
)
REBALANCE = (
    "a rebalance can undo a change to a file's name, size or attributes as it moves the file"
)
REPEATED_APPEND = "a rebalance can write an appended record twice as it moves the file"
UNSYNCED_NAMES = "bricks ignore the fsync of a directory, so a power cut can undo changes of names"
WRITE_HOLE = "a power cut of all peers can damage a dispersed file that is being written"
SURPLUS_LINK = (
    "self-heal can leave an old name of a hard-linked file on the replica that was offline"
)
REASONS = (
    DISPERSED_TIME.reason,
    REBALANCE,
    REPEATED_APPEND,
    UNSYNCED_NAMES,
    WRITE_HOLE,
    SURPLUS_LINK,
)


def surplus_link(linked_paths: Callable[[], Collection[str]]) -> Limit:
    return Limit(
        SURPLUS_LINK,
        lambda fault: any(fault.endswith(f"{path!r} should not exist") for path in linked_paths()),
    )


def is_too_long(fault: str) -> bool:
    """
    >>> is_too_long("'f' has 13 bytes instead of 7"), is_too_long("'f' has 1 bytes instead of 7")
    (True, False)
    """
    sizes = re.search(r"""['"] has (\d+) bytes instead of (\d+)$""", fault)
    return sizes is not None and int(sizes[1]) > int(sizes[2])


def confined_to(
    reason: str, paths: Callable[[], Collection[str]], only: Callable[[str], bool] = bool
) -> Limit:
    return Limit(reason, lambda fault: only(fault) and any(repr(path) in fault for path in paths()))
