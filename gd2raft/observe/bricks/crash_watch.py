"""Counts the crashes of this peer's bricks and services. This module performs no I/O.

The counts are stored conditions, so they outlast a restart of the daemon and of the machine.
"""

from collections.abc import Container, Iterable, Mapping
from datetime import UTC, datetime

from gd2raft.core.monitoring.bricks.codes import PROCESS_CRASHED
from gd2raft.core.monitoring.conditions import Condition, Crashes
from gd2raft.process.specs import Crash

QUIET_S = 86400.0
"""A series of crashes has ended after this time without another one."""
KEPT_MAX = 200


def updated(
    stored: Iterable[Condition],
    new: Iterable[Crash],
    volumes: Mapping[str, str],
    now: float,
    awaited: Container[str] = (),
) -> list[Condition]:
    """Return the series of crashes that have not ended.

    `volumes` maps the key of each process that should run to its volume, or to "" for a service.
    `awaited` has the services that a daemon which has just started may still be about to run.
    """
    series = {each.name: each for each in stored if each.code == PROCESS_CRASHED.name}
    for crash in new:
        earlier = series.get(crash.key)
        known = earlier.crashes if earlier and _left_s(earlier, crash.at) > 0 else None
        if known and not crash.pid and crash.at < known.last_at:
            continue  # An earlier daemon has counted the crash that this one found in the log.
        crashes = Crashes(
            count=known.count + 1 if known else 1,
            first_at=known.first_at if known else crash.at,
            last_at=crash.at,
            pid=crash.pid,
            log_file=crash.log_file,
            is_proven=crash.is_proven or (known is not None and known.is_proven),
        )
        series[crash.key] = Condition(
            code=PROCESS_CRASHED.name,
            name=crash.key,
            volume=volumes.get(crash.key, ""),
            why=f"{_how_often(crashes)} ({crash.cause})",
            crashes=crashes,
        )
    lasting = []
    for each in series.values():
        is_wanted = volumes.get(each.name) == each.volume or each.name in awaited
        if is_wanted and _left_s(each, now) > 0:
            lasting.append(each)
    return sorted(lasting, key=lambda each: -_left_s(each, now))[:KEPT_MAX]


def _left_s(condition: Condition, now: float) -> float:
    """Return the time until a series ends. A wrong clock may have dated it far in the future."""
    return QUIET_S - abs(now - condition.crashes.last_at) if condition.crashes else 0.0


def _how_often(crashes: Crashes) -> str:
    last = _moment(crashes.last_at)
    if crashes.count == 1:
        return f"once, at {last}"
    return f"{crashes.count} times since {_moment(crashes.first_at)}, last at {last}"


def _moment(at: float) -> str:
    return f"{datetime.fromtimestamp(at, UTC):%Y-%m-%d %H:%M:%S} UTC"
