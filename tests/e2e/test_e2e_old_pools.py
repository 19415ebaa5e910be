"""Pools below the oldest supported level, which real daemons of earlier releases have made."""

import os
import shutil
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.devices import all_there, equip, images, records_match_disks, write
from kit.forked import daemon_after
from kit.old_releases import Program, install_current, is_converted, unpacked, upgrade_all
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.recovery import offline
from kit.traffic import Writer
from releases import Release

from bench.rig.waiting import pause, until
from gd2raft.core.pool.server_quorum import GRACE_S
from gd2raft.peers.old_pool import DIAL_S, LEADER_FIRST_S

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

ProgramOf = Callable[[str], Program]
NEVER_THAWS = """
import asyncio
from gd2raft.devices.manager import Storage
async def thaw(self, part):
    await asyncio.Event().wait()
Storage.thaw = thaw
"""
OVERLOOKS_OLD_DAEMONS = """
from gd2raft.peers.old_pool import OldPool
async def runs_older_release(self, peer):
    return False
OldPool._runs_older_release = runs_older_release
"""


@pytest.fixture
def program_of(tmp_path_factory: pytest.TempPathFactory) -> ProgramOf:
    return lambda name: unpacked(tmp_path_factory, Release(name))


def formed(pool: Pool, program: Program) -> Pool:
    for peer in pool.peers:
        peer.program = [*program, *peer.program]
        peer.start().ready()  # Started together, each would compile the old sources.
    return pool.form()


def codes(peer: Peer) -> set[str]:
    return {finding["code"] for finding in peer.get("/v1/health")["findings"]}


def bricks(pool: Pool) -> list[set[int]]:
    return [peer.brick_pids() for peer in pool.peers]


@pytest.mark.parametrize("release", ["5cbd5c9", "1.3.0"])
def test_a_pool_is_upgraded_with_all_daemons_stopped_while_a_mount_writes(
    make_pool: MakePool, program_of: ProgramOf, release: str
) -> None:
    pool = formed(make_pool(3), program_of(release))
    pool.made("v", replica=3)
    pids = pool.online("v")
    writer = Writer(pool.mount("v").path)
    writer.start()
    try:
        for peer in pool.peers:
            peer.kill(signal.SIGTERM)
        writer.more()
        upgrade_all(pool)
        pool[1].gd2_done("volume", "set", "v", "performance.cache-size", "64MB")
        writer.more()
    finally:
        writer.end()
    assert pool.online("v") == pids
    writer.mount = pool.mount("v").path
    writer.check()
    until(lambda: pool[0].gd2("health", "--check").code == 0, "the pool is healthy", 90, every=1)


