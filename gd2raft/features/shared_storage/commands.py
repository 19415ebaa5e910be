"""Turns a change of cluster.enable-shared-storage into commands on the shared storage volume."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.commands.cluster_reset import ClusterReset
from gd2raft.commands.cluster_set import ClusterSet
from gd2raft.commands.create_request import VolumeCreate
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.commands.volume_rekey import VolumeRekey
from gd2raft.commands.volume_start import VolumeStart
from gd2raft.commands.volume_stop import VolumeStop
from gd2raft.core import model, plan
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.options import options
from gd2raft.core.plan import Arguments, Barrier, Plan, Request, StepKind, View
from gd2raft.core.volumes.shared_storage import BRICK_DIRECTORY, NAME

OPTION = "cluster.enable-shared-storage"
ENABLE, DISABLE = "enable", "disable"
BRICK = f"{WORKDIR}/{BRICK_DIRECTORY}"
MOUNT_POINT = "/run/gluster/shared_storage"
REPLICAS_MAX = 3

CLEAR_BRICK = StepKind(
    "shared-storage.clear-brick",
    Arguments,
    undoable=True,
    left=f"the former brick of {NAME} stays at {BRICK}.previous",
)
FOLLOW_MOUNT = StepKind(
    "shared-storage.follow-mount",
    Arguments,
    missed=f"this peer has yet to mount or unmount {MOUNT_POINT}, and keeps trying",
)
REMOUNT = StepKind(
    "shared-storage.remount",
    Arguments,
    missed=f"this peer mounts {MOUNT_POINT} again once the bricks have refused its old password",
)


def is_enabled(view: model.View) -> bool:
    return view.global_options().get(OPTION) == ENABLE


def wanted_volume(view: model.View) -> model.Volume | None:
    """Return the volume if every peer should have it mounted."""
    volume = view.volume(NAME) if is_enabled(view) else None
    return volume if volume and volume.state is model.VolumeState.STARTED else None


def amend_set(view: View, request: ClusterSet, planned: Plan) -> Plan:
    """Add the steps that `follow_set` does not bring: clearing old bricks, or just mounting."""
    if _requested(view, request) != ENABLE:
        return planned
    if (volume := view.volume(NAME)) is None:
        clear = tuple(CLEAR_BRICK.at(peer.id, Arguments()) for peer in _brick_peers(view))
        return replace(planned, before=(*planned.before, clear))
    if volume.state is model.VolumeState.STARTED:
        return replace(planned, after=(*planned.after, *_follow_mounts(view)))
    return planned


def follow_set(view: View, request: ClusterSet) -> Iterator[Request]:
    value = _requested(view, request)
    if value == ENABLE:
        if (volume := view.volume(NAME)) is None:
            bricks = [f"{peer.id}:{BRICK}" for peer in _brick_peers(view)]
            replica = len(bricks) if len(bricks) > 1 else 0
            yield VolumeCreate(name=NAME, bricks=bricks, replica=replica, force=True)
        if volume is None or volume.state is not model.VolumeState.STARTED:
            # Without force, the bricks would be started before the volume is stored.
            yield VolumeStart(volume=NAME, force_start_bricks=volume is None)
    elif value == DISABLE and is_enabled(view) and view.volume(NAME):
        yield VolumeStop(volume=NAME, force=True)
        yield VolumeDelete(volume=NAME, force=True)


def keep_on_reset(view: View, request: ClusterReset, planned: Plan) -> Plan:
    """Keep the option when all options are reset, because services depend on the mounts."""
    if not (request.all and is_enabled(view)):
        return planned
    kept = plan.put(view, model.GLOBAL_OPTIONS, model.GlobalOptions(options={OPTION: ENABLE}))
    return replace(
        planned, changes=tuple(kept if c.key == kept.key else c for c in planned.changes)
    )


def mount_after_start(view: View, request: VolumeStart, planned: Plan) -> Plan:
    if request.volume != NAME:
        return planned
    return replace(planned, after=(*planned.after, *_follow_mounts(view)))


def unmount_before_stop(view: View, request: VolumeStop, planned: Plan) -> Plan:
    if request.volume != NAME:
        return planned
    return replace(planned, after=(*_follow_mounts(view), *planned.after))


def remount_after_rekey(view: View, request: VolumeRekey, planned: Plan) -> Plan:
    """Replace every peer's mount, because a mount keeps the password that it started with."""
    if request.volume != NAME or not request.force or wanted_volume(view) is None:
        return planned
    return replace(planned, after=(*planned.after, *_follow_mounts(view, REMOUNT)))


def _requested(view: View, request: ClusterSet) -> str:
    """Return the value that the request gives the option under any of its names, or ""."""
    given = {options.full_name(view.options, name): text for name, text in request.options.items()}
    return given.get(OPTION, "")


def _brick_peers(view: View) -> list[model.Peer]:
    """Choose online peers for the bricks: the initiator first, and then other zones."""
    usable = [p for p in view.peers() if p.id in view.online and not p.in_maintenance]
    usable = usable or [p for p in view.peers() if p.id == view.initiator]
    usable.sort(key=lambda peer: peer.id != view.initiator)
    first_of_zone = {peer.zone or peer.id: peer.id for peer in reversed(usable)}
    usable.sort(key=lambda peer: first_of_zone[peer.zone or peer.id] != peer.id)
    return usable[:REPLICAS_MAX]


def _follow_mounts(view: View, kind: StepKind[Arguments] = FOLLOW_MOUNT) -> tuple[Barrier, ...]:
    """Return the steps that wait for the mounts."""
    return (tuple(kind.at(peer.id, Arguments(), must=False) for peer in view.peers()),)
