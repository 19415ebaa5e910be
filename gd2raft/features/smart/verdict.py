"""Decides from a reading whether a disk should be replaced. This module performs no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gd2raft.features.smart.records import Disk, SectorCount
from gd2raft.features.smart.smartctl import Reading

WORN_PERCENT = 90
STABLE_DAYS = 30
"""A count that has not grown for this long is accepted as the disk's new normal."""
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
    """Return the disk's record after a reading. The first counts are taken as its normal."""
    if known.serial != reading.serial:
        known = Disk(id=known.id)
    sectors = known.sectors | {
        kind: _followed(known.sectors.get(kind), count, now)
        for kind, count in reading.sectors.items()
    }
    problems = tuple(_problems(reading, sectors))
    return Disk(
        id=known.id,
        model=reading.model,
        serial=reading.serial,
        sectors=sectors,
        problems=problems,
        since=(known.since or now) if problems else 0.0,
    )


def _followed(old: SectorCount | None, count: int, now: float) -> SectorCount:
    if old and count > old.count:
        return SectorCount(count=count, base=old.base, grown=now)
    if old and count > old.base and now < old.grown + STABLE_DAYS * 86400:
        return SectorCount(count=count, base=old.base, grown=old.grown)
    return SectorCount(count=count, base=count)


def _problems(reading: Reading, sectors: Mapping[str, SectorCount]) -> Iterator[str]:
    bits = reading.critical_warning
    warnings = [text for bit, text in enumerate(CRITICAL_WARNINGS) if bits >> bit & 1]
    yield from warnings
    if not reading.passed and not warnings:
        yield "it has failed its own health assessment"
    if reading.wear_percent >= WORN_PERCENT:
        yield f"it has used {reading.wear_percent}% of its rated writes"
    for kind, each in sorted(sectors.items()):
        if each.count > each.base:
            yield f"its {kind} sectors have grown from {each.base} to {each.count}"
