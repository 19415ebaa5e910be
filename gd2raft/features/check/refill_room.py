"""Reports a disperse set whose sparse files would not fit on a new disk of the same size."""

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.entries import RANGE_BYTES, Entry
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.storage.placement import shown
from gd2raft.core.volumes.free_space import HOLES
from gd2raft.features.check import records
from gd2raft.features.check.bricks import Bricks, BrickSet
from gd2raft.gluster.evidence.brick_disks import USAGE, of_bricks

REMEMBERED_MAX = 50_000
"""So many large files are remembered, so that their further hard links are not counted."""

CODE = Code(
    "REFILL_TOO_LARGE",
    Severity.WARNING,
    "A dispersed volume could not regain its redundancy on a new disk of the same size. Self-heal "
    "writes out the holes of sparse files, and the last check found that they would not fit "
    "([space](../operate/move.md#the-space-check)).",
    "Enlarge the bricks, or move the sparse files to a replicated volume. Then check the volume "
    "again.",
    "gd2 volume check {volume} --wait",
)


class FragmentLengths:
    """Adds up the lengths of the fragments that one brick of each disperse set holds."""

    def __init__(self, sets: Sequence[BrickSet]) -> None:
        self._sets = [each for each in sets if each.shape.is_dispersed]
        self._sums = [0] * len(self._sets)
        self._large: set[str] = set()

    def add(self, listed: Mapping[model.Brick, list[Entry]]) -> None:
        for subvol in self._sets:
            sizes: dict[str, int] = {}
            for entry in (e for brick in subvol.bricks for e in listed.get(brick, ())):
                if entry.gfid not in self._large:
                    sizes[entry.gfid] = max(entry.size, sizes.get(entry.gfid, 0))
            self._sums[subvol.number] += sum(sizes.values())
            if len(self._large) < REMEMBERED_MAX:
                self._large.update(gfid for gfid, size in sizes.items() if size > RANGE_BYTES)

    def take(self) -> tuple[int, ...]:
        """Return the sums since the last call."""
        sums = tuple(self._sums)
        self._sums = [0] * len(self._sets)
        return sums


async def judged(bricks: Bricks, run: records.Run) -> records.Run:
    """Compare the lengths with the disks. The earlier verdict stands if a disk does not answer."""
    usages = await of_bricks(bricks.context, USAGE, bricks.online)
    for subvol, length in zip(bricks.sets, run.lengths, strict=True):
        for brick in subvol.bricks:
            if (usage := usages.get(brick.id)) and not usage.compresses and length > usage.capacity:
                why = (
                    f"brick {bricks.name(brick)} could not be refilled: it would need "
                    f"{shown(length)}, and its disk has {shown(usage.capacity)}; {HOLES}"
                )
                return replace(run, unfillable=why)
    return replace(run, unfillable="") if len(usages) == len(bricks.all) else run


def _find(view: model.View) -> Iterator[Finding]:
    for run in records.all_runs(view):
        if run.unfillable:
            what = f"volume {run.volume}: {run.unfillable}"
            yield Finding(CODE, what, About.VOLUME, run.volume, volume=run.volume)


CHECK = HealthCheck(CODE, _find)
