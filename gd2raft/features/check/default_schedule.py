"""The check schedule that a new volume with redundancy gets. This module performs no I/O."""

import hashlib
import itertools

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.volumes import schedules
from gd2raft.features.check.records import Schedule

QUICK = "weekly"
DEEP = "monthly"
SPREAD_MINUTES = 28 * 24 * 60
"""Every month has these days, and they cover each day of the week equally."""


def for_volume(volume: model.Volume, now: float) -> Schedule:
    """Return a schedule whose day and time follow from the volume's id.

    The first check is at least a day away, so that it does not disturb the volume's first use.
    """
    schedule = Schedule(
        volume=volume.name,
        quick=QUICK,
        deep=DEEP,
        default=True,
        changed=now,
        taken={QUICK: now, DEEP: now},
    )
    candidates = (replace(schedule, offset_s=offset_s(volume, n)) for n in itertools.count())
    return next(c for c in candidates if schedules.next_run(c, now) >= now + schedules.DAY_S)


def offset_s(volume: model.Volume, attempt: int = 0) -> int:
    digest = hashlib.sha256(f"{volume.id} {attempt}".encode()).digest()
    return 60 * (int.from_bytes(digest[:8]) % SPREAD_MINUTES)
