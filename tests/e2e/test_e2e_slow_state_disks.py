"""Real daemons on state disks that are slow, that hang, or that fail a write once."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.disks import mount_new_disk, shell
from kit.peer import Peer
from kit.pool import MakePool
from kit.volfile import volfile

from bench.rig.waiting import pause, until
from gd2raft.sunrpc.xdr import XdrError

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

SETTLES_S = 30.0
AT_REST_S = 65.0
SLOW_FLUSHES = """
import os, time
def slowly(flush):
    def delayed(descriptor):
        if os.path.exists("{switch}") and "/raft/" in os.readlink(f"/proc/self/fd/{{descriptor}}"):
            time.sleep({flush_s})
        flush(descriptor)
    return delayed
os.fsync, os.fdatasync = slowly(os.fsync), slowly(os.fdatasync)
"""


def mount_state_disk(peer: Peer, image: Path | None = None, options: str = "") -> None:
    image = image or peer.directory / "disk.img"
    shell(peer, f"truncate -s 64M {image}; mkfs.ext4 -q -b 4096 {options} {image}")
    shell(peer, f"mkdir {peer.state}; mount -o loop {image} {peer.state}")


@contextlib.contextmanager
def frozen(peer: Peer) -> Iterator[None]:
    shell(peer, f"fsfreeze --freeze {peer.state}")
    try:
        yield
    finally:
        shell(peer, f"fsfreeze --unfreeze {peer.state}")


def findings(peer: Peer, code: str) -> list[str]:
    found = peer.get("/v1/health")["findings"]
    return [finding["what"] for finding in found if finding["code"] == code]


def edit(peer: Peer, value: str, timeout_s: float = 90.0) -> int:
    body = {"metadata": {"note": value}}
    return peer.call("POST", "/v1/volumes/v/edit", body, timeout_s=timeout_s).status


@pytest.mark.long
@pytest.mark.parametrize(("peers", "flush_s"), [(3, 2), (3, 5), (2, 5)])
def test_a_pool_on_slow_disks_elects_a_leader_and_health_names_the_disks(
    make_pool: MakePool, peers: int, flush_s: int
) -> None:
    pool = make_pool(peers)
    switch = pool[0].directory / "slow"
    for peer in pool.peers:
        peer.altered(SLOW_FLUSHES.format(switch=switch, flush_s=flush_s), after_imports=True)
    pool.start().form().made("v", peers=[0], started=False)
    for peer in pool.peers:
        peer.kill()
    switch.touch()
    try:
        for peer in pool.peers:
            peer.start()
        for peer in pool.peers:
            until(peer.answers, f"{peer} answers", 90)
        if peers == 3:
            assert findings(pool[1], "PEER_OFFLINE") == []
        until(lambda: pool[1].status["leader"], "a leader is elected", 60)
        assert edit(pool[1], "slow") == 200
        assert findings(pool[0], "PEER_OFFLINE") == []
        until(lambda: len(findings(pool[1], "STATE_DISK_SLOW")) == peers, "the disks are named")
    finally:
        switch.unlink()
    for value in ("behind the last slow flush", "fast"):
        assert edit(pool[1], value) == 200
    until(lambda: not findings(pool[1], "STATE_DISK_SLOW"), "the findings clear")


def test_a_leader_whose_disk_hangs_is_replaced_and_named(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        mount_state_disk(peer)
    pool.start().form()
    leader = pool.leader()
    other = next(peer for peer in pool.peers if peer is not leader)
    pool.made("v", peers=[pool.peers.index(other)], started=False)
    with frozen(leader):
        assert edit(other, "during") == 200
        assert other.status["leader"] != leader.id
        (what,) = until(lambda: findings(other, "STATE_DISK_SLOW"), "health names the disk")
        assert leader.address in what and "hangs" in what
        assert findings(other, "PEER_OFFLINE") == []
    until(lambda: leader.volumes()["v"]["metadata"]["note"] == "during", "the peer catches up")


def test_a_follower_whose_disk_hangs_blocks_no_command_and_withholds_old_volfiles(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        mount_state_disk(peer)
    pool.start().form()
    leader = pool.leader()
    follower = next(peer for peer in pool.peers if peer is not leader)
    pool.made("changed", peers=[pool.peers.index(leader)])
    pool.made("running", replica=3)
    pool.made("v", replica=3, started=False)
    assert volfile(follower, "changed")
    with frozen(follower):
        leader.gd2_done("volume", "set", "changed", "performance.cache-size", "40MB")
        assert "hangs on this peer" in leader.gd2_done("-y", "volume", "stop", "running").err
        assert "hangs on this peer" in leader.gd2_done("volume", "start", "v").err
        with pytest.raises(XdrError, match="closed the connection"):
            volfile(follower, "changed")
    until(lambda: b"40MB" in volfile(follower, "changed"), "the peer catches up")
    pool.online("v")
    until(lambda: len(follower.brick_pids()) == 1, "the brick of the stopped volume stops")


@pytest.mark.long
def test_a_command_stays_visible_while_the_only_voters_disk_hangs(make_pool: MakePool) -> None:
    pool = make_pool(2, "namespaces")
    voter, learner = pool.peers
    mount_state_disk(voter)
    pool.start().form().made("v", peers=[1], started=False)
    with frozen(voter):
        with pytest.raises(TimeoutError):
            edit(learner, "late", timeout_s=2)
        for peer in pool.peers:
            assert "may still take effect" in peer.gd2_done("transaction", "list").out
        until(lambda: findings(learner, "STATE_DISK_SLOW"), "health names the disk")
    until(lambda: learner.volumes()["v"]["metadata"]["note"] == "late", "it takes effect")
    until(lambda: learner.get("/v1/transactions") == [], "it is decided")


@pytest.mark.long
def test_the_log_survives_a_remount_after_a_write_has_failed_once(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces")
    peer = pool[0]
    # On tmpfs, `chattr +i` would not stop the writes of a loop device.
    image = mount_new_disk(peer, "mkfs.ext4 -O ^has_journal") / "state.img"
    # A journal that happens to commit during the failure would make the file system read-only.
    mount_state_disk(peer, image, "-O ^has_journal -e continue")
    pool.start().made("v", started=False)
    assert [edit(peer, "before") for _ in range(3)] == [200] * 3
    shell(peer, f"sync -f {peer.state}; chattr +i {image}")
    try:
        with contextlib.suppress(OSError):
            edit(peer, "several pages" * 300, timeout_s=10)
        assert peer.ended() != 0
    finally:
        shell(peer, f"chattr -i {image}")
    peer.start().ready()
    until(lambda: edit(peer, "after") == 200, "a change is acknowledged")
    peer.kill()
    shell(peer, f"umount {peer.state}; mount -o loop {image} {peer.state}")
    peer.start().ready()
    until(lambda: peer.volumes()["v"]["metadata"]["note"] == "after", "the change is there")


@pytest.mark.long
@pytest.mark.parametrize("peers", [2, 4])
def test_the_store_writes_nothing_in_a_pool_at_rest(make_pool: MakePool, peers: int) -> None:
    pool = make_pool(peers).start().form()
    pool.made("v", peers=[0])

    def files() -> dict[Path, int]:
        found = [path for peer in pool.peers for path in (peer.state / "raft").rglob("*")]
        return {path: path.stat().st_mtime_ns for path in found}

    pause(SETTLES_S)
    before = files()
    pause(AT_REST_S)
    assert before and files() == before
