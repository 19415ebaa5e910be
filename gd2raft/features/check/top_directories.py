"""Creates the top directories on the new sets of a volume that has grown from one set.

core/volumes/second_set.py explains why, and how clients list them until then. A peer of the old set
looks each directory up, as any client could. No file moves.

GlusterFS divides the root's names among all sets automatically. The files in the root are therefore
looked up too, which gives them link files. Without those, a client could create their names a second
time while the old set is offline.
"""

import asyncio
import contextlib
import os

import structlog
from msgspec.structs import replace

from gd2raft.brick.tree import is_hidden
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.core import model, plan
from gd2raft.core.copies import availability, new_copies
from gd2raft.core.monitoring import conditions
from gd2raft.core.volumes import second_set
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.extension.admission import Admission
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import lookups
from gd2raft.features.check.bricks import sets_of
from gd2raft.features.check.scan.requests import Impossible
from gd2raft.gluster.volume_clients import connected_clients
from gd2raft.tasks import loop_time

CLIENTS_LEARN_S = 5.0
"""Until it has the new graph, a client creates its directories on the old set alone."""
LOOK_S = 0.2
RETRY_S = 5.0
RETRY_S_MAX = 300.0
DISK_S = 30.0
COMMIT_S = 10.0
COMMAND_WAIT_S = 15.0

log = structlog.get_logger("check")


class Spreading:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._ready_since: dict[Key, float] = {}
        self._pauses_s: dict[Key, float] = {}
        self._finished: set[Key] = set()

    def forget(self, key: Key) -> None:
        self._ready_since.pop(key, None)
        self._pauses_s.pop(key, None)
        self._finished.discard(key)

    async def reconcile(self, key: Key) -> float:
        context = self._context
        volume = context.view().volume(key.subject)
        assert volume is not None, "the key is current"
        if key in self._finished or len(sets_of(volume, ())) == 1:
            await self._clear_flag(volume)
            return LOOK_S
        brick = responsible_brick(context, volume)
        if brick is None or brick.peer_id != context.peer_id:
            self._ready_since.pop(key, None)
            return RETRY_S
        ready_since = self._ready_since.setdefault(key, loop_time())
        is_early = loop_time() < ready_since + CLIENTS_LEARN_S
        if is_early and await self._may_have_mounts(volume, brick):
            return LOOK_S
        try:
            await self._spread(volume, brick)
        except (Impossible, OSError) as error:
            log.warning("cannot create the top directories yet", volume=volume.name, why=str(error))
            pause_s = self._pauses_s.get(key, RETRY_S)
            self._pauses_s[key] = min(2 * pause_s, RETRY_S_MAX)
            return pause_s
        self._finished.add(key)
        return 0.0

    async def _may_have_mounts(self, volume: model.Volume, brick: model.Brick) -> bool:
        clients = await connected_clients(volume, brick, self._context.processes)
        services = self._context.services
        return clients is None or not all(is_service(name, services) for _, name in clients)

    async def _spread(self, volume: model.Volume, brick: model.Brick) -> None:
        """Return once every set has been seen with the directories, or raise Impossible."""
        context = self._context
        if not await context.disks.run(brick.path, _has_names, brick.path, timeout_s=DISK_S):
            return  # The mounts below would divide the root before further sets have been added.
        old, *new = (each.xlator for each in sets_of(volume, ()))
        wanted = await lookups.top_directories(context, volume, old)
        files = await lookups.top_paths(context, volume, old) - wanted
        paths = [*sorted(wanted), *sorted(files)]
        await lookups.look_up(context, volume, f"{volume.name}-dht", paths)
        lacking = set[str]()
        for xlator in new:  # A lookup succeeds even if it could not create the directory.
            lacking |= wanted - await lookups.top_directories(context, volume, xlator)
        if lacking:  # Clients may have removed or renamed them meanwhile.
            lacking &= await lookups.top_directories(context, volume, old)
        if lacking:
            raise Impossible(f"a new set still lacks {min(lacking)!r}")

    async def _clear_flag(self, volume: model.Volume) -> None:
        """Wait while a command holds the volume's lock, because its commit would conflict."""
        context = self._context
        view = plan.View(context.view().reader, context.view().cache)
        is_locked = view.reader.get(model.lock_key(f"volume/{volume.name}")) is not None
        if view.volume(volume.name) == volume and not is_locked:
            finished = replace(volume, spreading_top=False)
            changes = (plan.put(view, model.volume_key(volume.name), finished),)
            commit = plan.make_commit(view.reader, view.expectations, changes)
            await context.store.commit(commit, timeout_s=COMMIT_S)


def _has_names(brick: str) -> bool:
    with os.scandir(brick) as entries:
        return any(not is_hidden(entry.name) for entry in entries)


def responsible_brick(context: FeatureContext, volume: model.Volume) -> model.Brick | None:
    """Return the old brick whose peer does the work, or None while some set is unusable."""
    view = context.view()
    online = context.online()
    absent = conditions.lost_bricks(view, volume.bricks())
    absent |= {brick.id for brick in volume.bricks() if brick.reset or brick.peer_id not in online}
    if volume.state is not model.VolumeState.STARTED or not availability.usable(volume, absent):
        return None
    absent |= {brick.id for brick in new_copies.uncompared(view, volume)}
    return next((brick for brick in second_set.old_bricks(volume) if brick.id not in absent), None)


def _keys(context: FeatureContext, name: str) -> list[Key]:
    """Return a key that changes with the volume's bricks, because clients then get a new graph."""
    volume = context.view().volume(name)
    if volume is None or not volume.spreading_top or volume.joining:
        return []
    is_own = any(brick.peer_id == context.peer_id for brick in second_set.old_bricks(volume))
    if not is_own or volume.state is not model.VolumeState.STARTED:
        return []
    return [Key(name, version=tuple(brick.id for brick in volume.bricks()))]


async def _until_spread(context: FeatureContext, request: VolumeExpand) -> None:
    """Delay the answer to add-brick, so that a following check or snapshot finds the work done."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(COMMAND_WAIT_S):
            while (volume := context.view().volume(request.volume)) and volume.spreading_top:
                if responsible_brick(context, volume) is None:
                    return
                await asyncio.sleep(LOOK_S / 4)


ADMISSION = Admission(requests=(VolumeExpand,), finish=_until_spread)
CONTROLLER = KeyedController(
    name="top directories of grown volumes",
    keys=_keys,
    reconcile=lambda context, key: context.instance(Spreading).reconcile(key),
    watches_own_volumes=True,
    forget=lambda context, key: context.instance(Spreading).forget(key),
)
