"""What a pool of two stores twice, and when a survivor may continue as the only voter."""

import asyncio

import msgspec
import pytest
from site_kit import Peer, Site, agree, until, virtual

from gd2raft.commands.cluster_voters import ClusterVoters
from gd2raft.core.monitoring.pool.codes import HISTORY_DIVERGED, SINGLE_COPY
from gd2raft.core.plan import CommandError
from gd2raft.rpc import methods
from gd2raft.store.raft.mirror import PROMISE_S, STALLED_S
from gd2raft.tasks import loop_time

pytestmark = pytest.mark.fast


async def assert_cannot_recover(peer: Peer, why: str) -> None:
    before = peer.pool.store.status().voters
    assert why in (await peer.recover("assess")).refusal
    with pytest.raises(CommandError, match=why):
        await peer.recover("begin", "")
    assert peer.pool.store.status().voters == before


async def may_miss_changes(peer: Peer) -> bool:
    return (await peer.recover("assess")).changes_may_be_missing


@pytest.mark.parametrize("has_restarted", [False, True])
@virtual
async def test_an_acknowledged_change_survives_a_power_cut_of_both_peers_on_the_learner(
    site: Site, has_restarted: bool
) -> None:
    voter, learner = await site.pool(2)
    if has_restarted:
        await voter.stop()
        await asyncio.sleep(PROMISE_S)
        await voter.start()
    began = loop_time()
    await voter.change("first")
    await voter.change("second")
    assert has_restarted or loop_time() - began < 0.1
    await asyncio.gather(learner.cut_power(), voter.cut_power())
    await learner.start()
    assert learner.changes() == {"first", "second"}


@virtual
async def test_the_voter_continues_alone_and_says_so_while_the_learner_is_offline(
    site: Site,
) -> None:
    voter, learner = await site.pool(2)
    assert SINGLE_COPY.name not in voter.notices()
    await learner.stop()
    began = loop_time()
    await voter.change("alone")
    assert loop_time() - began < 1
    assert f"peer {learner.host} is offline" in voter.notices()[SINGLE_COPY.name]
    await learner.start()
    await agree(voter, learner)
    await until(lambda: SINGLE_COPY.name not in voter.notices())
    assert SINGLE_COPY.name not in learner.notices()


@virtual
async def test_a_learner_whose_disk_hangs_delays_the_voter_only_once(site: Site) -> None:
    voter, learner = await site.pool(2)
    learner.member.log.make_durable = asyncio.Event().wait
    began = loop_time()
    await voter.change("first")
    await voter.change("second")
    assert STALLED_S <= loop_time() - began < STALLED_S + 1
    assert "does not confirm" in voter.notices()[SINGLE_COPY.name]


@virtual
async def test_only_the_connection_that_follows_the_log_can_confirm_it(site: Site) -> None:
    voter, learner = await site.pool(2)
    stored = methods.Stored(voter.pool.store.last_applied[0])
    call = learner.parts.link.connections.call(voter.address, methods.FOLLOW_STORED, stored, 5)
    assert not (await learner.do(call)).complete


@virtual
async def test_a_larger_pool_with_one_voter_waits_for_no_learner(site: Site) -> None:
    voter, learner = await site.pool(2)
    await voter.run("cluster-voters", ClusterVoters(voters=1))
    await voter.probe(await site.peer())
    await until(lambda: not learner.member.second_copy.complete_at)
    learner.isolate()
    began = loop_time()
    await voter.change("unmirrored")
    assert loop_time() - began < 0.1 and SINGLE_COPY.name not in voter.notices()


@virtual
async def test_a_pool_that_works_is_not_recovered(site: Site) -> None:
    voter, learner = await site.pool(2)
    position = voter.member.log.position
    info = await voter.recover("begin", voter.id)
    assert not (info.needed or info.refusal or info.changes_may_be_missing or info.warning)
    assert voter.member.log.position == position
    await assert_cannot_recover(learner, "a majority of its voters is online")


@virtual
async def test_the_learner_takes_over_with_every_change_and_the_voter_follows_later(
    site: Site,
) -> None:
    voter, learner = await site.pool(2)
    await voter.change("before")
    await voter.stop()
    await asyncio.sleep(3 * PROMISE_S)
    with pytest.raises(CommandError, match="meant for peer"):
        await learner.recover("begin", voter.id)
    assert not learner.member.votes()

    info = await learner.recover("begin", learner.id)
    assert info.needed and not info.changes_may_be_missing and info.unreachable == [voter.host]
    assert learner.member.leads() and learner.member.online() == {learner.id}
    await learner.change("after")
    await voter.start()
    await agree(voter, learner)
    assert voter.changes() == {"before", "after"} and not voter.member.votes()


@virtual
async def test_a_silent_voter_may_have_accepted_changes(site: Site) -> None:
    voter, learner = await site.pool(2)
    await voter.change("before")
    await voter.cut_power()
    await asyncio.sleep(10)
    info = await learner.recover("assess")
    assert info.changes_may_be_missing and "acknowledged until" in info.explanation
    await learner.restart()
    info = await learner.recover("assess")
    assert info.changes_may_be_missing and "has not been in sync" in info.explanation


@pytest.mark.parametrize("is_voter_first", [False, True])
@virtual
async def test_a_voter_that_ran_while_the_learner_could_not_watch_may_have_accepted_changes(
    site: Site, is_voter_first: bool
) -> None:
    voter, learner = await site.pool(2)
    await voter.change("before")
    if is_voter_first:
        await voter.stop()
        await asyncio.sleep(1)
        assert not await may_miss_changes(learner)
    learner.isolate()
    if is_voter_first:
        await voter.start()
    await voter.change("unseen")
    await voter.stop()
    learner.reconnect()
    assert await may_miss_changes(learner)


