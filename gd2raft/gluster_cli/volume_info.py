"""Handles `gluster volume info` and `gluster volume list`."""

from gd2raft.core import model
from gd2raft.core.glusterd import workdir
from gd2raft.gluster_cli.call import NO_VOLUME, GlusterCall, Refusal
from gd2raft.gluster_cli.wire import Values
from gd2raft.rest import schemas
from gd2raft.rest.schemas import VolumeInfo

COUNTS_SETS = 110000
"""From GlusterFS 11 on, `dist_count` is the number of subvolumes. Earlier it is their size."""
HIDDEN = (
    "snap-max-hard-limit",
    "snap-max-soft-limit",
    "features.limit-usage",
    "features.soft-limit",
)
"""Options that glusterd stores but does not show in `volume info`."""
ONE, NEXT = 2, 3
"""The flags that select the named volume or the one after it."""


async def volume_list(call: GlusterCall) -> Values:
    names = [volume.name for volume in call.view().volumes()]
    return {"count": str(len(names))} | {f"volume{n}": name for n, name in enumerate(names)}


async def volume_info(call: GlusterCall) -> Values:
    """Describe one volume. To show all volumes, `gluster` requests the next until none is left."""
    view, name = call.view(), call.values.get("volname", "")
    if call.number("flags", ONE) == NEXT:
        following = view.reader.list(model.VOLUMES, after=model.VOLUMES + name, limit=1)
        if not following:
            return {"count": "0"}
        name = following[0][0].removeprefix(model.VOLUMES)
    if (volume := view.volume(name)) is None:
        raise Refusal("Volume does not exist", NO_VOLUME, {"count": "0"})
    info = schemas.volume_info(view, volume)
    order = volume.option_order
    listed = sorted(info.options, key=lambda key: order.index(key) if key in order else -1)
    options = {key: info.options[key] for key in listed}
    me = view.peer(call.api.peer_id)
    options |= view.global_options()
    shown = {key: value for key, value in options.items() if key not in HIDDEN}
    return described(info, shown, me.op_version_max if me else 0)


def described(info: VolumeInfo, options: dict[str, str], op_version: int) -> dict[str, str]:
    """Return a volume's entries. `op_version` is that of the GlusterFS installed on this peer."""
    first = info.subvols[0]
    bricks = [brick for subvol in info.subvols for brick in subvol.bricks]
    size = 1 if first.type == "Distribute" else len(first.bricks)
    found = {
        "name": info.name,
        "type": str(workdir.TYPES[model.SubvolumeType(first.type.lower())]),
        "status": str(workdir.STATES[info.state]),
        "brick_count": str(len(bricks)),
        "dist_count": str(len(bricks) // size if op_version >= COUNTS_SETS else size),
        "replica_count": str(max(1, info.replica_count)),
        "disperse_count": str(info.disperse_count),
        "redundancy_count": str(info.disperse_redundancy_count),
        "arbiter_count": str(info.arbiter_count),
        "thin_arbiter_count": "1" if first.thin_arbiter else "0",
        "transport": "0",
        "volume_id": info.id,
        "rebalance": "0",
        "snap_count": str(len(info.snap_list)),
    }
    for number, brick in enumerate(bricks, 1):
        found[f"brick{number}"] = f"{brick.host}:{brick.path}"
        found[f"brick{number}.uuid"] = brick.peer_id
        if brick.type is model.BrickType.ARBITER:
            found[f"brick{number}.isArbiter"] = "1"
    if first.thin_arbiter:
        found["thin_arbiter_brick"] = first.thin_arbiter
    found["opt_count"] = str(len(options))
    found |= {f"option.{name}": value for name, value in options.items()}
    return {"count": "1"} | {f"volume0.{name}": value for name, value in found.items()}
