"""The health findings about the space that kept copies and orphaned shards take."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity, brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_FULL
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.storage.placement import shown
from gd2raft.core.volumes.brick_layout import KEPT_DAYS
from gd2raft.core.wording import counted, listed
from gd2raft.features.check import records as checks
from gd2raft.features.kept import records
from gd2raft.features.kept.records import BrickUsage

KEPT = Code(
    "KEPT_COPIES",
    Severity.INFO,
    "Repairs have kept what they replaced, and it takes space on the bricks. The last copy of a "
    f"file stays until you purge it, and everything else expires after {KEPT_DAYS} days. See "
    "[kept copies](../operate/kept.md).",
    "Restore what you need, and free the space with `gd2 volume kept VOLUME purge --all`.",
    "gd2 volume kept {volume} list",
)
FILLING = Code(
    "KEPT_COPIES_FILL_BRICK",
    Severity.WARNING,
    "A brick that is full or nearly full holds copies that a repair has kept. See "
    "[kept copies](../operate/kept.md).",
    "Restore what you need from `gd2 volume kept VOLUME list`, and then purge the kept copies. "
    "The command names the last copies of files before it deletes anything.",
    "gd2 volume kept {volume} purge --all",
)
SHARDS = Code(
    "ORPHANED_SHARDS_FILL_BRICK",
    Severity.WARNING,
    "A brick is full or nearly full, and the last check found shards of files that were deleted.",
    "Repair the volume, which sets the shards aside. Then free their space with "
    "`gd2 volume kept VOLUME purge --all`.",
    "gd2 volume repair {volume} --wait",
)
Held = list[tuple[model.Brick, BrickUsage]]


def _held(view: model.View) -> dict[str, Held]:
    """Return the bricks that hold kept copies, by volume."""
    found: dict[str, Held] = {}
    for _, usage in records.all_usage(view):
        volume = view.volume(usage.volume)
        if volume is None:
            continue
        for brick in volume.bricks():
            if records.key_of(brick) == usage.key:
                found.setdefault(usage.volume, []).append((brick, usage))
    return found


def _is_full(view: model.View, brick: model.Brick) -> bool:
    found = conditions.stored(view, brick.peer_id).found
    return any(each.code == BRICK_FULL.name and each.brick == brick.id for each in found)


def _volume_finding(code: Code, volume: str, what: str) -> Finding:
    return Finding(code, f"volume {volume}: {what}", About.VOLUME, volume, volume=volume)


def _kept(view: model.View) -> Iterator[Finding]:
    for volume, held in _held(view).items():
        size = shown(sum(usage.size for _, usage in held))
        what = f"kept copies take {size} on {counted(len(held), 'brick')}"
        if any(usage.last for _, usage in held):
            what += ", including last copies of files"
        yield _volume_finding(KEPT, volume, what)


def _filling(view: model.View) -> Iterator[Finding]:
    for volume, held in _held(view).items():
        full = [
            f"{shown(usage.size)} on the full brick {brick_name(view, brick)}"
            for brick, usage in held
            if usage.size and _is_full(view, brick)
        ]
        if full:
            yield _volume_finding(FILLING, volume, f"kept copies take {listed(full, 3)}")


def _shards(view: model.View) -> Iterator[Finding]:
    for name in (key.removeprefix(checks.RUNS) for key, _ in view.reader.list(checks.RUNS)):
        check = checks.run_of(view, name)
        volume = view.volume(name)
        count = check.progress.counts.get("shard", 0) if check else 0
        if count and volume and any(_is_full(view, brick) for brick in volume.bricks()):
            what = f"a brick is full, and the last check found {counted(count, 'orphaned shard')}"
            yield _volume_finding(SHARDS, name, what)


CHECKS = (HealthCheck(FILLING, _filling), HealthCheck(SHARDS, _shards), HealthCheck(KEPT, _kept))
