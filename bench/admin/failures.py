"""What a run has found, and the known faults that it has excused."""

import enum
import re
from collections.abc import Sequence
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
OUTDATED_LISTING = "a listing can show the attributes of a fragment that is waiting for self-heal"
FAILED_MOVE_CALL = "a rename or a link can fail once while its file moves"
FAILED_LOOKUP = "a lookup can miss a file while a new brick of a dispersed volume is being filled"
QUOTA_RENAME = "a rename that waits for the quota daemon fails if quota is disabled meanwhile"
UNMARKED_RENAME = "a rename can fail if quota is enabled between its lookup and itself"
BUSY_DISK = "a shared process keeps the files of a removed brick open after bitrot detection"
HOLDS_DISK = re.compile(r"target is busy\.\s+\(the brick process (\d+) still has its files open")
SIGNER_CRASH = "a process can crash if a brick stops while the bitrot signer connects to it"
ENABLE_CRASH = "a brick can crash if a lookup arrives just as bitrot detection is enabled"
DETACH_CRASH = "a shared process can crash when it detaches a brick that has a bitrot signer"
_KNOWN_CRASHES = {
    DETACH_CRASH: re.compile(r"libc\.so.*\n(\S*/changelog\.so.*\n)+\S*\(xlator_notify\+"),
    SIGNER_CRASH: re.compile(r"gf_changelog_reborp_rpcsvc_notify|rpcsvc_get_program_vector_sizer"),
    ENABLE_CRASH: re.compile(
        # A brick also looks a name up for other calls, and then only the backtrace shows the lookup.
        r"option bitrot using set value on(?=.*(op\(LOOKUP\)|\(default_lookup\+))"
        r".*libc\.so[^\n]+\n\S*/bitrot-stub\.so",
        re.S,
    ),
}
_LINES_BEFORE_CRASH = 3
STALE_NAME = "a brick remembers a file that was replaced while its directory was being listed"
_MISSING_HANDLE = re.compile(r"open on gfid-handle \S+ \(path: /(.*?)\), flags", re.DOTALL)
REPAIRED = "a check found what an outage or a move had left, or only wrong bookkeeping"
IDLE_MOUNT = "health reports open files for ten minutes after their bricks have gone"

EXCUSES = {
    DAMAGED_SNAPSHOT: "operate/snapshots.md#restore-a-volume",
    HALF_DONE: "reference/details/rare-faults.md#quota-snapshots-and-a-second-site",
    QUOTA_RENAME: "reference/details/rare-faults.md#quota-snapshots-and-a-second-site",
    UNMARKED_RENAME: "reference/details/rare-faults.md#quota-snapshots-and-a-second-site",
    SIGNER_CRASH: "reference/details/rare-faults.md#repairs-and-administration",
    ENABLE_CRASH: "reference/details/rare-faults.md#repairs-and-administration",
    DETACH_CRASH: "reference/details/rare-faults.md#repairs-and-administration",
    BUSY_DISK: "reference/details/processes.md#managing-a-shared-process",
    FAILED_MOVE_CALL: "operate/known-issues.md#a-change-fails-or-is-undone-while-its-file-moves",
    FAILED_LOOKUP: "reference/details/rare-faults.md#dispersed-volumes",
    OUTDATED_LISTING: "reference/details/rare-faults.md#dispersed-volumes",
    STALE_NAME: "reference/details/rare-faults.md#file-operations",
    REPAIRED: "operate/check.md#automatic-checks",
    IDLE_MOUNT: "reference/details/graph-changes.md#finding-open-files",
    limits.ADVISED_REPAIR: "operate/check.md#repair",
    limits.REBALANCE: "operate/known-issues.md#a-change-fails-or-is-undone-while-its-file-moves",
    limits.DISPERSED_TIME.reason: "reference/details/rare-faults.md#dispersed-volumes",
    limits.SURPLUS_LINK: "reference/details/rare-faults.md#an-offline-replica",
}
"""The place in the manual for each fault that may be excused. A rule applies for one burst."""


def known_crashes(log: str, count: int) -> list[str]:
    r"""Return the known faults behind the last crashes in a log, or nothing if one is unknown.

    >>> crash = "pending frames:\nop(LOOKUP)\n/libc.so.6(+0x1)\n/bitrot-stub.so(+0x2)\n---------\n"
    >>> known = f"option bitrot using set value on\n{crash}"
    >>> known_crashes(crash + known, 1) == [ENABLE_CRASH], known_crashes(crash + known, 2)
    (True, [])
    >>> known_crashes(known.replace("0x1)", "0x1) [0x7f]"), 1) == [ENABLE_CRASH]  # GlusterFS 11
    True
    >>> for_mkdir = known.replace("LOOKUP", "MKDIR")
    >>> traced = for_mkdir.replace("0x2)", "0x2)\n/libglusterfs.so.0(default_lookup+0x3)")
    >>> known_crashes(for_mkdir, 1), known_crashes(traced, 1) == [ENABLE_CRASH]
    ([], True)
    >>> known_crashes("option bitrot using set value on\n" + "later\n" * 3 + crash, 1)
    []
    """
    reasons: list[str] = []
    while len(reasons) < count:
        log, _, report = log.rpartition("pending frames:")
        last_lines = log.splitlines()[-_LINES_BEFORE_CRASH:]
        text = "\n".join([*last_lines, report.partition("---------")[0]])
        matching = [reason for reason, form in _KNOWN_CRASHES.items() if form.search(text)]
        if not matching:
            return []
        reasons.append(matching[0])
    return reasons


def are_stale_names(faults: Sequence[str], brick_logs: str) -> bool:
    """Return whether a brick has tried to open a former file under each of the faults' names.

    >>> log = "open on gfid-handle /b/.glusterfs/23/2d/232d (path: /d/f), flags: 0"
    >>> are_stale_names(["'d/f' is missing"], log), are_stale_names(["'d/g' is missing"], log)
    (True, False)
    >>> are_stale_names(["'d/f' has other contents"], log)
    False
    """
    symptoms = ("is missing", "cannot be read: No such file or directory")
    paths = _MISSING_HANDLE.findall(brick_logs)
    return {f"{path!r} {symptom}" for path in paths for symptom in symptoms}.issuperset(faults)
