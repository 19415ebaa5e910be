"""The calendar of a schedule: which runs are due or were missed, and which snapshots have expired.

All periods are in UTC. A week begins on Monday. The caller supplies the time, in epoch seconds.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime

from gd2raft.features.snapshot.records import PERIODS, Schedule, Snapshot

HOUR_S, DAY_S, WEEK_S = 3600, 86400, 7 * 86400
FIRST_MONDAY_S = 4 * DAY_S
LENGTHS_S = {"hourly": HOUR_S, "daily": DAY_S, "weekly": WEEK_S, "monthly": 31 * DAY_S}
"""The greatest length of each period."""


def start_of(schedule: Schedule, period: str, at: float) -> float:
    """Return when the period that contains the time `at` began."""
    shifted = at - schedule.offset_s
    if period == "monthly":
        day = datetime.fromtimestamp(shifted, UTC)
        return datetime(day.year, day.month, 1, tzinfo=UTC).timestamp() + schedule.offset_s
    anchor = FIRST_MONDAY_S if period == "weekly" else 0
    return int(shifted) - (int(shifted) - anchor) % LENGTHS_S[period] + schedule.offset_s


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

    return {period: due_at(period) for period in PERIODS if period in schedule.keep}


def due(schedule: Schedule, now: float) -> dict[str, float]:
    """Return the periods that need a snapshot, each with the time of its previous one or 0."""
    times = _run_times(schedule, now)
    return {period: schedule.taken.get(period, 0.0) for period, at in times.items() if at <= now}


def next_run(schedule: Schedule, now: float) -> float:
    """Return the time of the next run. It is in the past if a run is overdue."""
    return min(_run_times(schedule, now).values(), default=now + DAY_S)


def expired(schedule: Schedule, snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the snapshots that none of their periods keeps. `snapshots` is ordered oldest first.

    A snapshot that was taken by hand never expires. Neither does one of a period that the schedule
    no longer has.
    """
    kept = {
        snapshot.id
        for period, count in schedule.keep.items()
        for snapshot in [each for each in snapshots if period in each.periods][-count:]
    }
    return [
        snapshot
        for snapshot in snapshots
        if snapshot.periods and set(snapshot.periods) <= schedule.keep.keys()
        if snapshot.id not in kept
    ]
