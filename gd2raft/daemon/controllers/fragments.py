"""Protects the fragments on this peer's bricks, before each brick starts and while it runs."""

from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Iterator

import msgspec

from gd2raft.core import model
from gd2raft.core.pool.feature_levels import enabled
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.fragments import holds, sync_flags
from gd2raft.gluster.fragments.holds import Fragment
from gd2raft.gluster.generations.gate import Gate
from gd2raft.gluster.generations.local_brick import LocalBrick
from gd2raft.tasks import loop_time

OPTION = "user.sync-fragments"
NOT_DURABLE = "FRAGMENTS_NOT_DURABLE"
HOLD_S = 5.0
"""A brick waits this long for its holds. The rest are made while it runs."""
DISK_S, RETRY_S, LOOK_S, PAUSE_S = 10.0, 10.0, 2.0, 0.2
REST_FACTOR = 10
"""The pause between two looks at all holds is this many times as long as a look."""
GFIDS_AT_ONCE = 500


class Wanted(msgspec.Struct, frozen=True):
    bricks: list[str] = []
    gfids: list[Gfid] = []


class Fragments:
    """This daemon's one instance is `context.instance(Fragments)`. A key's part is a brick's path."""

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._unheld: dict[str, Iterator[str]] = {}
        self._troubles: dict[str, str] = {}

    def troubles(self) -> list[str]:
        """Describe the bricks on which a power cut can leave stale fragments."""
        return [f"brick {path} {text}" for path, text in sorted(self._troubles.items()) if text]

    def forget(self, key: Key) -> None:
        self._troubles.pop(key.part, None)
        self._unheld.pop(key.part, None)

    async def before_start(self, path: str) -> None:
        """Prepare a brick whose process is about to start. No failure keeps it offline."""
        if (local := self._brick(path)) is None or local.volume.kind != "disperse":
            return
        if enabled(self._context.view(), "held-fragments"):
            with contextlib.suppress(OSError):
                await self._hold(path, holds.hold_unhealed(path))
        for controller in CONTROLLERS:
            self._context.wake(controller.name, local.volume.name)

    async def set_flags(self, path: str) -> float | None:
        if (local := self._brick(path)) is None:
            return None
        try:
            trouble, done = await self._context.disks.run(path, _advance, path, local.volume)
        except FileNotFoundError:  # Its disk is not mounted. The brick's start causes another call.
            self._troubles[path] = ""
            return RETRY_S if local.running else None
        except OSError as error:
            self._troubles[path] = f"cannot be set to sync its writes: {error.strerror}"
            return RETRY_S
        self._troubles[path] = trouble
        return None if done else PAUSE_S

    async def tend_holds(self, path: str) -> float | None:
        """Make the remaining holds, and release those that the set no longer needs."""
        disks, listing, needed = self._context.disks, holds.held(path), False
        try:
            while steps := self._unheld.pop(path, None):
                await self._hold(path, steps)
            began = loop_time()
            while (gfids := await disks.run(path, _some, listing)) and (local := self._brick(path)):
                if (spare := await self._spare(local.volume, local.brick, gfids)) is None:
                    return LOOK_S
                await disks.run(path, holds.release, path, spare)
                needed |= len(spare) < len(gfids)
        except OSError:  # Health reports a disk that is full, fails or hangs.
            return RETRY_S
        return max(LOOK_S, REST_FACTOR * (loop_time() - began)) if needed else None

    def _brick(self, path: str) -> LocalBrick | None:
        return self._context.instance(Gate).bricks.at(path)

    async def _hold(self, path: str, steps: Iterator[str]) -> None:
        if not await self._context.disks.run(path, _finishes, steps, timeout_s=DISK_S):
            self._unheld[path] = steps

    async def _spare(
        self, volume: model.Volume, own: model.Brick, gfids: list[str]
    ) -> list[str] | None:
        """Return the files that need no hold, or None unless every brick of the set answers."""
        bricks = next(subvol.bricks for subvol in volume.subvols if own in subvol.bricks)
        wanted, peers = Wanted([b.id for b in bricks], gfids), sorted({b.peer_id for b in bricks})
        found = (await VERSIONS.send(self._context, volume, wanted, peers=peers)).merged()
        if len(found) < len(bricks):
            return None
        rows = zip(gfids, found.pop(own.id), *found.values(), strict=True)
        return [gfid for gfid, held, *others in rows if not holds.is_needed(held, others)]


def _keys(context: FeatureContext, name: str) -> list[Key]:
    volume = context.view().volume(name)
    if not volume or volume.kind != "disperse" or volume.state is not model.VolumeState.STARTED:
        return []
    return [Key(name, brick.path) for brick in context.bricks(volume.with_joining())]


def _is_synced(volume: model.Volume) -> bool:
    """A misspelled value protects, because `user.*` options are not validated."""
    return truth(volume.options.get(OPTION, "on")) is not False


def _advance(path: str, volume: model.Volume) -> tuple[str, bool]:
    """Work on the flags. Return why the brick is unprotected, and whether the work has ended."""
    mount, synced, done = sync_flags.mount_of(path), _is_synced(volume), True
    trouble = f"is on {mount.fstype}, and is mounted without sync"
    if mount.fstype in sync_flags.INHERITING:
        done = (progress := sync_flags.advance(path, synced)).done
        percent = int(progress.after[:2] or "0", 16) * 10 // 256 * 10
        trouble = "" if done else f"is being converted (pass {progress.number}, {percent}% done)"
    if not synced:
        trouble = f"does not sync its writes, because volume {volume.name} has {OPTION} off"
    return trouble if sync_flags.needs_flags(mount) else "", done


def _finishes(steps: Iterator[str]) -> bool:
    deadline = time.monotonic() + HOLD_S
    return all(time.monotonic() < deadline for _ in steps)


def _some(gfids: Iterator[str]) -> list[str]:
    return list(itertools.islice(gfids, GFIDS_AT_ONCE))


async def _fragments(
    context: FeatureContext, volume: model.Volume, wanted: Wanted
) -> dict[str, list[Fragment]]:
    found = {}
    for brick in (brick for brick in context.bricks(volume) if brick.id in wanted.bricks):
        with contextlib.suppress(OSError):
            found[brick.id] = await context.disks.run(
                brick.path, holds.read, brick.path, wanted.gfids, timeout_s=DISK_S
            )
    return found


VERSIONS = Query("fragment-versions", _fragments, arguments=Wanted, members_only=True)
CONTROLLERS: tuple[KeyedController, ...] = (
    KeyedController(
        name="sync flags of fragments",
        keys=_keys,
        reconcile=lambda context, key: context.instance(Fragments).set_flags(key.part),
        forget=lambda context, key: context.instance(Fragments).forget(key),
        watches_own_volumes=True,
        needs_current_state=False,
    ),
    KeyedController(
        name="holds on unhealed fragments",
        keys=_keys,
        reconcile=lambda context, key: context.instance(Fragments).tend_holds(key.part),
        watches_own_volumes=True,
        needs_current_state=False,
    ),
)
