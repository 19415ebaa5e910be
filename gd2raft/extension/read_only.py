"""Holds up the writers of a dispersed volume while a command makes its bricks read-only.

The bricks apply the option one by one. A change that some accept and others refuse leaves too few
equal fragments, so that the file or its directory cannot be read. The daemons therefore take the
lock of everything that is being changed, and keep it until all bricks refuse changes.

A client that begins to change another file in that moment is not held up.
"""

import asyncio
import contextlib
import uuid
from collections.abc import Callable
from typing import Any, NamedTuple

from gd2raft.commands import disk_copies, volume_reset, volume_set
from gd2raft.commands.disk_copies import OPTIMISTIC, QuiescedBrick
from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.core.plan import CommandError, Request
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import volfile_delivery, volume_quiescing
from gd2raft.gluster.brick_quiescing import LOCKS_S
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.volume_quiescing import Coordinator
from gd2raft.tasks import Tasks

READ_ONLY = "features.read-only"
SETTLE_S = 10.0
COMMAND_S = 30.0


class Hold(NamedTuple):
    """`volume` still has the options from before the hold."""

    volume: model.Volume
    coordinator: Coordinator


class Holds:
    """The holds of the commands that this peer has received, by the volume's name."""

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._holds: dict[str, Hold] = {}
        self._expiries = Tasks()

    async def begin(self, name: str) -> list[str]:
        """Return a warning if the writers cannot be held up. The command continues anyway."""
        context = self._context
        volume = context.view().volume(name)
        if volume is None or not disk_copies.needs_quiescing(volume) or name in self._holds:
            return []
        if truth(volume.options.get(READ_ONLY, "off")):
            return []
        hold = Hold(volume, Coordinator(context, volume, self._reachable_sets(volume)))
        self._holds[name] = hold
        try:
            if not disk_copies.marks_all_changes(volume):
                await volume_quiescing.mark_all_changes(context, volume, COMMAND_S)
            async with asyncio.timeout(SETTLE_S):
                await hold.coordinator.order_all("hold")
                await hold.coordinator.settle("lock")
        except CommandError, QueryFailed, TimeoutError:
            return [
                f"the writers of the dispersed volume {name} could not be paused first, so what "
                f"they were changing may be unreadable; run `gd2 volume check {name} --wait`"
            ]
        finally:
            self._expiries.spawn(self._expire(hold))
        return []

    async def end(self, name: str) -> None:
        """Wait until the bricks have applied the change, and let the clients continue."""
        if (hold := self._holds.pop(name, None)) is None:
            return
        context = self._context
        wanted = volfile_delivery.DeliveryQuery(context.store.revision)
        peers = sorted(context.online().intersection(hold.volume.peer_ids()))
        await volfile_delivery.QUERY.send(context, hold.volume, wanted, peers=peers)
        with contextlib.suppress(QueryFailed):  # The locks also expire.
            await hold.coordinator.order_all("release")
        with contextlib.suppress(CommandError):  # The other setting is only slower.
            await self._restore_option(hold.volume)

    async def _expire(self, hold: Hold) -> None:
        """End the hold of a command that runs no further hook, as when its outcome is unknown."""
        await asyncio.sleep(LOCKS_S)
        if self._holds.get(hold.volume.name) is hold:
            await self.end(hold.volume.name)

    async def _restore_option(self, volume: model.Volume) -> None:
        if disk_copies.marks_all_changes(volume):
            return
        if (value := volume.options.get(OPTIMISTIC)) is None:
            reset = volume_reset.VolumeReset(volume=volume.name, options=[OPTIMISTIC], if_set=True)
            await self._context.run_command(volume_reset.COMMAND.name, reset, COMMAND_S)
        else:
            change = volume_set.VolumeSet(volume=volume.name, options={OPTIMISTIC: value})
            await self._context.run_command(volume_set.COMMAND.name, change, COMMAND_S)

    def _reachable_sets(self, volume: model.Volume) -> list[list[QuiescedBrick]]:
        online = self._context.online()
        key = uuid.uuid4().hex
        sets = []
        for subvol in volume.subvols:
            bricks = (brick for brick in subvol.bricks if brick.peer_id in online)
            sets.append([QuiescedBrick(brick.peer_id, f"{key}/{brick.id}") for brick in bricks])
        return sets


def holding_writers(
    requests: tuple[type[Request], ...], applies: Callable[[Any], bool] = lambda request: True
) -> Admission:
    """Return the entry for requests that make their `volume` read-only if `applies` says so."""

    async def begin(context: FeatureContext, request: Any, timeout_s: float) -> list[str]:
        if not applies(request):
            return []
        return await context.instance(Holds).begin(request.volume)

    async def end(context: FeatureContext, request: Any, error: CommandError | None = None) -> None:
        if applies(request):
            await context.instance(Holds).end(request.volume)

    return Admission(requests=requests, wait=begin, failed=end, finish=end)
