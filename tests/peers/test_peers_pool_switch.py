"""A peer is in exactly one pool at every moment, and never returns to one with an empty log."""

import asyncio
import contextlib
import errno
import os
import shutil
from typing import Any

import pytest
from site_kit import Site, agree, until, virtual

from gd2raft.commands.cluster_voters import ClusterVoters
from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.monitoring.pool.codes import PEER_DETACHED
from gd2raft.log_shipping.feed import LARGE_POOL
from gd2raft.peers import identity, pool_switch
from gd2raft.store.interface import StoreError
from gd2raft.store.raft import disk
from gd2raft.store.raft.commit_index_file import HINT, CommitHint
from gd2raft.store.raft.errors import WalCorrupt
from gd2raft.store.raft.storage import WAL

pytestmark = pytest.mark.fast


@virtual
async def test_a_pool_is_founded_once(site: Site) -> None:
    peer = await site.peer()
    records = peer.pool.store.list("")
    assert peer.pool.view().cluster().id == peer.pool.pool_id
    assert peer.pool.own_record().addresses == (peer.address,)
    await peer.restart()
    assert peer.member.leads() and peer.pool.store.list("") == records


@pytest.mark.parametrize("is_full", [False, True])
@virtual
async def test_a_first_start_waits_for_a_slow_disk_but_not_for_a_full_one(
    site: Site, monkeypatch: pytest.MonkeyPatch, is_full: bool
) -> None:
    loop = asyncio.get_running_loop()
    works_at = loop.time() + 3 * pool_switch.FOUND_S
    append = disk.RealAppendFile.append

    def append_late(*arguments: Any, sync: bool, done: disk.Appended) -> None:
        if is_full and loop.time() < works_at:
            loop.call_soon(done, disk.DiskFull("no space left"))
        else:
            loop.call_at(works_at, lambda: append(*arguments, sync=sync, done=done))

    monkeypatch.setattr(disk.RealAppendFile, "append", append_late)
    with pytest.raises(StoreError) if is_full else contextlib.nullcontext():
        assert (await site.peer()).pool.own_record()


@virtual
async def test_a_flush_that_fails_stops_the_daemon(site: Site) -> None:
    def disk_fails(descriptor: int) -> None:
        raise OSError(errno.EIO, "Input/output error")

    peer = await site.peer()
    with pytest.MonkeyPatch.context() as patch, pytest.raises(StoreError):
        patch.setattr(os, "fdatasync", disk_fails)
        await peer.change("lost")
    assert "Input/output error" in peer.failure


@virtual
async def test_the_stored_commit_index_follows_the_log_and_never_passes_it(site: Site) -> None:
    voter, learner = await site.pool(2)
    await voter.run("cluster-voters", ClusterVoters(voters=1))
    await voter.probe(await site.peer())
    hint = CommitHint(learner.log_directory / HINT, None)
    store = learner.member.log
    await voter.change("written lazily")
    await until(learner.changes)
    assert store.kept_index < store.last_applied[0]
    await until(lambda: hint.read(store.pool) == store.last_applied)
    assert store.kept_index == store.last_applied[0]


@virtual
async def test_two_reports_of_one_detach_make_the_peer_leave_once(site: Site) -> None:
    _, leaver = await site.pool(2)
    switch = leaver.parts.switch
    new_ids: list[str] = []
    switch._switched = lambda: new_ids.append(leaver.id)
    await leaver.do(switch.begin_leaving())
    switch.found_detached("a second report has arrived")
    await asyncio.sleep(5)
    assert new_ids == [leaver.id]


@pytest.mark.parametrize("lost", ["log", "contents", "directory"])
@virtual
async def test_a_member_does_not_start_without_its_log(site: Site, lost: str) -> None:
    _, member = await site.pool(2)
    await member.stop()
    directory = member.log_directory
    if lost == "log":
        (directory / WAL).unlink()
    else:
        shutil.rmtree(directory)
    if lost == "contents":
        directory.mkdir()
    with pytest.raises(WalCorrupt, match="it is missing"):
        await member.start()
    assert not (directory / WAL).exists() and directory.exists() == (lost != "directory")


