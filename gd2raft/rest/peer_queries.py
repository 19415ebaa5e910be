"""Helpers that group the replies to a query (see gd2raft/queries) by brick."""

from collections.abc import Iterable, Mapping
from typing import Any, cast

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.queries.kind import QUERY_S, Answered, Replies
from gd2raft.rest import schemas
from gd2raft.rest.call import Call


async def query_peers(
    call: Call,
    volume: model.Volume,
    name: str,
    arguments: Mapping[str, Any],
    timeout_s: float = QUERY_S,
) -> Mapping[str, Answered]:
    """Query every peer of the volume by the query's name. `Query.send` also checks the types."""
    return await call.api.ask(volume, name, arguments, peers=volume.peer_ids(), timeout_s=timeout_s)


def of_brick[T: Mapping[str, object]](replies: Replies[dict[str, T]], brick: model.Brick) -> T:
    """Return the result for one brick, or {"error": ...} if there is none."""
    if (reply := replies.values.get(brick.peer_id)) is None:
        error = replies.errors.get(brick.peer_id, "the brick's peer was not queried")
    elif brick.id in reply:
        return reply[brick.id]
    else:
        error = "the brick's peer does not know about this brick yet"
    return cast(T, {"error": error})


def by_brick[T: Mapping[str, object]](
    call: Call, volume: model.Volume, replies: Replies[dict[str, T]], bricks: Iterable[model.Brick]
) -> list[tuple[schemas.BrickInfo, T]]:
    """Pair the REST representation of each brick with its query result."""
    hosts = schemas.hosts_of_volume(call.view(), volume)
    return [(schemas.brick_info(volume, b, hosts), of_brick(replies, b)) for b in bricks]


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
