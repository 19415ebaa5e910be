"""Decides when there is work, and polls until it is done."""

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.storage import devices, drains, volume_moves
from gd2raft.core.storage.devices import Device, State
from gd2raft.daemon.controllers.device_evacuation import moves, progress, refills
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext

EVERY_S = 5.0


class Evacuation:
    def __init__(self) -> None:
        self._polling = False
        self._failed_before: set[str] = set()
        self._examined_at: dict[str, float] = {}  # When a brick's move was last tried.

    def controller(self) -> Controller:
        return Controller(
            name="device evacuation",
            reconcile=self._reconcile,
            watches=(model.DEVICES, model.SPACES, model.PEERS, volume_moves.ORDERS),
            is_relevant=self._starts_work,
            leader_only=True,
        )

    def _starts_work(self, _: FeatureContext, event: Event) -> bool:
        """Ignore changes while polling, so that this controller's own commits do not wake it."""
        if self._polling or event.value is None:
            return False
        if _is_drained(event.key, event.value) or event.key.startswith(volume_moves.ORDERS):
            return True
        return _is_failed(event.key, event.value) or refills.awaits_refill(event.key, event.value)

    async def _reconcile(self, context: FeatureContext) -> float | None:
        for key in refills.awaiting_spaces(context):
            await refills.follow_space(context, key)
        for peer in drains.drained_peers(context.view()):
            await refills.follow_directories(context, peer.id)
        await refills.drop_finished_moves(context)
        failed = _failed_devices(context)
        # Devices are often failed in turn, by a script or a pool file. Wait for a round without a
        # new one, so that no brick moves to the device that is failed next.
        is_settled = failed <= self._failed_before
        self._failed_before = failed
        has_work = bool(failed) or _has_other_work(context.view())
        if has_work and is_settled:
            await moves.Round(context, failed, self._examined_at).run()
        elif not has_work:
            self._examined_at.clear()
        await progress.drop_former_holds(context)
        self._polling = bool(
            _failed_devices(context)
            or refills.awaiting_spaces(context)
            or _has_other_work(context.view())
        )
        return EVERY_S if self._polling else None


def _failed_devices(context: FeatureContext) -> set[str]:
    """Return the ids of the failed devices, and of those on drained peers that still have bricks."""
    view = context.view()
    found = {each.id for each in devices.all_devices(view) if each.state is State.FAILED}
    for peer in drains.drained_peers(view):
        for device in devices.of_peer(view, peer.id):
            if not all(space.leaving for space in devices.spaces(view, device.id)):
                found.add(device.id)
    return found


def _has_other_work(view: model.View) -> bool:
    """Return whether a volume is being moved, or a drain has bricks in directories."""
    if view.reader.list(volume_moves.ORDERS, limit=1):
        return True
    return any(peer.drain.directories for peer in drains.drained_peers(view) if peer.drain)


def _is_drained(key: str, value: bytes) -> bool:
    return key.startswith(model.PEERS) and model.load(key, value, model.Peer).drain is not None


def _is_failed(key: str, value: bytes) -> bool:
    return key.startswith(model.DEVICES) and model.load(key, value, Device).state is State.FAILED