@virtual
async def test_a_peer_that_has_not_seen_its_record_does_not_replace_a_lost_log(site: Site) -> None:
    peer = site.machine()
    invited = identity.Identity(
        peer_id=identity.new_identity().peer_id,
        pool_id=identity.new_identity().pool_id,
        pool_key="00" * 32,
        role="invited",
    )
    identity.save(peer.state, invited)
    identity.new_secret(peer.state)
    await peer.start()
    assert not peer.member.votes() and peer.pool.view().cluster() is None
    await peer.stop()
    (peer.log_directory / WAL).unlink()
    with pytest.raises(WalCorrupt, match="it is missing"):
        await peer.start()


@virtual
async def test_a_pool_in_etcd_is_not_opened_as_an_empty_log(site: Site) -> None:
    peer = await site.peer()
    await peer.stop()
    (peer.log_directory / "in-etcd").touch()
    with pytest.raises(StoreError, match="kept in etcd"):
        await peer.start()


@virtual
async def test_a_join_is_on_disk_before_the_probe_returns(site: Site) -> None:
    founder, newcomer = await site.peer(), await site.peer()
    await founder.probe(newcomer)
    stored = identity.load(newcomer.state)
    assert stored.role == "member" and stored.joined_index and stored == newcomer.member.identity
    assert list((newcomer.state / "raft").iterdir()) == [newcomer.log_directory]
    await asyncio.gather(founder.cut_power(), newcomer.cut_power())
    await asyncio.gather(founder.start(), newcomer.start())
    await agree(founder, newcomer)
    assert newcomer.pool.secret == founder.pool.secret


@virtual
async def test_a_voter_knows_the_newest_peer_after_a_power_cut(site: Site) -> None:
    peers = await site.pool(3)
    await peers[0].probe(newest := await site.peer())
    await agree(*peers, newest)
    await asyncio.gather(*(peer.cut_power() for peer in (*peers, newest)))
    await peers[1].start()
    assert newest.id in peers[1].member.members()


@virtual
async def test_a_learner_knows_the_peers_after_a_power_cut_during_its_promotion(site: Site) -> None:
    def isolate_once_it_votes() -> None:
        if promoted.member.log.is_voter:
            promoted.isolate()

    voter, other = await site.pool(2)
    await voter.run("cluster-voters", ClusterVoters(voters=1))
    await voter.probe(promoted := await site.peer())
    await asyncio.sleep(10)
    promoted.member.on_store_change = isolate_once_it_votes
    promotion = voter.do(voter.member.log.add_voter(promoted.id, 60))
    await until(lambda: promoted.member.log.is_voter)
    promotion.cancel()
    await asyncio.gather(*(peer.cut_power() for peer in (voter, other, promoted)))
    await promoted.start()
    assert len(promoted.member.members()) == 3


@virtual
async def test_a_detached_peer_keeps_nothing_of_the_pool(site: Site) -> None:
    founder, leaver = await site.pool(2)
    await founder.change("of the pool")
    old = leaver.pool.identity
    old_secret, old_key = leaver.pool.secret, leaver.pool.tls.key
    leaver.pool.other_secrets = ("of an earlier rotation",)
    await founder.detach(leaver, keep_secret=True)
    await until(lambda: leaver.id != old.peer_id and leaver.is_settled)
    assert not leaver.pool.other_secrets and leaver.pool.tls.key != old_key
    assert not leaver.parts.link.rpc.connections_from(founder.id)
    assert list((leaver.state / "raft").iterdir()) == [leaver.log_directory]
    new_id = leaver.id
    await leaver.restart()
    assert leaver.member.members() == {new_id} and not leaver.changes()
    assert leaver.pool.pool_key != old.pool_key and leaver.pool.secret != old_secret
    assert PEER_DETACHED.name not in leaver.notices()
    await founder.probe(leaver)
    await agree(founder, leaver)


