"""Server quorum between real daemons follows the network and the machines, and not the leader."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable

import pytest
from pool_kit import Pool, peer_id, peer_record
from site_kit import Peer, Site, until, virtual

from gd2raft.core import model
from gd2raft.core.pool.server_quorum import GRACE_S, RATIO, TYPE
from gd2raft.gluster.server_quorum import ServerQuorum

pytestmark = pytest.mark.fast

CLIENTS_GIVE_UP_S = 30.0


@contextlib.asynccontextmanager
async def serving(peer: Peer) -> AsyncIterator[Callable[[], bool]]:
    """Give the peer a brick with server quorum, and yield a function that says if it may run."""
    volume = Pool(1).volume("v", "node1:/b/v", options={TYPE: "server"})
    stored = model.dump(volume).replace(peer_id(1).encode(), peer.id.encode())
    volumes = [model.load("volumes/v", stored, model.Volume)]
    quorum = ServerQuorum(
        membership=peer.pool,
        running=lambda path: True,
        links=peer.parts.link.links,
        on_change=lambda: quorum.decide(volumes),
    )

    async def start() -> None:
        quorum.decide(volumes)
        quorum.start()

    await peer.do(start())
    try:
        await asyncio.sleep(3)
        yield lambda: not quorum.stopped
    finally:
        await quorum.close()


@pytest.mark.parametrize("fault", ["network", "exit"])
@virtual
async def test_bricks_stop_each_time_the_other_peer_is_lost(site: Site, fault: str) -> None:
    peer, other = await site.pool(2)
    async with serving(peer) as serves:
        for _ in range(2):
            if fault == "network":
                other.isolate()
            else:
                await other.stop()
            await asyncio.sleep(GRACE_S - 1)
            assert serves()
            await until(lambda: not serves(), within_s=CLIENTS_GIVE_UP_S - GRACE_S)
            await other.restart()
            await until(serves, within_s=3)
            await asyncio.sleep(5)


@virtual
async def test_a_peer_whose_daemon_is_stalled_still_counts(site: Site) -> None:
    peer, other = await site.pool(2)
    async with serving(peer) as serves:
        rpc = other.parts.link.rpc
        await other.pool.switching.acquire()  # New connections get no answer.
        for connection in rpc.connections:
            connection.outlast_stalls()
            connection._transport.pause_reading()
        await asyncio.sleep(2 * CLIENTS_GIVE_UP_S)
        assert serves()
        other.pool.switching.release()
        for connection in rpc.connections:
            connection._transport.resume_reading()


@virtual
async def test_another_peer_at_the_address_of_a_lost_one_does_not_count(site: Site) -> None:
    peer, other = await site.pool(2)
    lost = peer_record(3, addresses=(other.address,))
    await peer.put(model.peer_key(lost.id), lost)
    await peer.put(model.GLOBAL_OPTIONS, model.GlobalOptions(options={RATIO: "100"}))
    async with serving(peer) as serves:
        await until(lambda: not serves(), within_s=CLIENTS_GIVE_UP_S)
