"""A peer that returns from the past is detected, and gives up no change unless it is told to."""

import asyncio
import errno

import pytest
from msgspec.structs import replace
from site_kit import Peer, Site, agree, until, virtual

from gd2raft.commands.cluster_rekey import ClusterRekey
from gd2raft.commands.cluster_voters import ClusterVoters
from gd2raft.core import model
from gd2raft.core.monitoring.pool.codes import HISTORY_DIVERGED, PEER_DETACHED
from gd2raft.core.plan import CommandError
from gd2raft.peers.history import continuity, divergence
from gd2raft.peers.history.history_client import Other, proof_of_secret
from gd2raft.rpc import methods
from gd2raft.rpc.errors import RemoteError, RpcRefusal
from gd2raft.store.interface import StoreError
from gd2raft.store.raft import adoption, snapshot
from gd2raft.tasks import loop_time

pytestmark = pytest.mark.fast


async def restored_voter(site: Site) -> tuple[Peer, Peer]:
    """Return a pool of two whose voter is stopped and has lost the change "later"."""
    voter, learner = await site.pool(2)
    backup = voter.backup()
    await voter.change("later")
    await voter.restore(backup)
    return voter, learner


async def diverged(site: Site) -> tuple[Peer, Peer]:
    """Return a pool of two in which only the voter has "forked", and only the learner "later"."""
    voter, learner = await restored_voter(site)
    await learner.stop()
    await voter.start()
    await voter.change("forked")
    await learner.start()
    await until(lambda: all(HISTORY_DIVERGED.name in peer.notices() for peer in (voter, learner)))
    return voter, learner


async def assert_takes_no_change(peer: Peer) -> None:
    with pytest.raises(CommandError) as refused:
        await peer.run("cluster-rekey", ClusterRekey())
    assert refused.value.code == "diverged"
    began = loop_time()
    with pytest.raises(StoreError):
        await peer.change("refused")
    assert loop_time() - began < 4 and "refused" not in peer.changes()


@virtual
async def test_a_restored_voter_gets_the_later_changes_before_it_accepts_one(site: Site) -> None:
    voter, learner = await restored_voter(site)
    await voter.start()
    assert voter.changes() == {"later"} and voter.archives()
    await voter.change("next")
    await agree(voter, learner)
    assert learner.changes() == {"later", "next"}
    assert voter.member.leads() and not learner.member.votes() and not learner.archives()


@virtual
async def test_a_restored_voter_waits_for_a_learner_that_answers_late(site: Site) -> None:
    voter, learner = await restored_voter(site)
    learner.isolate()
    asyncio.get_running_loop().call_later(0.5, learner.reconnect)
    await voter.start()
    assert voter.changes() == {"later"}


@virtual
async def test_a_voter_that_hears_from_nobody_leads_after_a_short_wait(site: Site) -> None:
    voter, learner = await site.pool(2)
    await learner.cut_power()
    await voter.stop()
    began = loop_time()
    await voter.start()
    await until(voter.member.leads)
    assert loop_time() - began < continuity.START_WAIT_S + 0.5


@virtual
async def test_a_restored_voter_that_wrote_only_events_yields_to_the_learner(site: Site) -> None:
    voter, learner = await restored_voter(site)
    learner.isolate()
    await voter.start()
    for number in range(3):
        await voter.put(f"{model.RESULTS}{number}", b"{}")
    learner.reconnect()
    await agree(voter, learner)
    assert voter.changes() == learner.changes() == {"later"}


@virtual
async def test_a_learner_that_is_ahead_only_by_events_yields_to_the_voter(site: Site) -> None:
    voter, learner = await site.pool(2)
    backup = voter.backup()
    await voter.put(f"{model.RESULTS}1", b"{}")
    await learner.stop()
    await voter.restore(backup)
    await voter.start()
    await voter.change("next")
    await learner.start()
    await agree(voter, learner)
    assert learner.changes() == {"next"} and not learner.member.votes()


@virtual
async def test_a_restored_voter_gets_the_secret_that_belongs_to_the_state(site: Site) -> None:
    voter, learner = await site.pool(2)
    backup = voter.backup()
    old = voter.pool.secret
    await voter.run("cluster-rekey", ClusterRekey())
    await until(lambda: learner.pool.secret != old)
    await voter.restore(backup)
    await voter.start()
    assert voter.pool.secret == learner.pool.secret and old not in voter.pool.other_secrets
    assert (voter.state / "auth").read_text().strip() == learner.pool.secret


