"""Decides from a reading whether a disk should be replaced. This module performs no I/O."""

from collections.abc import Iterator, Mapping

from gd2raft.core.wording import counted, listed
from gd2raft.features.smart.records import Disk, SectorCount
from gd2raft.features.smart.smartctl import Reading

WORN_PERCENT = 90
MANY_REALLOCATED = 100
STABLE_DAYS = 30
"""A count that has not grown for this long is accepted as the disk's new normal."""
NEVER_NORMAL = {"pending": 1, "reallocated": MANY_REALLOCATED}
"""These counts are reported even if they are stable. A pending sector cannot be read."""
CRITICAL_WARNINGS = (
    "its spare blocks are nearly used up",
    "its temperature is out of range",
    "its reliability is degraded",
    "it has become read-only",
    "its protection against power loss has failed",
    "its persistent memory is unreliable",
)
"""The bits of NVMe's critical warning, from the lowest."""


def judged(known: Disk, reading: Reading, now: float) -> Disk:
    """Return the disk's record after a reading."""
    if known.serial != reading.serial:
        known = Disk(id=known.id)
    sectors = known.sectors | {
        kind: _followed(known.sectors.get(kind), count, now)
        for kind, count in reading.sectors.items()
    }
    errors = known.errors
    if reading.errors is not None:  # The age of the first errors is unknown, so they count as new.
        errors = _followed(errors or SectorCount(count=0, base=0), reading.errors, now)
    problems = (*_problems(reading), *_damage(sectors, errors))
    return Disk(
        id=known.id,
        model=reading.model,
        serial=reading.serial,
        sectors=sectors,
        errors=errors,
        problems=problems,
        since=(known.since or now) if problems else 0.0,
    )


def _followed(old: SectorCount | None, count: int, now: float) -> SectorCount:
    if old and count > old.count:
        return SectorCount(count=count, base=old.base, grown=now)
    if old and count > old.base and now < old.grown + STABLE_DAYS * 86400:
        return SectorCount(count=count, base=old.base, grown=old.grown)
    return SectorCount(count=count, base=count)


def _problems(reading: Reading) -> Iterator[str]:
    bits = reading.critical_warning
    warnings = [text for bit, text in enumerate(CRITICAL_WARNINGS) if bits >> bit & 1]
    yield from warnings
    if not reading.passed and not warnings:
        yield "it has failed its own health assessment"
    if reading.wear_percent >= WORN_PERCENT:
        yield f"it has used {reading.wear_percent}% of its rated writes"
    if reading.failed_self_test:
        yield "it has failed its latest self-test"
    if reading.failing_attributes:
        yield f"it has reached its maker's limit for {listed(reading.failing_attributes, 3)}"


def _damage(sectors: Mapping[str, SectorCount], errors: SectorCount | None) -> Iterator[str]:
    for kind, each in sorted(sectors.items()):
        if each.count > each.base:
            yield f"its {kind} sectors have grown from {each.base} to {each.count}"
        elif kind in NEVER_NORMAL and each.count >= NEVER_NORMAL[kind]:
            yield f"it has {counted(each.count, f'{kind} sector')}"
    if errors and errors.count > errors.base:
        yield f"it has had {counted(errors.count, 'uncorrected error')}"
