"""The REST body that describes a check or a repair (core/copies/check_results.py)."""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from gd2raft.core.copies.check_results import CheckProblem, CheckProgress
from gd2raft.rest.schemas import Shape


class CheckReport(Shape, frozen=True, kw_only=True):
    """The latest check or repair.

    `action` is check or repair. `result` is never-checked, running, consistent, inconsistent or
    incomplete. `files` and `size` count what has been examined. `incomplete` gives the reasons why
    something was not compared. `problems` can be shorter than `problem-count`.
    """

    action: str
    result: str
    deep: bool
    started: datetime | None
    ended: datetime | None
    files: int
    size: int
    fraction: float | None
    waiting: str
    incomplete: list[str]
    problem_count: int
    repairable_count: int
    repaired_count: int
    kinds: dict[str, int]
    problems: list[CheckProblem]


def report_fields(
    progress: CheckProgress | None, problems: Sequence[CheckProblem] | None = None
) -> dict[str, Any]:
    """Return the arguments of a CheckReport or of a subclass. `problems` replaces the summary's."""
    known = progress or CheckProgress()
    return {
        "action": known.action,
        "result": progress.result if progress else "never-checked",
        "deep": known.deep,
        "started": moment(known.started),
        "ended": moment(known.ended),
        "files": known.files,
        "size": known.size,
        "fraction": known.fraction,
        "waiting": known.waiting,
        "incomplete": list(known.incomplete),
        "problem_count": known.problem_count,
        "repairable_count": known.repairable,
        "repaired_count": known.repaired,
        "kinds": known.counts,
        "problems": list(known.problems if problems is None else problems),
    }


def moment(epoch_s: float) -> datetime | None:
    return datetime.fromtimestamp(int(epoch_s), UTC) if epoch_s else None
