"""The progress and the problems of a check or a repair, whether of a volume or of a remote copy.

rest/v1/check_schemas.py shows them to clients. This module performs no I/O.
"""

from collections.abc import Iterable
from typing import Literal

import msgspec
from msgspec.structs import replace

from gd2raft.core.model import Record

STORED_PROBLEMS_MAX = 100
STORED_BYTES_MAX = 64 << 10
REASONS_MAX = 20

Result = Literal["running", "consistent", "inconsistent", "incomplete"]


class FileCopy(msgspec.Struct, frozen=True, kw_only=True):
    """One copy of a file, for an administrator who must choose between copies.

    `modified` is in epoch seconds. `digest` is empty if the contents were not read. `note` says what
    else is special about the copy.
    """

    brick: str
    exists: bool = True
    size: int = 0
    modified: float = 0.0
    digest: str = ""
    note: str = ""


class CheckProblem(msgspec.Struct, frozen=True, kw_only=True):
    """One thing that is wrong with the file or directory `path`.

    `bricks` names the bad copies, or all copies that disagree if none is provably good. `detail`
    describes the damage. If the problem is `repairable`, `plan` says what a repair would do, which
    copy it would trust and why. Otherwise `plan` says what an administrator can do.
    """

    kind: str
    path: str
    bricks: tuple[str, ...] = ()
    repairable: bool = False
    detail: str = ""
    plan: str = ""
    copies: tuple[FileCopy, ...] = ()


class CheckProgress(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The summary of a run, which is small enough for the store. Times are in epoch seconds.

    ended: 0 while the run is in progress.
    files, size: The files and the bytes of contents that have been examined.
    fraction: An estimate of the progress from 0 to 1, if there is one.
    waiting: What a run in progress is waiting for, if anything.
    incomplete: The reasons why a part of the data was not compared.
    counts: The number of problems by kind. `problems` holds only the first ones.
    repairable, repaired: How many of the problems can be repaired, and how many no longer exist.
    """

    action: Literal["check", "repair"] = "check"
    deep: bool = False
    started: float = 0.0
    ended: float = 0.0
    files: int = 0
    size: int = 0
    fraction: float | None = None
    waiting: str = ""
    incomplete: tuple[str, ...] = ()
    counts: dict[str, int] = {}
    problems: tuple[CheckProblem, ...] = ()
    repairable: int = 0
    repaired: int = 0

    @property
    def problem_count(self) -> int:
        return sum(self.counts.values())

    @property
    def result(self) -> Result:
        if not self.ended:
            return "running"
        if self.counts:
            return "inconsistent"
        return "incomplete" if self.incomplete else "consistent"

    def with_problems(self, found: Iterable[CheckProblem]) -> CheckProgress:
        """Count more problems, and keep those that fit into the summary."""
        counts, kept, repairable = dict(self.counts), list(self.problems), self.repairable
        for problem in found:
            gapless = len(kept) == sum(counts.values()) < STORED_PROBLEMS_MAX
            if gapless and len(msgspec.json.encode([*kept, problem])) <= STORED_BYTES_MAX:
                kept.append(problem)
            counts[problem.kind] = counts.get(problem.kind, 0) + 1
            repairable += problem.repairable
        return replace(self, counts=counts, problems=tuple(kept), repairable=repairable)

    def with_gap(self, reason: str) -> CheckProgress:
        """Record a reason why the run is incomplete."""
        reasons = dict.fromkeys((*self.incomplete, reason[:500]))
        return replace(self, incomplete=tuple(reasons)[:REASONS_MAX])
