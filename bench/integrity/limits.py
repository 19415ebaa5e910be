"""Faults of GlusterFS that also occur under glusterd, and that gd2raft cannot prevent.

A cell whose only differences are of these kinds has the outcome `limit`. Each kind is defined as
narrowly as the judge can, and the manual describes it. Any other difference fails the cell.
No limit excuses a lost or unreadable file, or anything that an application's own check reports.
"""

import re
from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple


class Limit(NamedTuple):
    reason: str
    explains: Callable[[str], object]
    """It is given the description of a difference."""


DISPERSED_TIME = Limit(
    "self-heal does not repair a dispersed file's time that was set back while a brick was offline",
    re.compile(r"""['"] has the time \d+ instead of \d+$""").search,
)
EARLIER, TWICE, TORN = " (an earlier state)", " (a record twice)", " (only in interrupted stripes)"
"""The workload adds such a label to a difference whose bytes pass the test in `excuses`."""
DOUBLED = "stands for two files"
_UNSYNCED_SIZE = re.compile(
    r"'git/(file|.git/COMMIT_EDITMSG|.git/logs/.*)' has the recorded size \d+ instead of \d+$"
)
"""git never syncs these files, so a fragment can have lost the bytes that its size counts."""
_SURPLUS_NAME = re.compile(r"(.*) (?:should not exist|is on 0 sets of bricks instead of one)")

REBALANCE = (
    "a rebalance can undo a change to a file's name, size or attributes as it moves the file"
)
REPEATED_APPEND = Limit(
    "a rebalance can write an appended record twice as it moves the file",
    lambda fault: fault.endswith(TWICE),
)
WRITE_HOLE = Limit(
    "a power cut of all peers can damage a dispersed file that is being written",
    lambda fault: fault.endswith(TORN) or _UNSYNCED_SIZE.search(fault),
)
IN_FLIGHT = Limit(
    "a snapshot can catch an unacknowledged change of a temporary file half done on the bricks",
    re.compile(
        r"/brick: '(sqlite/.*-journal|git/.git/.*(\.lock|/tmp_obj_\w+))' "
        r"(should not exist|is missing|has \d+ bytes instead of \d+)$"
    ).search,
)
"""It excuses nothing that a mount shows."""
CUT_OFF_MOVE = Limit(
    "a file that changes after a power cut has interrupted its move can exist twice until a repair",
    lambda fault: False,
)
"""It excuses no difference. Health must report the file, and all data must be right afterwards."""
FAILED_CALL = "a lock or a rename can fail on a file that a rebalance has moved"
_CAUSES = {
    "sqlite .*disk I/O error": r"client_pre_lk_v2\].*EBADFD",
    "rename .*File exists|git .*Unable to write new.index": r"fuse_rename_cbk\].*File exists",
}
"""The line of a mount's log that explains each error."""
LEFT_LINK_FILE = "a file that is deleted during a shrink can leave an empty link file in its place"
SURPLUS_LINK = (
    "self-heal can leave an old name of a hard-linked file on the replica that was offline"
)
ADVISED_REPAIR = "an outage left a finding, and the cell ran the repair that the finding names"
"""It excuses no difference. All data must be right after that command."""
REASONS = (
    ADVISED_REPAIR,
    DISPERSED_TIME.reason,
    REBALANCE,
    REPEATED_APPEND.reason,
    WRITE_HOLE.reason,
    IN_FLIGHT.reason,
    CUT_OFF_MOVE.reason,
    FAILED_CALL,
    LEFT_LINK_FILE,
    SURPLUS_LINK,
)


def labelled(fault: str, labels: Mapping[str, Collection[str]]) -> str:
    """
    >>> [labelled(f"'{path}' is missing", {EARLIER: ["a"]}) for path in ("a", "ab")]
    ["'a' is missing (an earlier state)", "'ab' is missing"]
    """
    for label, paths in labels.items():
        if any(fault.startswith(f"{path!r} ") for path in paths):
            return fault + label
    return fault


def rebalance(renamed_paths: Callable[[], Collection[str]]) -> Limit:
    """A file that a rename has replaced can also return on another set, beside its successor."""
    return Limit(
        REBALANCE,
        lambda fault: (
            fault.endswith(EARLIER)
            or any(fault == f"{path!r} {DOUBLED}" for path in renamed_paths())
        ),
    )


def are_failed_calls(errors: Collection[str], mount_log: str) -> bool:
    """Return whether the mount has logged one of the known causes for each error.

    >>> log = "[client-common.c:2916:client_pre_lk_v2] 2-v-client-2: remote_fd is -1. EBADFD"
    >>> [are_failed_calls(["sqlite commit 7: disk I/O error"] * n, log) for n in (1, 2)]
    [True, False]
    >>> are_failed_calls(["rename 'a' to 'b': File exists"], log)
    False
    """
    causes = [next((c for e, c in _CAUSES.items() if re.match(e, error)), "") for error in errors]
    return all(c and causes.count(c) <= len(re.findall(c, mount_log)) for c in set(causes))


def left_link_file(bare_links: Callable[[], Collection[str]]) -> Limit:
    """Clients see link files once a volume has shrunk to one set."""
    return Limit(
        LEFT_LINK_FILE,
        lambda fault: (
            (found := _SURPLUS_NAME.fullmatch(fault)) and found[1] in map(repr, bare_links())
        ),
    )


def surplus_link(linked_paths: Callable[[], Collection[str]]) -> Limit:
    return Limit(
        SURPLUS_LINK,
        lambda fault: any(fault.endswith(f"{path!r} should not exist") for path in linked_paths()),
    )