@virtual
async def test_a_backup_from_before_a_join_does_not_detach_the_new_peer(site: Site) -> None:
    founder = await site.peer()
    backup = founder.backup()
    newcomer = await site.peer()
    await founder.probe(newcomer)
    await founder.change("later")
    ids = {founder.id, newcomer.id}
    await founder.restore(backup)
    await founder.start()
    await agree(founder, newcomer)
    assert founder.member.members() == ids and founder.changes() == {"later"}


@virtual
async def test_a_restored_peer_that_was_detached_since_leaves_the_pool(site: Site) -> None:
    founder, other = await site.pool(2)
    backup = founder.backup()
    old_id = founder.id
    await other.detach(founder, keep_secret=True)
    await founder.restore(backup)
    await founder.start()
    await until(lambda: PEER_DETACHED.name in founder.notices())
    assert founder.id != old_id and founder.pool.pool_id != other.pool.pool_id
    assert founder.archives() and other.member.members() == {other.id}
    await founder.probe(await site.peer())
    assert PEER_DETACHED.name not in founder.notices()


@virtual
async def test_a_restored_majority_does_not_overwrite_the_third_voter(site: Site) -> None:
    first, second, third = await site.pool(3)
    backups = {peer: peer.backup() for peer in (first, second)}
    await first.change("later")
    await agree(first, second, third)
    await third.stop()
    for peer, backup in backups.items():
        await peer.restore(backup)
    await asyncio.gather(first.start(), second.start())
    await agree(first, second)
    await third.start()
    await agree(first, second, third)
    assert first.changes() == second.changes() == {"later"}


