"""heketi's operations, each implemented as a sequence of the pool's commands.

The commands decide what is allowed. An operation can be restarted after an interruption at any
point. Its commands are repeated with the same idempotency keys (see work.py), and work that is
already done is skipped.
"""

import asyncio
import contextlib
from collections.abc import Callable, Mapping

import msgspec

from gd2raft.commands.device_add import DeviceAdd
from gd2raft.commands.device_edit import DeviceEdit
from gd2raft.commands.device_remove import DeviceRemove
from gd2raft.commands.device_resync import DeviceResync
from gd2raft.commands.peer_add import PeerAdd
from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.commands.volume_clone import VolumeClone
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_start import VolumeStart
from gd2raft.commands.volume_stop import VolumeStop
from gd2raft.core import model
from gd2raft.core.addresses import advertised_host, canonical, ip_address
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import CommandError, Failed, NotFound, Refused, Request
from gd2raft.core.storage import devices, evacuation
from gd2raft.core.storage.devices import State, hex_of
from gd2raft.core.storage.heketi import STORAGE
from gd2raft.core.wording import counted
from gd2raft.rest.heketi.schemas import MANAGE
from gd2raft.rest.heketi.work import Operate, Work
from gd2raft.tasks import loop_time

EMPTY_S = 60.0
"""How long the removal of a device waits for its peer to finish deleting the bricks on it."""
ONLINE_S = 30.0
"""How long to wait for a new node to come online, because clients add devices to it next.

After this time the operation succeeds anyway, because the node is in the pool.
"""
REFILL_S = 24 * 3600.0
"""How long a refill that is under way counts as the progress of an evacuation."""
NO_PROGRESS_S = 120.0
"""How long the evacuation of a failed device may stall before the operation fails.

The client receives the reason, and the pool keeps trying to move the bricks.
"""
LOOK_EVERY_S = 0.5


# Nodes


async def node_add(work: Work) -> str:
    """Add a peer, or adopt an existing one, and apply heketi's settings to it.

    In the request, `add` is a PeerAdd, `peer` is the id of a peer that is already in the pool, and
    `edit` is a PeerEdit with the settings.
    """
    identity = work.text("peer") or await _joined(work)
    edit = msgspec.convert(work.request["edit"], PeerEdit)
    await _check_storage(work, identity, (edit.metadata or {}).get(STORAGE, ""))
    await work.run("peer-edit", msgspec.structs.replace(edit, peer=identity))
    await _until(lambda: identity in work.api.online(), ONLINE_S)
    return f"/nodes/{hex_of(identity)}"


async def _check_storage(work: Work, identity: str, storage: str) -> None:
    """Refuse a storage address that the machine does not have.

    A machine that has just joined is detached again. Otherwise the next `topology load` would skip
    it.
    """

    def names_known() -> bool:
        peer = work.view().peer(identity)
        return peer is None or bool(peer.own_names) or advertised_host(peer, storage) == storage

    if ip_address(storage := canonical(storage)) is None:
        return
    await _until(names_known, ONLINE_S)
    peer = work.view().peer(identity)
    if peer is None or not peer.own_names or advertised_host(peer, storage) == storage:
        return
    if not work.text("peer") and identity != work.api.peer_id:
        await work.run("peer-remove", PeerRemove(peer=identity, keep_secret=True))
    raise Refused(
        f"hostnames: storage: {storage} is not an address of {peer.hostname}",
        hint=f"its addresses are {', '.join(peer.own_names)}; behind NAT, use a host name that "
        "peers and clients can resolve to different addresses",
        code="bad-host",
    )


async def _joined(work: Work) -> str:
    request = msgspec.convert(work.request["add"], PeerAdd)
    known = list(filter(None, map(work.view().find_peer, request.addresses)))
    if known:
        return known[0].id  # It joined before this operation was interrupted.
    try:
        done = await work.run("peer-add", request)
    except Refused as error:
        if error.code == "is-self":
            return work.api.peer_id
        raise
    return str(done.result["peer"])