def test_a_half_upgraded_pool_keeps_its_bricks_under_server_quorum_and_can_go_either_way(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    old = program_of("1.3.0")
    pool = formed(make_pool(3), old)
    pool.made("v", replica=3, options={"cluster.server-quorum-type": "server"})
    pool.online("v")
    before, volumes = bricks(pool), pool[0].volumes()
    for peer in pool.peers[1:]:
        install_current(peer).start().ready()
        until(lambda peer=peer: "UPGRADE_BLOCKED" in codes(peer), "health reports the old peer")
        refused = peer.gd2("volume", "set", "v", "performance.cache-size", "64MB")
        for text in (refused.prose, peer.log.read_text()):
            assert "stop the daemons on all peers" in text and "cluster upgrade finish" in text
    pause(GRACE_S + 5)
    assert bricks(pool) == before
    assert not any(map(is_converted, pool.peers)) and pool[1].volumes() == volumes

    for peer in pool.peers[1:]:
        peer.kill(signal.SIGTERM)
        peer.program = [*old, *peer.program]
        peer.start().ready()
    pool.whole()
    pool[1].gd2_done("volume", "set", "v", "performance.cache-size", "64MB")

    for peer in pool.peers:
        install_current(peer)
    pool[0].start().ready()
    pause(GRACE_S + 5)
    assert bricks(pool) == before, "the first new daemon must wait for the others"
    for peer in pool.peers[1:]:
        peer.start().ready()
    pool.whole()
    pool[2].gd2_done("volume", "set", "v", "performance.cache-size", "32MB")
    assert bricks(pool) == before and "UPGRADE_BLOCKED" not in codes(pool[1])


def test_a_daemon_without_tls_holds_the_conversion_back(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = formed(make_pool(3), program_of("5cbd5c9"))
    for peer in pool.peers[1:]:
        install_current(peer).start().ready()
    leader = pool.leader(pool.peers[1:])
    until(lambda: "UPGRADE_BLOCKED" in codes(leader), "health reports the old peer")
    assert leader.call("POST", "/v1/cluster/rekey", {}).code == "old-peer"
    assert not is_converted(leader)
    install_current(pool[0]).start().ready()
    until(lambda: all(map(is_converted, pool.peers)), "the pool's state is converted")


def test_a_dead_peer_is_not_awaited_and_returns_once_it_is_upgraded(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = formed(make_pool(3), program_of("0.6.0"))
    pool.made("v", replica=3)
    pool.online("v")
    *others, dead = pool.peers
    dead.kill()
    for peer in others:
        install_current(peer)
    for peer in others:
        peer.start().ready()
    others[0].gd2_done("volume", "set", "v", "performance.cache-size", "64MB")
    dead.start().ready()
    until(lambda: "too old" in others[0].gd2("health").prose, "health reports the old daemon")
    others[0].gd2_done("volume", "stop", "v")
    others[0].gd2_done("volume", "start", "v")  # The old peer's record lacks steps of this plan.
    install_current(dead).start().ready()
    pool.whole()
    dead.gd2_done("volume", "set", "v", "performance.cache-size", "32MB")
    assert len(pool.online("v")) == 3


def assert_excluded(old: Peer, current: Peer) -> None:
    """Check that an old daemon takes no part in its converted pool, and cannot split it."""
    until(lambda: "too old" in current.gd2("health").prose, "health reports the old daemon")
    health = current.gd2("health").prose
    assert "last ran gd2raft 1.3.0" in health and f"Install this release on {old.address}" in health
    assert "Repair the link" not in health
    refused = old.gd2("cluster", "recover", "begin")
    assert refused.code and "a majority of its voters is online" in refused.prose, refused
    assert old.gd2("--timeout", "5", "volume", "set", "v", "performance.cache-size", "8MB").code
    assert current.gd2("volume", "create", "w", old.brick("w"), "force").code
    assert not old.brick_directory("w").exists()
    current.gd2_done("volume", "set", "v", "performance.cache-size", "64MB")
    assert "performance.cache-size" not in old.volumes()["v"]["options"]


def test_an_old_daemon_that_returns_is_reported_and_cannot_recover_the_pool(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = formed(make_pool(3), program_of("1.3.0"))
    pool.made("v", replica=3)
    pids = pool.online("v")
    *others, old = pool.peers
    old.kill()
    for peer in others:
        install_current(peer)
    for peer in others:
        peer.start().ready()
    until(lambda: all(map(is_converted, others)), "the pool's state is converted")
    old.start().ready()
    assert_excluded(old, others[0])
    install_current(old).start().ready()
    pool.whole()
    old.gd2_done("volume", "set", "v", "performance.cache-size", "32MB")
    assert pool.online("v") == pids


def test_an_old_daemon_that_stalls_still_holds_the_conversion_back(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = formed(make_pool(3), program_of("1.3.0"))
    *others, old = pool.peers
    for peer in others:
        install_current(peer).start().ready()
        until(lambda peer=peer: "UPGRADE_BLOCKED" in codes(peer), "health reports the old peer")
    pool.whole()
    until(
        lambda: "out of date" not in others[1].gd2("peer", "status").prose,
        "the blocked daemon has caught up, and no longer warns of a lost quorum",
    )
    os.kill(old.pid, signal.SIGSTOP)
    try:
        pause(LEADER_FIRST_S + 2 * DIAL_S)
        assert not any(map(is_converted, others))
    finally:
        old.kill()
    until(lambda: all(map(is_converted, others)), "the pool's state is converted")


def test_the_conversion_excludes_an_old_daemon_whose_connections_are_open(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = make_pool(3)
    *others, old = pool.peers
    overlooking = daemon_after(OVERLOOKS_OLD_DAEMONS)
    formed(pool, program_of("1.3.0")).made("v", replica=3)
    pool.online("v")
    install_current(others[0]).start().ready()
    pool.whole()
    install_current(others[1]).program = overlooking
    others[1].start().ready()
    until(lambda: all(map(is_converted, others)), "the pool's state is converted")
    assert_excluded(old, others[0])


def test_a_new_server_refuses_to_join_an_old_pool(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    old, new = make_pool(2).peers
    old.program = [*program_of("1.3.0"), *old.program]
    for peer in (old, new):
        peer.start().ready()
    refused = old.gd2("peer", "probe", new.address)
    assert refused.code and "two safe ways" in refused.prose, refused
    assert len(old.get("/v1/peers")) == len(new.get("/v1/peers")) == 1
    install_current(old).start().ready()
    old.gd2_done("peer", "probe", new.address)


def test_a_peer_that_was_lost_before_the_upgrade_can_be_replaced(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = make_pool(4)
    *others, lost, new = pool.peers
    for peer in (*others, lost):
        peer.program = [*program_of("0.6.0"), *peer.program]
        peer.start().ready()
    pool.form(3).made("v", peers=(0, 1, 2), replica=3)
    pool.online("v")
    texts = write(pool.mount("v").path, "before")
    lost.kill()
    for pid in lost.brick_pids():
        lost.kill_process(pid)
    shutil.rmtree(lost.brick_directory("v"))
    for peer in others:
        install_current(peer)
    for peer in (*others, new):
        peer.start().ready()
    until(lambda: all(map(is_converted, others)), "the pool's state is converted")
    others[0].gd2_done("peer", "replace", lost.address, new.address, "force")
    pool.whole([*others, new])
    assert len(pool.online("v")) == 3 and all_there(pool.mount("v").path, texts)


def test_an_older_leader_runs_no_step_on_a_waiting_daemon(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = formed(make_pool(2), program_of("1.3.0"))
    install_current(pool[1]).start().ready()
    pool.whole()
    refused = pool.create("v")
    assert refused.status >= 400 and "two safe ways" in str(refused.body), refused
    assert not pool[1].brick_directory("v").exists()
    upgrade_all(pool)
    until(lambda: pool.create("v").status == 201, "the volume can be created")


def test_a_pool_that_release_1_4_holds_at_a_lower_level_is_raised_by_the_first_new_daemon(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = formed(make_pool(3), program_of("1.3.0"))
    pool.made("v", replica=3)
    pids = pool.online("v")
    pool[0].gd2_done("cluster", "upgrade", "hold")
    for peer in pool.peers:
        install_current(peer).program[:0] = program_of("1.4.0")
    pool.start().whole()
    assert not is_converted(pool[0])
    follower = next(peer for peer in pool.peers if peer is not pool.leader())
    install_current(follower).start().ready()
    until(lambda: all(map(is_converted, pool.peers)), "the level has risen")
    for number, peer in enumerate(pool.peers, 1):
        peer.gd2_done("volume", "set", "v", "performance.cache-size", f"{8 * number}MB")
    assert pool.online("v") == pids and pool[0].status["upgrade"]["mode"] == "hold"


def test_a_clone_that_release_0_6_0_left_unfinished_is_undone(
    make_pool: MakePool, program_of: ProgramOf
) -> None:
    pool = make_pool(2)
    current = pool[0].program
    for peer in pool.peers:
        peer.program = daemon_after(NEVER_THAWS)
    equip(formed(pool, program_of("0.6.0")), "3GiB")
    pool[0].must("POST", "/v1/volumes", {"name": "v", "size": 1 << 30, "replica": 2, "force": True})
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    texts = write(pool.mount("v").path, "before")
    with ThreadPoolExecutor() as threads:
        threads.submit(pool[0].call, "POST", "/v1/volumes/v/clone", {"name": "c"})
        until(lambda: all(len(images(peer)) == 2 for peer in pool.peers), "the images are copied")
        assert [each["command"] for each in pool[0].get("/v1/transactions")] == ["volume-clone"]
        for peer in pool.peers:
            peer.kill()
            peer.program = current
    upgrade_all(pool)
    until(lambda: not pool[0].get("/v1/transactions"), "the clone has ended")
    until(lambda: records_match_disks(pool), "its images are removed")
    assert set(pool[0].volumes()) == {"v"} and [len(images(p)) for p in pool.peers] == [1, 1]
    pool[0].gd2_done("volume", "clone", "v", "c")
    pool[0].gd2_done("volume", "start", "c")
    pool.online("c")
    assert all_there(pool.mount("c").path, texts)


def test_the_export_of_an_old_pool_is_converted_after_its_restore(
    make_pool: MakePool, program_of: ProgramOf, tmp_path: Path
) -> None:
    pool = formed(make_pool(2), program_of("1.3.0"))
    first = pool[0]
    pool.made("v", peers=[0])
    pool.online("v")
    first.gd2_done("cluster", "export", tmp_path / "export")
    for peer in pool.peers:
        install_current(peer).state.rename(peer.directory / "lost-state")
    pool[1].start().ready()  # It answers as a member of another pool.
    restore = ("cluster", "restore", tmp_path / "export", "as", first.address)
    restored = offline(first, *restore, "config", first.config)
    assert restored.code == 0, restored
    first.start().ready()
    first.gd2_done("volume", "set", "v", "performance.cache-size", "64MB")
    assert is_converted(first) and pool.online("v")
