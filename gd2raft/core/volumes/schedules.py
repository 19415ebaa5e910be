"""The calendar of a schedule: which runs are due, and when the next one is.

All periods are in UTC. A week begins on Monday. The caller supplies the time, in epoch seconds.
extension/scheduler.py carries schedules out. This module performs no I/O.
"""

import calendar
import re
from collections.abc import Collection
from typing import Literal, get_args

from gd2raft.core.model import Record
from gd2raft.core.plan import Refused

Period = Literal["hourly", "daily", "weekly", "monthly"]
PERIODS: tuple[Period, ...] = get_args(Period)

HOUR_S, DAY_S, WEEK_S = 3600, 86400, 7 * 86400
FIRST_MONDAY_S = 4 * DAY_S
LENGTHS_S = {"hourly": HOUR_S, "daily": DAY_S, "weekly": WEEK_S, "monthly": 31 * DAY_S}
"""The greatest length of each period."""


class Schedule(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The base class of work that runs once in each of its periods. Times are in epoch seconds.

    offset_s: How long after midnight UTC a day begins. Hours begin at the same minute. Whole
        days in it move the beginning of weeks and months.
    changed: When the schedule was last set. No run was due before then.
    taken: The time of the latest run, by period.
    missed_at, missed: When the latest run was due, if it is failing or was late, and why. The next
        punctual run clears both.
    """

    volume: str
    offset_s: int = 0
    changed: float = 0.0
    taken: dict[str, float] = {}
    missed_at: float = 0.0
    missed: str = ""

    def periods(self) -> Collection[str]:
        """Return the periods in which the work runs."""
        raise NotImplementedError


def start_of(schedule: Schedule, period: str, at: float) -> float:
    """Return when the period that contains the time `at` began."""
    shifted = at - schedule.offset_s
    if period == "monthly":
        return _start_of_month(shifted) + schedule.offset_s
    anchor = FIRST_MONDAY_S if period == "weekly" else 0
    return int(shifted) - (int(shifted) - anchor) % LENGTHS_S[period] + schedule.offset_s


def _start_of_month(at: float) -> int:
    estimate = int(at // (365.2425 / 12 * DAY_S))  # The months since 1970, give or take one.
    months = (estimate + 1, estimate, estimate - 1)
    starts = (calendar.timegm((1970 + n // 12, n % 12 + 1, 1, 0, 0, 0)) for n in months)
    return next(start for start in starts if start <= at)


def end_of(schedule: Schedule, period: str, at: float) -> float:
    return start_of(schedule, period, start_of(schedule, period, at) + LENGTHS_S[period])


def _run_times(schedule: Schedule, now: float) -> dict[str, float]:
    """Return when the next run of each period is due."""

    def due_at(period: str) -> float:
        if (taken := schedule.taken.get(period)) is None:
            return min(schedule.changed, now)
        if taken > now + HOUR_S:  # A clock was wrong, and waiting for that time could take years.
            return now
        return max(end_of(schedule, period, taken), min(schedule.changed, now))

    return {period: due_at(period) for period in PERIODS if period in schedule.periods()}


def due(schedule: Schedule, now: float) -> dict[str, float]:
    """Return the periods that need a run, each with the time of its previous one or 0."""
    times = _run_times(schedule, now)
    return {period: schedule.taken.get(period, 0.0) for period, at in times.items() if at <= now}


def next_run(schedule: Schedule, now: float) -> float:
    """Return the time of the next run. It is in the past if a run is overdue."""
    return min(_run_times(schedule, now).values(), default=now + DAY_S)


def is_failing(schedule: Schedule) -> bool:
    """Return whether a run was missed and has not succeeded since."""
    return bool(schedule.missed) and all(at < schedule.missed_at for at in schedule.taken.values())


def offset_of(at: str) -> int:
    """Convert a time of day to seconds, or raise Refused.

    >>> offset_of("02:30"), time_of(9000)
    (9000, '02:30')
    """
    if not (match := re.fullmatch(r"([01]?[0-9]|2[0-3]):([0-5][0-9])", at)):
        raise Refused(
            f"{at[:20]!r} is not a time of day",
            hint="use HH:MM in UTC, for example 02:30",
            code="bad-schedule",
        )
    return int(match[1]) * 3600 + int(match[2]) * 60


def time_of(offset_s: int) -> str:
    return f"{offset_s // 3600 % 24:02}:{offset_s // 60 % 60:02}"
