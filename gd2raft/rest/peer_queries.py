"""Helpers that query a volume's peers (see gluster/diagnostics) and group the replies by brick."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.core.plan import Failed, Refused
from gd2raft.rest import schemas
from gd2raft.rest.backend import Answered
from gd2raft.rest.call import Call

ASK_S = 15.0


async def query_peers(
    call: Call,
    volume: model.Volume,
    name: str,
    arguments: Mapping[str, Any],
    timeout_s: float = ASK_S,
) -> Mapping[str, Answered]:
    """Query every peer of the volume and return the replies by peer id."""
    return await call.api.ask(volume, name, arguments, peers=volume.peer_ids(), timeout_s=timeout_s)


async def query_self(
    call: Call,
    volume: model.Volume,
    name: str,
    arguments: Mapping[str, Any],
    timeout_s: float,
    code: str,
) -> dict[str, Any]:
    """Query only this peer and return its result. Raise Failed with `code` on an error."""
    me = call.api.peer_id
    answered = (await call.api.ask(volume, name, arguments, peers=(me,), timeout_s=timeout_s))[me]
    if answered.error:
        raise Failed(answered.error, hint=answered.hint(volume.name), code=code)
    return answered.value


def of_brick(found: Mapping[str, Answered], brick: model.Brick) -> dict[str, Any]:
    """Return the result for one brick, or {"error": ...} if there is none."""
    answered = found.get(brick.peer_id, Answered(error="the brick's peer was not queried"))
    if answered.error:
        return {"error": answered.error}
    known: dict[str, Any] = answered.value.get(
        brick.id, {"error": "the brick's peer does not know about this brick yet"}
    )
    return known


def by_brick(
    call: Call, volume: model.Volume, found: Mapping[str, Answered], bricks: Iterable[model.Brick]
) -> list[tuple[schemas.BrickInfo, dict[str, Any]]]:
    """Pair the REST representation of each brick with its query result."""
    hosts = schemas.hosts_of_volume(call.view(), volume)
    return [(schemas.brick_info(volume, b, hosts), of_brick(found, b)) for b in bricks]


def chosen_bricks(call: Call, volume: model.Volume, only: str) -> list[model.Brick]:
    """Return the brick that `only` names as PEER:/path, or all bricks if `only` is empty.

    Raises Refused if the volume has no such brick.
    """
    if not only:
        return list(volume.bricks())
    host, _, path = only.partition(":/")
    peer = call.view().find_owner(host.strip("[]"))
    bricks = [b for b in volume.bricks() if peer and (b.peer_id, b.path) == (peer.id, f"/{path}")]
    if not bricks:
        raise Refused(
            f"{only[:300]} is not a brick of volume {volume.name}",
            hint=f"gd2 volume info {volume.name}",
            code="no-such-brick",
        )
    return bricks
