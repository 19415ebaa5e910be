"""After a recovery on a stopped daemon, the peers of the old pool rejoin, stop or leave."""

import asyncio

import pytest
from site_kit import Peer, Site, agree, until, virtual

from gd2raft.core.monitoring.pool.codes import HISTORY_DIVERGED, PEER_DETACHED
from gd2raft.core.plan import CommandError
from gd2raft.core.pool import recovered_pools
from gd2raft.peers import identity
from gd2raft.peers.history import recovery_notice
from gd2raft.recovery import recover
from gd2raft.rpc import methods
from gd2raft.rpc.errors import RemoteError

pytestmark = pytest.mark.fast


async def recover_offline(peer: Peer) -> None:
    await peer.stop()
    await recover.begin(peer.state)
    await peer.start()


@virtual
async def test_a_peer_without_changes_of_its_own_rejoins_under_its_id(site: Site) -> None:
    old, survivor = await site.pool(2)
    await old.change("before")
    old_id, old_pool = old.id, old.pool.pool_id
    await old.stop()
    await recover_offline(survivor)
    await survivor.change("after")
    await old.start()
    await agree(old, survivor)
    assert old.id == old_id and old.pool.pool_id != old_pool and old.pool.identity.is_ours(old_pool)
    assert old.changes() == {"before", "after"} and old.archives()
    assert old.pool.secret == survivor.pool.secret


@virtual
async def test_a_peer_with_changes_of_its_own_stops_until_it_is_told_to_rejoin(site: Site) -> None:
    old, survivor = await site.pool(2)
    old_pool = old.pool.pool_id
    await survivor.stop()
    await old.change("unseen")
    await recover_offline(survivor)
    await until(lambda: HISTORY_DIVERGED.name in old.notices())
    assert old.member.superseded and not old.member.leads() and old.changes() == {"unseen"}
    assert f"keep {old.host}" not in old.notices()[HISTORY_DIVERGED.name]
    with pytest.raises(recover.RecoveryRefused, match="already recovered"):
        recover.check_not_recovered(old.state, old_pool)
    recover.check_not_recovered(old.state, "another pool")

    with pytest.raises(CommandError, match="only its history can be kept"):
        await old.recover("keep", old.host)
    survivor.isolate()
    await old.restart()
    with pytest.raises(CommandError, match="has not contacted this peer"):
        await old.recover("keep", survivor.host)
    survivor.reconnect()
    await asyncio.sleep(10)
    preview = await old.recover("preview", survivor.host)
    assert [each.peer for each in preview.discarded] == [old.host] and old.changes() == {"unseen"}

    await old.recover("keep", survivor.host)
    await agree(old, survivor)
    assert not old.changes() and old.archives() and not old.member.superseded
    assert not (old.state / recovery_notice.NOTICE_FILE).exists()


@virtual
async def test_a_peer_that_was_detached_after_the_recovery_leaves_the_old_pool(site: Site) -> None:
    old, survivor = await site.pool(2)
    old_id = old.id
    await old.stop()
    await recover_offline(survivor)
    await survivor.detach(old, force=True)
    await old.start()
    await until(lambda: PEER_DETACHED.name in old.notices())
    assert old.id != old_id and old.pool.pool_key != survivor.pool.pool_key


@pytest.mark.parametrize("recorded_key", ["", "0" * 64])
@virtual
async def test_a_peer_that_cannot_prove_its_old_identity_gets_no_keys_and_stops(
    site: Site, recorded_key: str
) -> None:
    old, survivor = await site.pool(2)
    old_pool = old.pool.pool_id
    await old.stop()
    await recover_offline(survivor)
    record = recovered_pools.read(survivor.pool.view(), old_pool)
    record.peers[old.id] = recovered_pools.OldPeer(address=old.address, tls_key=recorded_key)
    await survivor.put(recovered_pools.RECOVERED_FROM + old_pool, record)
    await old.start()
    await until(lambda: old.failure)
    assert "gd2 cluster recover follow" in old.failure and old.pool.pool_id == old_pool
    assert recovery_notice.remembered(old.state, old_pool).by == survivor.id


@virtual
async def test_a_notice_about_another_pool_or_with_a_bad_history_changes_nothing(
    site: Site,
) -> None:
    sender, receiver = await site.pool(2)

    async def notify(news: methods.Recovered) -> None:
        connections = sender.parts.link.connections
        await sender.do(connections.call(receiver.address, methods.PEER_RECOVERED, news, 5))

    await notify(methods.Recovered("another pool", "new pool", sender.id, detached=True))
    with pytest.raises(RemoteError, match="bad-history"):
        await notify(
            methods.Recovered(sender.pool.pool_id, "new", sender.id, history=b"?", pool_key=b"key")
        )
    await sender.change("next")
    await agree(sender, receiver)
    assert not receiver.failure


@virtual
async def test_a_peer_that_cannot_archive_its_log_stays_in_the_old_pool(site: Site) -> None:
    old, survivor = await site.pool(2)
    old_pool = old.pool.pool_id
    await old.stop()
    await recover_offline(survivor)
    (old.state / identity.ARCHIVE).touch()
    await old.start()
    await asyncio.sleep(10)
    assert old.pool.pool_id == old_pool and not old.member.leads()
    (old.state / identity.ARCHIVE).unlink()
    await agree(old, survivor)
