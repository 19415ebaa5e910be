"""Turns the measurements of a new brick into its progress and its remaining time. Pure."""

import math

from msgspec.structs import replace

from gd2raft.core.copies.refills import Refill
from gd2raft.features.refill.sampling import Tally

STEP_BYTES = 1 << 20
"""Creating a name, and healing its file, each count as much work as copying this many bytes."""
FRACTION_MAX = 0.99
RECENT_S = 600.0


def advance(known: Refill, found: Tally, scale: float, now: float, *, healing: bool) -> Refill:
    """Return the new progress. What is done stays done, even if a file must be healed again."""
    files, size = round(found.files * scale), round(found.size * scale)
    work = 2 * found.files * STEP_BYTES + found.size
    done = (found.files_created + found.files_done) * STEP_BYTES + found.size_done
    fraction = max(known.fraction, min(FRACTION_MAX, round(done / max(1, work), 6)))
    missing = found.size - found.size_done
    from_empty = known.from_empty or missing > found.size_done
    earlier = known.earlier
    if not earlier or (fraction > known.fraction and abs(now - earlier[-1][0]) > RECENT_S):
        earlier = (*earlier[-1:], (now, fraction))
    return replace(
        known,
        files=files,
        files_done=min(files, max(known.files_done, round(found.files_done * scale))),
        size=size,
        size_done=min(size, max(known.size_done, round(found.size_done * scale))),
        fraction=fraction,
        estimated=scale > 1,
        from_empty=from_empty,
        copies_whole=from_empty and missing > found.size_outdated,
        finished=not healing and found.files_done == found.files,
        earlier=earlier,
    )


def time_left_s(refill: Refill, now: float) -> int | None:
    """Return the remaining time at the recent speed, or None if there is no basis for one."""
    at, fraction = refill.earlier[0] if refill.earlier else (now, 0.0)
    if now <= at or not fraction < refill.fraction < FRACTION_MAX:
        return None
    return math.ceil((now - at) * (1 - refill.fraction) / (refill.fraction - fraction))
