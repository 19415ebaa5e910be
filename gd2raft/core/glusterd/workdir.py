"""Renders the glusterd files that scripts read: vols/NAME/info and vols/NAME/bricks/*.

Scripts, including those in the Debian package, grep these files for options, the volume's state and
brick paths. The files contain no credentials, and gd2raft never reads them. This module does not
decide where or when they are written.
"""

from collections.abc import Callable

from gd2raft.core import model

WORKDIR = "/var/lib/glusterd"
"""glusterd's directory, in which scripts and the `gluster` command look for its files."""
LOGDIR = "/var/log/glusterfs"
TYPES = {
    model.SubvolumeType.DISTRIBUTE: 0,
    model.SubvolumeType.REPLICATE: 2,
    model.SubvolumeType.DISPERSE: 4,
}
STATES = {model.VolumeState.CREATED: 0, model.VolumeState.STARTED: 1, model.VolumeState.STOPPED: 2}
"""The numbers that glusterd uses for these types and states."""
_NAME_BYTES_MAX = 255
BRICK_FILES_MAX = 100
"""Of a volume with more bricks, a peer has only the files of its own. `info` names all of them."""


def files(volume: model.Volume, host: Callable[[str], str], peer_id: str = "") -> dict[str, str]:
    """Return the text of each file on a peer by its path below vols/NAME.

    `host` returns a peer's host name for bricks that have none of their own. A brick gets no file
    if its path is too long for a file name.
    """
    found = {"info": info(volume, host)}
    bricks = list(volume.bricks())
    for brick in (b for b in bricks if len(bricks) <= BRICK_FILES_MAX or b.peer_id == peer_id):
        if len((name := brick_name(brick, host)).encode()) <= _NAME_BYTES_MAX:
            found[f"bricks/{name}"] = brick_text(volume, brick, host)
    return found


def shape(volume: model.Volume) -> dict[str, int]:
    """Return the first lines of the `info` file."""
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
    """Format one KEY=VALUE per line. Values are cut at a line break so they cannot inject lines."""
    return "".join(
        f"{key}={str(value).splitlines()[0] if value != '' else ''}\n"
        for key, value in lines.items()
    )
