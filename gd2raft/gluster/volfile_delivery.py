"""Sends and answers the query with which a command waits until its change has reached the processes."""

import asyncio
from collections.abc import Awaitable, Callable

import msgspec

from gd2raft.core import model
from gd2raft.core.wording import listed
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.queries.kind import QueryKind
from gd2raft.sunrpc.backend import CLIENT_GROUP

CATCH_UP_S = 3.0
BRICKS_S = 5.0
QUERY_S = BRICKS_S + 1.0
MOUNTS_QUERY_S = 10.0
CLIENTS_S = 1.0
"""The wait for mounts and self-heal daemons. It is short, because any client may be suspended."""
FETCH_LOOKS = 8
"""Each look waits for about a second. A frozen mount never fetches its volfile."""
CONNECT_S = 2.0
"""A mount uses a graph only after it has connected to the bricks."""
VOLUMES_MAX = 32
"""The most volumes that one command awaits. The others follow in the same pass of each peer."""


class DeliveryQuery(msgspec.Struct, frozen=True):
    """`revision` is the first revision of the state that contains the change."""

    revision: int


class Delivered(msgspec.Struct, frozen=True):
    """The numbers of brick processes and of mounts that still use an older volfile."""

    late_bricks: int = 0
    late_clients: int = 0


QUERY = QueryKind("await-volfiles", DeliveryQuery, Delivered)


async def answer(
    gluster: Reconciler,
    wait_revision: Callable[[int, float], Awaitable[None]],
    _: FeatureContext,
    volume: model.Volume,
    wanted: DeliveryQuery,
) -> Delivered:
    try:
        await wait_revision(wanted.revision, CATCH_UP_S)
    except TimeoutError:
        raise QueryFailed(
            "the peer has not received the change yet, and will apply it as soon as it does"
        ) from None
    await gluster.notify(volume.name)
    if (server := gluster.server) is None:
        return Delivered()
    late_bricks, late_clients, _late_services = await asyncio.gather(
        server.await_applied(f"brick/{volume.name}", BRICKS_S),
        server.await_applied(CLIENT_GROUP + volume.name, CLIENTS_S),
        server.await_applied(f"shd/{volume.name}", CLIENTS_S),
    )
    return Delivered(late_bricks, late_clients)


async def await_bricks(context: FeatureContext, name: str) -> list[str]:
    """Wait until a volume's running bricks have the present state. Return a warning if some do not."""
    view = context.view()
    volume = view.volume(name)
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return []
    online = context.online()
    peers = {context.peer_id, *(peer_id for peer_id in volume.peer_ids() if peer_id in online)}
    wanted = DeliveryQuery(context.store.revision)
    replies = await QUERY.send(context, volume, wanted, peers=sorted(peers), timeout_s=QUERY_S)
    # A peer may be offline although the pool has not noticed yet.
    silent = (p for p, why in replies.failures.items() if not why.disconnected)
    slow = (peer_id for peer_id, delivered in replies.values.items() if delivered.late_bricks)
    late = [view.host(peer_id) for peer_id in sorted({*silent, *slow})]
    if not late:
        return []
    return [
        f"the bricks of volume {volume.name} on {listed(late, 5)} have not confirmed the change; "
        "they apply it as soon as they and their daemon respond, and `gd2 health` reports a hung "
        "brick after two minutes"
    ]


async def await_mounts(context: FeatureContext, name: str) -> None:
    """Wait until a volume's mounts have fetched the present graph, and have had time to connect."""
    wanted = DeliveryQuery(context.store.revision)
    for _ in range(FETCH_LOOKS):
        if (volume := context.view().volume(name)) is None:
            return
        peers = sorted({context.peer_id, *context.online().intersection(volume.peer_ids())})
        replies = await QUERY.send(context, volume, wanted, peers=peers, timeout_s=MOUNTS_QUERY_S)
        if not any(delivered.late_clients for delivered in replies.values.values()):
            break
    await asyncio.sleep(CONNECT_S)
