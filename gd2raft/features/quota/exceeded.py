"""Reports the directories that have reached a hard limit in `gd2 health`.

The leader polls the usage that the bricks record on disk, which needs no mount. It stores the
limits that are reached, so the state changes only when a directory crosses its limit.
"""

import asyncio
import contextlib
import os
import shlex
from collections.abc import Iterator, Mapping

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.storage.placement import shown
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.quota import records
from gd2raft.features.quota.queries import Which
from gd2raft.features.quota.usage import SIZE, Used, parse_used
from gd2raft.gluster.diagnostics.query import Query

KEY = f"{model.FEATURES}quota/reached"
POLL_S, QUERY_S = 5.0, 5.0
SHARE_MAX = 0.02
"""The largest share of the time that polling may take, however many limits there are."""
REACHED_MAX = 500


class Reached(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A hard limit that a directory has reached. `objects` means that it limits the file count."""

    volume: str
    gfid: str
    hard: int
    objects: bool = False


class AllReached(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    limits: tuple[Reached, ...] = ()


def stored(view: model.View) -> AllReached:
    return model.read(view.reader, KEY, AllReached) or AllReached()


def find(view: model.View) -> Iterator[Finding]:
    """Yield a finding for each stored limit that has not been changed or removed since."""
    for reached in stored(view).limits:
        limit = records.find(view, reached.volume, reached.gfid)
        bound = None if limit is None else limit.objects if reached.objects else limit.usage
        if limit is not None and bound is not None and bound.hard == reached.hard:
            amount = f"{bound.hard} files" if reached.objects else shown(bound.hard)
            what = (
                f"volume {reached.volume}: directory {limit.path} has reached its hard quota "
                f"limit of {amount}"
            )
            name = f"{reached.volume}:{limit.path}"
            quota = ("gd2", "volume", "quota", reached.volume)
            kind, value = ("objects", "NUMBER") if reached.objects else ("usage", "SIZE")
            raising = shlex.join((*quota, f"limit-{kind}", limit.path, value))
            do = f"Delete files in that directory, or raise the limit with `{raising}`."
            run = shlex.join((*quota, "list-objects" if reached.objects else "list"))
            yield Finding(CODE, what, About.VOLUME, name, volume=reached.volume, do=do, run=run)


async def reconcile(context: FeatureContext) -> float | None:
    view, clock = context.view(), asyncio.get_running_loop().time
    began = clock()
    names = sorted({key.split("/")[1] for key, _ in view.reader.list(model.QUOTAS)})
    volumes = [v for v in map(view.volume, names) if v and v.state is model.VolumeState.STARTED]
    found = [reached for volume in volumes for reached in await _reached(context, volume)]
    spent_s = clock() - began
    now = AllReached(limits=tuple(found[:REACHED_MAX]))
    if now != stored(context.view()):
        await context.store.commit(Commit((), (Put(KEY, model.dump(now)),)), timeout_s=QUERY_S)
    return min(max(POLL_S, spent_s / SHARE_MAX), 60.0) if names else None


async def _reached(context: FeatureContext, volume: model.Volume) -> list[Reached]:
    limits = records.limits(context.view(), volume.name)
    which = Which(gfids=tuple(limit.id for limit in limits))
    by_brick = (await ON_BRICKS.send(context, volume, which, timeout_s=QUERY_S)).merged()
    found = []
    for limit in limits:
        size, objects = total(volume, {b: used.get(limit.id) for b, used in by_brick.items()})
        if limit.usage and size >= limit.usage.hard:
            found.append(Reached(volume=volume.name, gfid=limit.id, hard=limit.usage.hard))
        if limit.objects and objects >= (hard := limit.objects.hard):
            found.append(Reached(volume=volume.name, gfid=limit.id, hard=hard, objects=True))
    return found


def total(volume: model.Volume, by_brick: Mapping[str, Used | None]) -> tuple[int, int]:
    """Add up a directory's bytes and objects as the quota daemon does.

    Each set counts once, with its fullest brick. Directories exist on every set.
    """
    size = files = directories = 0
    for subvol in volume.subvols:
        known = [used for brick in subvol.bricks if (used := by_brick.get(brick.id))]
        for copies in [[used] for used in known] if volume.kind == "distribute" else [known]:
            size += max((used.bytes for used in copies), default=0) * subvol.data_count
            files += max((used.files for used in copies), default=0)
            directories = max([directories, *(used.directories for used in copies)])
    return size, files + directories


async def on_bricks(
    context: FeatureContext, volume: model.Volume, which: Which
) -> dict[str, dict[str, Used]]:
    """Return the usage of the directories on each of this peer's bricks, by brick id and gfid."""
    name = f"{SIZE}.{volume.quota_version}" if volume.quota_version else SIZE
    found = {}

    async def read(brick: model.Brick) -> None:
        with contextlib.suppress(TimeoutError):
            found[brick.id] = await context.disks.run(
                brick.path, _read, brick.path, name, which.gfids, timeout_s=QUERY_S - 1
            )

    await asyncio.gather(*map(read, context.bricks(volume)))
    return found


def _read(brick: str, attribute: str, gfids: tuple[str, ...]) -> dict[str, Used]:
    found = {}
    for gfid in gfids:
        with contextlib.suppress(OSError):  # The directory is gone, or is not counted yet.
            value = os.getxattr(os.path.realpath(f"{brick}/{handle_of(gfid)}"), attribute)
            found[gfid] = parse_used(value)
    return found


CODE = Code(
    "QUOTA_EXCEEDED",
    Severity.WARNING,
    'A directory has reached its hard quota limit. Writes to it fail with "Disk quota exceeded". '
    "The leader checks the usage every few seconds.",
    "Delete files in that directory, or raise the limit with `gd2 volume quota VOLUME limit-usage "
    "/PATH 100GB` (or `limit-objects` for the number of files).",
    "gd2 volume quota {volume} list",
    remark="over quota",
)
CHECK = HealthCheck(CODE, find)
ON_BRICKS = Query("quota-on-bricks", on_bricks, arguments=Which)
CONTROLLER = Controller(
    name="quota limit check", reconcile=reconcile, watches=(model.QUOTAS,), leader_only=True
)