@virtual
async def test_a_peer_that_was_detached_while_offline_archives_its_log_and_says_so(
    site: Site,
) -> None:
    founder, leaver = await site.pool(2)
    old_id = leaver.id
    await leaver.stop()
    await until(lambda: old_id not in founder.member.online())
    await founder.detach(leaver, force=True)
    await leaver.start()
    await until(lambda: PEER_DETACHED.name in leaver.notices())
    assert founder.pool.pool_id in leaver.notices()[PEER_DETACHED.name]
    assert leaver.id != old_id and leaver.archives()


@virtual
async def test_a_switch_that_cannot_be_stored_leaves_the_peer_in_its_pool(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    def disk_is_full(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    peer = await site.peer()
    before = peer.pool.identity
    with monkeypatch.context() as patch, pytest.raises(identity.IdentityError):
        patch.setattr(identity, "write_durably", disk_is_full)
        await peer.do(peer.parts.switch.leave())
    assert peer.pool.identity == before and not peer.pool.switching.locked()
    await peer.change("next")


@virtual
async def test_a_switch_that_fails_halfway_stops_the_daemon_and_ends_at_the_next_start(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    def disk_fails(*_: object) -> None:
        raise OSError(errno.EIO, "Input/output error")

    peer = await site.peer()
    await peer.change("of the old pool")
    old_id = peer.id
    with monkeypatch.context() as patch:
        patch.setattr(pool_switch, "RealDisk", disk_fails)
        await peer.do(peer.parts.switch.leave())
    assert "could not open the state of its new pool" in peer.failure
    await peer.restart()
    assert peer.id != old_id and peer.member.members() == {peer.id} and not peer.changes()


@virtual
async def test_an_adoption_that_fails_halfway_stops_the_daemon_and_ends_at_the_next_start(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The voter's old history is the longer one, so its commit index must not be used again."""

    def disk_fails(*_: object) -> None:
        raise OSError(errno.EIO, "Input/output error")

    voter, learner = await site.pool(2)
    backup = voter.backup()
    await voter.change("later")
    await learner.stop()
    await voter.restore(backup)
    await voter.start()
    for number in range(10):
        await voter.put(f"{model.RESULTS}{number}", b"{}")
    await learner.start()
    with monkeypatch.context() as patch:
        patch.setattr(pool_switch, "RealDisk", disk_fails)
        await until(lambda: voter.failure)
    assert "could not open the state that it copied" in voter.failure
    await learner.stop()
    await voter.restart()
    assert voter.changes() == {"later"}


@virtual
async def test_a_daemon_that_is_refused_as_a_duplicate_acknowledges_nothing(site: Site) -> None:
    leader, duplicate, other = await site.pool(3)
    await other.stop()
    duplicate.parts.link.duplicates.refused(asyncio.get_running_loop().time())
    change = asyncio.create_task(leader.change("needs two voters"))
    await asyncio.sleep(1)
    assert not leader.changes()
    await asyncio.gather(change, return_exceptions=True)


@pytest.mark.parametrize(
    ("keys", "members", "can_wait"),
    [
        ([f"{model.TRANSACTIONS}t", "volumes/v"], 3, True),
        (["volumes/v"], LARGE_POOL + 1, False),
        ([f"{model.EVENTS}1"], LARGE_POOL, False),
        ([f"{model.EVENTS}1"], LARGE_POOL + 1, True),
        ([f"{model.EVENTS}1", "volumes/v"], LARGE_POOL + 1, False),
    ],
)
def test_only_unfinished_commands_and_the_events_of_a_large_pool_are_sent_late(
    keys: list[str], members: int, can_wait: bool
) -> None:
    events = [Event(revision=1, key=key, value=b"") for key in keys]
    assert pool_switch.can_wait(events, lambda: range(members)) == can_wait


def test_the_end_of_a_command_is_sent_at_once() -> None:
    ended = Event(revision=1, key=f"{model.TRANSACTIONS}t", value=None)
    assert not pool_switch.can_wait([ended], lambda: range(3))
