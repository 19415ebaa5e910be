"""What a run has found, and the known faults that it has excused."""

from __future__ import annotations

import enum
import re
from typing import NamedTuple

from bench.integrity import limits

SIGNATURE_CHARS = 90
_VARYING = re.compile(r"'[^']*'|\"[^\"]*\"|\S*[/\d]\S*")


class Check(enum.Enum):
    DATA = "data"
    HEALTH = "health"
    COMMAND = "command"
    LOGS = "logs and spec"
    LEFTOVERS = "leftovers"
    RIG = "not judged"


class Failure(NamedTuple):
    """`subject` is the name of a volume or a snapshot, if the failure concerns only that."""

    check: Check
    text: str
    subject: str = ""

    @property
    def signature(self) -> str:
        """The text without names and numbers, by which a replay recognizes the same failure.

        >>> Failure(Check.DATA, "v1 on peer2: 6 differences, such as 'top-1' is missing").signature
        'data: on differences, such as is missing'
        """
        words = _VARYING.sub("", self.text).split()
        return f"{self.check.value}: {' '.join(words)}"[:SIGNATURE_CHARS]


DAMAGED_SNAPSHOT = "a snapshot keeps the damage that its volume had"
HALF_DONE = "a snapshot can catch a change of names on only some copies"
FAILED_MOVE_CALL = "a rename or a link can fail once while its file moves"
FAILED_LOOKUP = "a lookup can miss a file while a new brick of a dispersed volume is being filled"
BUSY_DISK = "a shared process keeps the files of a removed brick open after bitrot detection"
HOLDS_DISK = re.compile(r"target is busy\.\s+\(the brick process (\d+) still has its files open")
SIGNER_CRASH = "a process can crash if a brick stops while the bitrot signer connects to it"
KNOWN_CRASHES = {
    "gf_changelog_reborp_rpcsvc_notify": SIGNER_CRASH,
    "rpcsvc_get_program_vector_sizer": SIGNER_CRASH,
}
"""The reason for a crash, by a function in its backtrace."""
IDLE_MOUNT = "health reports open files for ten minutes after their bricks have gone"

EXCUSES = {
    DAMAGED_SNAPSHOT: "operate/snapshots.md#restore-a-volume",
    HALF_DONE: "reference/details/rare-faults.md#quota-snapshots-and-a-second-site",
    SIGNER_CRASH: "reference/details/rare-faults.md#repairs-and-administration",
    BUSY_DISK: "reference/details/processes.md#managing-a-shared-process",
    FAILED_MOVE_CALL: "operate/known-issues.md#a-change-fails-or-is-undone-while-its-file-moves",
    FAILED_LOOKUP: "reference/details/rare-faults.md#dispersed-volumes",
    IDLE_MOUNT: "reference/details/graph-changes.md#finding-open-files",
    limits.ADVISED_REPAIR: "operate/check.md#repair",
    limits.REBALANCE: "operate/known-issues.md#a-change-fails-or-is-undone-while-its-file-moves",
    limits.DISPERSED_TIME.reason: "reference/details/rare-faults.md#dispersed-volumes",
    limits.SURPLUS_LINK: "reference/details/rare-faults.md#an-offline-replica",
}
"""The place in the manual for each fault that may be excused. A rule applies for one burst."""
