"""The one list of the deliberate differences between gd2raft's volfiles and glusterd's.

`compare.INTENDED` lists the commands whose outcomes differ. This file lists what differs after the
same outcome. The comparison accepts only the rows of ADDED_XLATORS and OPTIONS.
"""

import re
from typing import NamedTuple


class Added(NamedTuple):
    """Options of ours, as a pattern for `NAME=VALUE`. `files` is a pattern for the volfile's name."""

    xlator: str
    settings: str
    why: str
    files: str = ".*"


ADDED_XLATORS = {
    "-lower-md-cache": "The protection current-reads sees the answers that write-behind hides.",
}
"""The xlators of a volume with safe defaults, by the end of their names."""

OPTIONS = (
    Added(
        "performance/write-behind",
        "strict-write-ordering=on|aggregate-size=512KB",
        "The protection current-reads would otherwise keep emptying the page cache.",
    ),
    Added(
        "cluster/replicate",
        r"quorum-type=none|arbiter-count=0|read-hash-mode=0|(choose-local|\w+-self-heal)=off",
        "Self-heal can remove a deleted directory under quota.",
        files=r"quotad\.vol",
    ),
)

NOT_COMPARED = {
    "an auth.allow for only the root on the bricks of a sharded volume": (
        "The protection whole-mounts refuses the mounts of subdirectories.",
        "gd2raft/core/security/whole_mounts.py",
    ),
    "a replicate xlator above each brick of a distribute volume whose files are moved": (
        "Its clients take the locks on which the careful mover relies.",
        "volgen/gd2volgen/graph.py",
    ),
    "lookup-optimize off after a job or a change of the name hash": (
        "Clients would miss files, and create a second file of one name.",
        "gd2raft/core/options/name_search.py",
    ),
    "md-cache-timeout 0 during the first part of a job": (
        "Clients would keep the old layouts, and lose saves.",
        "gd2raft/core/volumes/jobs.py",
    ),
    "readdir-optimize on while a volume gets its second set": (
        "The new set does not have the directories yet.",
        "gd2raft/core/volumes/second_set.py",
    ),
    "lazy-open off around a new graph": (
        "The bricks must see every open file.",
        "gd2raft/core/volumes/open_files.py",
    ),
    "more threads and whole files for self-heal": (
        "A new brick is filled sooner.",
        "gd2raft/core/options/heal_tuning.py",
    ),
    "the peers' own addresses in a brick's list of clients": (
        "A peer must reach its own bricks.",
        "gd2raft/core/options/own_bricks.py",
    ),
}
"""What the daemon adds in certain states, with the reason and the code. Unit tests cover these."""


def is_added_xlator(name: str) -> bool:
    return name.endswith(tuple(ADDED_XLATORS))


def is_added_option(
    file: str, xlator: str, name: str, ours: str | None, theirs: str | None
) -> bool:
    """Return whether a row explains our value. Only quotad's may replace one that glusterd has."""
    return any(
        row.xlator == xlator
        and re.fullmatch(row.files, file)
        and re.fullmatch(row.settings, f"{name}={ours}")
        and (theirs is None or file == "quotad.vol")
        for row in OPTIONS
    )