@virtual
async def test_a_voter_that_kept_working_during_a_recovery_is_superseded(site: Site) -> None:
    voter, learner = await site.pool(2)
    voter.isolate()
    await voter.change("old side")
    await learner.recover("begin", "")
    await learner.change("new side")
    must_stop_bricks: list[bool] = []
    voter.parts.local.gluster.changed = lambda _: must_stop_bricks.append(voter.member.superseded)
    voter.reconnect()
    await until(lambda: all(HISTORY_DIVERGED.name in peer.notices() for peer in (voter, learner)))
    assert must_stop_bricks[-1] and not learner.member.superseded
    assert "has stopped its bricks" in voter.notices()[HISTORY_DIVERGED.name]
    await voter.restart()
    assert voter.member.superseded and voter.changes() == {"old side"}
    await learner.recover("keep", learner.host)
    await agree(voter, learner)
    assert not voter.member.superseded and voter.changes() == {"new side"}


@virtual
async def test_the_last_of_three_voters_recovers_and_the_others_return(site: Site) -> None:
    first, second, last = await site.pool(3)
    await first.stop()
    await assert_cannot_recover(last, "a majority of its voters is online")
    await second.stop()
    info = await last.recover("begin", "")
    assert info.changes_may_be_missing and info.unreachable == [first.host, second.host]
    await last.change("after")
    await first.start()
    await second.start()
    await agree(first, second, last)
    assert first.changes() == second.changes() == {"after"}


@virtual
async def test_only_the_survivor_with_the_newest_log_may_recover(site: Site) -> None:
    peers = await site.pool(4)
    ahead, first, second, behind = sorted(peers, key=lambda peer: peer.member.votes())
    await behind.stop()
    await first.change("newest")
    await agree(first, second, ahead)
    await first.stop()
    await second.stop()
    await behind.start()
    await assert_cannot_recover(behind, f"peer {ahead.host} is online and has a newer log")
    await ahead.recover("begin", "")
    await agree(ahead, behind)
    assert behind.changes() == {"newest"}


@virtual
async def test_a_long_log_of_an_old_term_is_not_the_newest(site: Site) -> None:
    deposed, *others = await site.pool(4)
    learner, *voters = sorted(others, key=lambda peer: peer.member.votes())
    deposed.isolate()
    uncommitted = []
    for number in range(20):
        uncommitted.append(asyncio.create_task(deposed.change(f"uncommitted {number}")))
        await asyncio.sleep(0.01)
    await until(lambda: any(voter.member.leads() for voter in voters))
    await voters[0].change("committed")
    await until(learner.changes)
    for voter in voters:
        await voter.stop()
    await asyncio.gather(*uncommitted, return_exceptions=True)
    deposed.reconnect()
    assert deposed.pool.store.status().log_index > learner.pool.store.status().log_index
    await assert_cannot_recover(deposed, f"peer {learner.host} is online and has a newer log")
    assert not (await learner.recover("assess")).refusal


@virtual
async def test_a_survivor_with_a_full_disk_cannot_recover(site: Site) -> None:
    voter, learner = await site.pool(2)
    await voter.stop()
    status = learner.pool.store.status
    learner.pool.store.status = lambda: msgspec.structs.replace(status(), disk_full=True)
    await assert_cannot_recover(learner, "is full")


@virtual
async def test_a_starting_voter_waits_for_a_learner_that_answers_but_does_not_follow_yet(
    site: Site,
) -> None:
    voter, learner = await site.pool(2)
    await learner.member.follower.close()
    await voter.restart()
    began = loop_time()
    await voter.change("first")
    assert loop_time() - began > PROMISE_S + 1


@virtual
async def test_a_voter_that_has_returned_no_longer_counts_as_exited(site: Site) -> None:
    voter, learner = await site.pool(2)
    await voter.stop()
    await until(lambda: learner.member.second_copy.voter_exited)
    await voter.start()
    await voter.change("next")
    assert not learner.member.second_copy.voter_exited


@virtual
async def test_one_of_two_voters_is_no_majority(site: Site) -> None:
    first, second = await site.pool(2)
    for peer in (first, second):
        await peer.member.autopilot.close()
    await first.do(first.member.log.add_voter(second.id, 10))
    await agree(first, second)
    await first.change("on both voters")
    assert SINGLE_COPY.name not in first.notices() and not first.member.log.mirror.is_waiting
    await second.stop()
    assert (await first.recover("begin", "")).needed
    await first.change("alone")


@virtual
async def test_a_recovery_that_cannot_be_written_is_reported_as_failed(site: Site) -> None:
    voter, learner = await site.pool(2)
    await voter.stop()
    learner.member.log.become_sole_voter = asyncio.Event().wait
    with pytest.raises(CommandError, match="could not be written in time"):
        await learner.recover("begin", "")


@virtual
async def test_a_learner_finds_another_learner_that_has_recovered_the_pool(site: Site) -> None:
    peers = await site.pool(5)
    survivor, learner, *voters = sorted(peers, key=lambda peer: peer.member.votes())
    for voter in voters:
        await voter.stop()
    await asyncio.sleep(10)
    await survivor.recover("begin", "")
    await agree(survivor, learner)


@virtual
async def test_a_recovery_waits_until_the_peer_has_compared_its_history(site: Site) -> None:
    voter, learner = await site.pool(2)
    await voter.stop()
    compared = asyncio.Event()
    learner.pool.history_checked = compared.wait
    recovery = learner.recover("begin", "")
    await asyncio.sleep(30)
    assert not learner.member.votes()
    compared.set()
    assert (await recovery).needed and learner.member.leads()