async def node_delete(work: Work) -> str:
    """Detach a peer. The last peer stays in its pool, but loses the name that makes it a node."""
    peers = [peer.id for peer in work.view().peers()]
    if peers == [work.text("peer")]:
        await work.run(
            "peer-edit", PeerEdit(peer=peers[0], metadata={MANAGE: ""}, state=State.ONLINE, tags={})
        )
    elif work.text("peer") in peers:
        # heketi's clients sign with the secret and have no way to learn a new one.
        gone = PeerRemove(peer=work.text("peer"), keep_secret=True)
        await work.run("peer-remove", gone)
    return ""


async def node_state(work: Work) -> str:
    """Set a peer's state. If it is `failed`, also fail the peer's devices and evacuate them."""
    peer, state = work.text("peer"), State(work.text("state"))
    edit = ("peer-edit", PeerEdit(peer=peer, state=state))
    failing = devices.of_peer(work.view(), peer) if state is State.FAILED else []
    failures = {
        device.id: ("device-edit", DeviceEdit(peer=peer, device=device.id, state=State.FAILED))
        for device in failing
    }
    if failures:
        await work.check(edit, *failures.values())
    await work.run(*edit)
    for identity, failure in failures.items():
        await work.run(*failure, about=identity)
    for identity in failures:
        await _emptied(work, identity)
    return ""


# Devices


async def device_add(work: Work) -> str:
    await work.run("device-add", msgspec.convert(work.request, DeviceAdd))
    return ""


async def device_delete(work: Work) -> str:
    peer, identity = work.text("peer"), work.text("device")
    force = bool(work.request.get("force"))
    if not force:
        await _until(lambda: not devices.spaces(work.view(), identity), EMPTY_S)
    if devices.find(work.view(), identity) is not None:
        await work.run("device-remove", DeviceRemove(peer=peer, device=identity, force=force))
    return ""


async def device_state(work: Work) -> str:
    peer, identity, state = work.text("peer"), work.text("device"), State(work.text("state"))
    await work.run("device-edit", DeviceEdit(peer=peer, device=identity, state=state))
    if state is State.FAILED:
        await _emptied(work, identity)
    return ""


async def device_resync(work: Work) -> str:
    await work.run(
        "device-resync", DeviceResync(peer=work.text("peer"), device=work.text("device"))
    )
    return ""


async def _emptied(work: Work, identity: str) -> None:
    """Wait until no brick is left on a failed device, and until self-heal has filled the new ones.

    Clients delete the device next, which is refused while it keeps the old bricks. Raises Failed,
    with the reason, if no brick has been moved or filled for NO_PROGRESS_S.
    """
    left = -1
    moved_at = since = loop_time()
    while True:
        view = work.view()
        device = devices.find(view, identity)
        if device is None or device.state is not State.FAILED:
            return
        now_left = sum(1 for space in devices.spaces(view, identity) if not space.leaving)
        if now_left != left:
            left = now_left
            moved_at = since = loop_time()
        if loop_time() - moved_at < REFILL_S and _awaits_refill(view, device):
            since = loop_time()
        elif not left:
            return
        elif loop_time() - since > NO_PROGRESS_S:
            raise Failed(
                f"{counted(left, 'brick')} of device {device.path} could not be moved: "
                f"{device.note or 'the move is still in progress'}",
                hint="the pool keeps retrying; you can add devices to make room, or set the "
                "device online again",
            )
        await asyncio.sleep(LOOK_EVERY_S)


def _awaits_refill(view: model.View, device: devices.Device) -> bool:
    """Return whether self-heal is filling a brick in the set of one of the device's bricks."""
    online = conditions.recorded_online(view)
    for space in devices.spaces(view, device.id):
        find = devices.find_successor if space.is_kept else evacuation.find_brick
        if (found := find(view, space)) is None:
            continue
        volume, brick = found
        is_filling = any(devices.is_filling(view, b) for b in volume.subvol_of(brick).bricks)
        if is_filling and evacuation.is_progressing(view, volume, brick, online):
            return True
    return False