@virtual
async def test_a_state_that_cannot_be_stored_is_adopted_once_there_is_space(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def disk_is_full(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    voter, learner = await restored_voter(site)
    with monkeypatch.context() as patch:
        patch.setattr(adoption, "stage", disk_is_full)
        await voter.start()
        await until(voter.member.leads)
        assert not voter.changes() and learner.changes() == {"later"}
    await agree(voter, learner)
    assert voter.changes() == {"later"}


@pytest.mark.parametrize("source", ["older state", "other pool", "other timeline"])
@virtual
async def test_a_copied_state_that_differs_from_the_compared_history_is_discarded(
    site: Site, source: str
) -> None:
    voter, learner = await site.pool(2)
    backup = voter.backup()
    older = list(learner.member.log.export())
    await voter.change("later")
    await voter.restore(backup)
    meta, frozen = snapshot.decode("state", b"".join(learner.member.log.export()))
    timelines = tuple(replace(each, mark=each.mark ^ 1) for each in meta.timelines)
    state = {
        "older state": older,
        "other pool": list(snapshot.encode(replace(meta, pool="other"), frozen)),
        "other timeline": list(snapshot.encode(replace(meta, timelines=timelines), frozen)),
    }[source]
    learner.member.log.export = lambda: iter(state)
    await voter.start()
    assert not voter.changes() and not voter.archives()


@virtual
async def test_a_fork_with_changes_on_both_sides_stops_changes_and_loses_none(site: Site) -> None:
    voter, learner = await diverged(site)
    await asyncio.sleep(10)
    assert (voter.changes(), learner.changes()) == ({"forked"}, {"later"})
    for peer, other in ((voter, learner), (learner, voter)):
        await assert_takes_no_change(peer)
        assert not peer.member.superseded and other.id in peer.member.online()
        for side in (peer, other):
            assert f"gd2 cluster recover keep {side.host}" in peer.notices()[HISTORY_DIVERGED.name]
    with pytest.raises(CommandError) as refused:
        await learner.recover("begin", "")
    assert refused.value.code == "diverged"
    assert "diverged" in (await voter.recover("assess")).refusal
    await learner.stop()
    await until(lambda: learner.id not in voter.member.online())


@virtual
async def test_an_adoption_that_nobody_chose_checks_again_that_it_loses_nothing(site: Site) -> None:
    voter, learner = await diverged(site)
    other = Other(learner.id, learner.address)
    adopt = voter.member.continuity._adopt(other, learner.member.log.history(), discard=False)
    assert not await voter.do(adopt) and not voter.archives()


@virtual
async def test_a_divergence_outlasts_a_restart_while_the_other_side_is_offline(site: Site) -> None:
    voter, learner = await diverged(site)
    learner.isolate()
    applied = voter.pool.store.last_applied
    await voter.restart()
    await asyncio.sleep(10)
    await assert_takes_no_change(voter)
    assert voter.pool.store.last_applied == applied


@virtual
async def test_a_peer_that_has_yielded_is_free_even_if_the_other_side_then_fails(
    site: Site,
) -> None:
    voter, learner = await diverged(site)
    await voter.do(voter.member.continuity.keep(Other(learner.id, learner.address)))
    learner.isolate()
    await until(voter.pool.leads)
    assert voter.changes() == {"later"} and HISTORY_DIVERGED.name not in voter.notices()


@virtual
async def test_a_peer_stops_at_once_when_it_learns_of_its_detach(site: Site) -> None:
    founder, leaver = await site.pool(2)
    await leaver.member.follower.close()
    leaver.isolate()
    await until(lambda: leaver.id not in founder.member.online())
    await founder.detach(leaver, force=True, keep_secret=True)
    leaver.parts.switch.leave = asyncio.Event().wait  # The disk delays the switch.
    leaver.reconnect()
    await until(leaver.archives)
    await asyncio.sleep(10)
    assert leaver.member.log.is_suspended


@virtual
async def test_a_divergence_ends_when_the_other_side_has_given_up_its_changes(site: Site) -> None:
    voter, learner = await site.pool(2)
    backups = [voter.backup(), learner.backup()]
    await voter.change("later")
    await learner.stop()
    await voter.restore(backups[0])
    await voter.start()
    await voter.change("forked")
    await learner.start()
    await until(lambda: HISTORY_DIVERGED.name in voter.notices())
    await learner.restore(backups[1])
    await learner.start()
    await agree(voter, learner)
    assert learner.changes() == {"forked"} and HISTORY_DIVERGED.name not in voter.notices()


@pytest.mark.parametrize("kept_change", ["forked", "later"])
@pytest.mark.parametrize("is_asked_on_kept", [True, False])
@virtual
async def test_the_chosen_history_is_kept_after_a_preview_that_changes_nothing(
    site: Site, kept_change: str, is_asked_on_kept: bool
) -> None:
    peers = await diverged(site)
    kept, loser = peers if kept_change == "forked" else reversed(peers)
    (lost_change,) = loser.changes()
    asked = kept if is_asked_on_kept else loser

    preview = await asked.recover("preview", kept.host)
    (discarded,) = preview.discarded
    assert (preview.kept, discarded.peer) == (kept.host, loser.host)
    assert lost_change in " ".join(discarded.changes) and loser.changes() == {lost_change}

    assert await asked.recover("keep", kept.host) == preview
    assert asked.pool.current and asked.pool.store.status().quorum
    await asked.change("next")
    await agree(kept, loser)
    assert loser.changes() == {kept_change, "next"} and loser.archives() and not kept.archives()
    for peer in peers:
        await peer.stop()
    for peer in peers:
        await peer.start()
        assert HISTORY_DIVERGED.name not in peer.notices()


@virtual
async def test_a_history_cannot_be_kept_unless_it_is_online_and_has_diverged(site: Site) -> None:
    voter, learner = await diverged(site)
    await learner.stop()
    for name, code in ((learner.host, "peer-offline"), ("nobody", "not-found")):
        with pytest.raises(CommandError) as refused:
            await voter.recover("keep", name)
        assert refused.value.code == code
    with pytest.raises(RpcRefusal, match="does not answer"):
        await voter.do(voter.member.continuity.keep(Other(learner.id, learner.address)))
    await assert_takes_no_change(voter)

    choice = await voter.recover("keep", voter.host)
    assert choice.unreachable == [learner.host] and not choice.discarded
    await voter.change("next")
    with pytest.raises(CommandError) as refused:
        await voter.recover("keep", voter.host)
    assert refused.value.code == "not-diverged"

    await learner.start()
    await until(lambda: HISTORY_DIVERGED.name in voter.notices())
    assert learner.changes() == {"later"}


@virtual
async def test_a_choice_that_the_loser_cannot_store_fails_and_changes_nothing(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def disk_is_full(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    voter, learner = await diverged(site)
    monkeypatch.setattr(adoption, "stage", disk_is_full)
    with pytest.raises(CommandError, match=f"peer {learner.host} could not continue"):
        await voter.recover("keep", voter.host)
    assert learner.changes() == {"later"}
    for peer in (voter, learner):
        await assert_takes_no_change(peer)


@virtual
async def test_a_peer_that_the_chosen_history_does_not_know_leaves_the_pool(site: Site) -> None:
    founder = await site.peer()
    backup = founder.backup()
    newcomer = await site.peer()
    await founder.probe(newcomer)
    await agree(founder, newcomer)
    newcomer.isolate()
    await founder.restore(backup)
    await founder.start()
    await founder.change("forked")
    newcomer.reconnect()
    await until(lambda: HISTORY_DIVERGED.name in founder.notices())
    preview = await founder.recover("preview", newcomer.id)
    assert [each.peer for each in preview.discarded] == [founder.host]
    await founder.recover("keep", founder.host)
    await until(lambda: PEER_DETACHED.name in newcomer.notices())
    assert newcomer.pool.pool_id != founder.pool.pool_id and newcomer.archives()
    await founder.change("next")


@virtual
async def test_a_peer_without_the_secret_cannot_change_a_restored_peer(site: Site) -> None:
    founder = await site.peer()
    backup = founder.backup()
    newcomer = await site.peer()
    await founder.probe(newcomer)
    await founder.restore(backup)
    newcomer.pool.secret = "0" * 64
    await founder.start()
    await asyncio.sleep(15)
    assert (
        founder.member.members() == {founder.id} and HISTORY_DIVERGED.name not in founder.notices()
    )
    client = newcomer.member.continuity.client
    restored = Other(founder.id, founder.address)
    with pytest.raises(RemoteError, match="only for members"):
        await newcomer.do(client.state(restored))
    with pytest.raises(RemoteError, match="only for members"):
        await newcomer.do(client.keep(restored, restored))
    assert proof_of_secret("secret", "one key") != proof_of_secret("secret", "another key")


@virtual
async def test_a_detached_peer_gets_no_state_although_it_has_the_secret(site: Site) -> None:
    founder, leaver = await site.pool(2)
    leaver.isolate()
    await until(lambda: leaver.id not in founder.member.online())
    await leaver.member.follower.close()
    await leaver.member.continuity.close()
    await founder.detach(leaver, force=True, keep_secret=True)
    leaver.reconnect()
    with pytest.raises(RemoteError, match="only for members"):
        await leaver.do(leaver.member.continuity.client.state(Other(founder.id, founder.address)))


@virtual
async def test_the_history_of_another_peer_at_the_same_address_is_ignored(site: Site) -> None:
    voter, learner = await site.pool(2)
    ask = voter.member.continuity.ask
    assert await voter.do(ask(Other(learner.id, learner.address))) is not None
    assert await voter.do(ask(Other("another peer", learner.address))) is None


@virtual
async def test_a_history_that_cannot_be_read_is_refused(site: Site) -> None:
    voter, learner = await site.pool(2)
    query = methods.HistoryQuery(b"nonsense", learner.address, False)
    call = learner.parts.link.connections.call(voter.address, methods.HISTORY_COMPARE, query, 5)
    with pytest.raises(RemoteError, match="bad-history"):
        await learner.do(call)


@virtual
async def test_a_pool_at_rest_compares_no_histories(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    peers = await site.pool(3)
    await asyncio.sleep(2 * continuity.EVERY_S)
    asked: list[object] = []
    for peer in peers:
        monkeypatch.setattr(peer.member.continuity, "ask", asked.append)
    await asyncio.sleep(3 * continuity.EVERY_S)
    assert not asked


@virtual
async def test_a_learner_that_adopts_a_learners_state_does_not_become_a_voter(site: Site) -> None:
    voter, ahead = await site.pool(2)
    await voter.run("cluster-voters", ClusterVoters(voters=1))
    await voter.probe(other := await site.peer())
    await other.stop()
    backup = voter.backup()
    await voter.put(f"{model.RESULTS}1", b"{}")
    await agree(voter, ahead)
    await ahead.stop()
    await voter.restore(backup)
    await voter.start()
    await voter.change("next")
    await other.start()
    await agree(voter, other)
    await voter.stop()
    await ahead.start()
    await until(lambda: ahead.changes() == {"next"})
    await asyncio.sleep(5)
    assert not ahead.member.votes()


@pytest.mark.parametrize("was_recovered", [False, True])
@virtual
async def test_a_large_pool_searches_for_other_histories_only_after_a_recovery(
    site: Site, monkeypatch: pytest.MonkeyPatch, was_recovered: bool
) -> None:
    async def ask(other: Other) -> None:
        asked.add(other.id)

    voter, learner = await site.pool(2)
    monkeypatch.setattr(continuity, "SMALL_POOL", 1)
    asked: set[str] = set()
    for peer in (voter, learner):
        peer.member.continuity.ask = ask
    voter.isolate()
    if was_recovered:
        await learner.recover("begin", "")
    await asyncio.sleep(15)
    assert asked == ({voter.id} if was_recovered else set())


@virtual
async def test_a_divergence_stops_changes_even_if_its_file_is_unusable(site: Site) -> None:
    voter, learner = await diverged(site)
    await voter.stop()
    (voter.log_directory / divergence.FILE).write_text("damaged")
    await learner.stop()
    (learner.log_directory / divergence.FILE).unlink()
    (learner.log_directory / divergence.FILE).mkdir()
    await learner.start()
    await voter.start()
    await until(lambda: HISTORY_DIVERGED.name in learner.notices())
    for peer in (voter, learner):
        await assert_takes_no_change(peer)
