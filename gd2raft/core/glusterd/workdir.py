"""A volume as glusterd has it in its folder, as far as hook scripts read it there: vols/NAME/info
and vols/NAME/bricks/*. PURE: text.

Scripts (those of the Debian package among them) look up options, the state and the paths of bricks
in these files with grep. No credentials are in them, and nothing of ours reads them. It must not
know where they are written, or when.
"""

from __future__ import annotations

from collections.abc import Callable

from gd2raft.core import model

TYPES = {
    model.SubvolumeType.DISTRIBUTE: 0,
    model.SubvolumeType.REPLICATE: 2,
    model.SubvolumeType.DISPERSE: 4,
}
STATES = {model.VolumeState.CREATED: 0, model.VolumeState.STARTED: 1, model.VolumeState.STOPPED: 2}
"""glusterd's numbers."""
_NAME_BYTES_MAX = 255


def files(volume: model.Volume, host: Callable[[str], str]) -> dict[str, str]:
    """Path below vols/NAME -> text.

    `host`: of a peer by its id, for bricks that don't name one. A brick whose path is too long for a file's name has none there.
    """
    found = {"info": info(volume, host)}
    for brick in volume.bricks():
        if len((name := brick_name(brick, host)).encode()) <= _NAME_BYTES_MAX:
            found[f"bricks/{name}"] = brick_text(volume, brick, host)
    return found


def shape(volume: model.Volume) -> dict[str, int]:
    """The first lines of `info`."""
    first = volume.subvols[0]
    return {
        "type": TYPES[first.type],
        "count": sum(1 for _ in volume.bricks()),
        "status": STATES[volume.state],
        "sub_count": volume.set_size,
        "replica_count": first.replica_count or 1,
        "arbiter_count": first.arbiter_count,
        "disperse_count": first.disperse_count,
        "redundancy_count": first.redundancy_count,
    }


def info(volume: model.Volume, host: Callable[[str], str]) -> str:
    return _text(
        {
            **shape(volume),
            "transport-type": 0,
            "volume-id": volume.id,
            "quota-version": volume.quota_version,
            **volume.options,
            **{f"brick-{i}": brick_name(brick, host) for i, brick in enumerate(volume.bricks())},
        }
    )


def brick_text(volume: model.Volume, brick: model.Brick, host: Callable[[str], str]) -> str:
    return _text(
        {
            "uuid": brick.peer_id,
            "hostname": brick.host or host(brick.peer_id),
            "path": brick.path,
            "real_path": brick.path,
            "decommissioned": int(brick.decommissioned),
            "brick-id": volume.pending_name(brick),
        }
    )


def brick_name(brick: model.Brick, host: Callable[[str], str]) -> str:
    """
    >>> brick_name(model.Brick(id="b", peer_id="p", path="/bricks/v1", index=0), lambda peer: "10.0.0.1")
    '10.0.0.1:-bricks-v1'
    """
    return f"{brick.host or host(brick.peer_id)}:{brick.path.replace('/', '-')}"


def _text(lines: dict[str, object]) -> str:
    """KEY=VALUE a line; a value can't bring a line of its own."""
    return "".join(
        f"{key}={str(value).splitlines()[0] if value != '' else ''}\n"
        for key, value in lines.items()
    )