async def brick_evict(work: Work) -> str:
    await work.run("volume-replace-brick", msgspec.convert(work.request, VolumeReplaceBrick))
    return ""


# Volumes


async def volume_create(work: Work) -> str:
    return await _made(work, "volume-create", msgspec.convert(work.request, VolumeCreate), "new")


async def volume_clone(work: Work) -> str:
    return await _made(
        work, "volume-clone", msgspec.convert(work.request["clone"], VolumeClone), "cloned"
    )


async def _made(work: Work, command: str, request: VolumeCreate | VolumeClone, which: str) -> str:
    made = work.view().volume(request.name)
    # If the ids match, the volume was created before this operation was interrupted.
    if made is None or made.id != request.identity:
        await _allocate(work, command, request, f"{which} volume")
    await _started_or_gone(work, request.name)
    return f"/volumes/{hex_of(request.identity)}"


async def _allocate(work: Work, command: str, request: Request, what: str) -> None:
    try:
        await work.run(command, request)
    except CommandError as error:
        if error.code == "no-space":
            error.message = f"Failed to allocate {what}: {error.message}"
        raise


async def _started_or_gone(work: Work, name: str) -> None:
    """Start a new volume, or delete it if it cannot be started."""
    try:
        await work.run("volume-start", VolumeStart(volume=name))
    except Refused as error:
        if error.code != "already-started":
            await work.run("volume-delete", VolumeDelete(volume=name), about="undo")
            raise
    except Failed:
        if started(work.view(), name):
            raise  # The start is committed, and the peers will complete it.
        await work.run("volume-delete", VolumeDelete(volume=name), about="undo")
        raise


def started(view: model.View, name: str) -> bool:
    volume = view.volume(name)
    return volume is not None and volume.state is model.VolumeState.STARTED


async def volume_expand(work: Work) -> str:
    request = msgspec.convert(work.request["expand"], VolumeExpand)
    await _allocate(work, "volume-expand", request, "volume expansion")
    return f"/volumes/{hex_of(work.text('volume'))}"


async def volume_delete(work: Work) -> str:
    name, identity = work.text("name"), work.text("volume")
    volume = work.view().volume(name)
    if volume is None or volume.id != identity:
        return ""  # Another volume may have taken its name.
    was_started = started(work.view(), name)
    stop = ("volume-stop", VolumeStop(volume=name, force=True))
    delete = ("volume-delete", VolumeDelete(volume=name))
    with contextlib.suppress(NotFound):  # Another request may have deleted it first.
        await work.check(stop, delete)
        await work.run(*stop)
        try:
            await work.run(*delete)
        except Refused, Failed:
            # A hook script or a new snapshot can still refuse it, and heketi cannot start a volume.
            if was_started and work.view().volume(name) is not None:
                await work.run("volume-start", VolumeStart(volume=name), about="undo")
            raise
    return ""


async def cleanup(work: Work) -> str:
    """Do nothing, because the operations of offline peers are taken over automatically."""
    return ""


async def _until(holds: Callable[[], bool], seconds: float) -> None:
    until = loop_time() + seconds
    while not holds() and loop_time() < until:  # noqa: ASYNC110
        await asyncio.sleep(LOOK_EVERY_S)


KINDS: Mapping[str, Operate] = {
    "node-add": node_add,
    "node-delete": node_delete,
    "node-state": node_state,
    "device-add": device_add,
    "device-delete": device_delete,
    "device-state": device_state,
    "device-resync": device_resync,
    "brick-evict": brick_evict,
    "volume-clone": volume_clone,
    "volume-create": volume_create,
    "volume-expand": volume_expand,
    "volume-delete": volume_delete,
    "cleanup": cleanup,
}
