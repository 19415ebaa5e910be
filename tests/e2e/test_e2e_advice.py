"""The advice in errors and warnings solves the problem when it is followed literally."""

import re
import shutil

import pytest
from kit.backups import copy_state
from kit.machine import tmpfs
from kit.network import health_says, healthy, reaches_all, warnings_of
from kit.peer import Peer
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

OPTIONS = "/v1/volumes/v/options"


def follow(peer: Peer, line: str, **fill: str) -> None:
    """Check that the command fails, and succeeds after the first command that its error names."""
    refused = peer.gd2(*line.split())
    advice = re.search(r"gd2 (volume [^,;)`\n]*)", refused.err)
    assert refused.code and advice, refused
    peer.gd2_done(*(fill.get(word, word) for word in advice[1].split()))
    peer.gd2_done(*line.split())


def test_following_the_advice_solves_the_problem(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    bricks = [peer.brick(name) for name in "ab"]
    xlator = {"options": {"user.xlator.mine": "posix"}}
    peer.must(
        "POST", "/v1/volumes", {"name": "v", "replica": 2, "bricks": bricks, "force": True} | xlator
    )
    follow(peer, "volume start v", OPTION="user.xlator.mine")
    assert "user/mine.so is not installed" in peer.call("POST", OPTIONS, xlator).message

    rejecting = {"options": {"auth.reject": f"{peer.address}/24"}}
    assert "list the permitted clients in auth.allow" in warnings_of(peer, OPTIONS, rejecting)
    health_says(peer, "OPTIONS_UNUSABLE", "auth.reject lists peer")
    peer.must("DELETE", OPTIONS, {"options": ["auth.reject"]})
    assert "no client" in warnings_of(peer, OPTIONS, {"options": {"auth.allow": "web9"}})
    assert "write '*'" in peer.call("POST", OPTIONS, {"options": {"auth.allow": "all"}}).message
    assert "no NFS server" in warnings_of(peer, OPTIONS, {"options": {"nfs.disable": "off"}})
    assert not warnings_of(peer, OPTIONS, {"options": {"nfs.disable": "on"}})
    assert not warnings_of(peer, OPTIONS, {"options": {"auth.allow": "10.77.9.9"}})
    healthy(peer)
    with tmpfs(peer.machine, peer.run_directory / "mounts", "ro"):
        refused = peer.gd2("volume", "clear-locks", "v", "/", "kind", "all", "posix")
    assert "full or read-only" in refused.err
    follow(peer, "volume quota v limit-usage / 1GB")

    mount = pool.mount("v")
    reaches_all(mount.path, "file", [peer.brick_directory(name) for name in "ab"])
    mount.detach()
    peer.must("POST", "/v1/volumes/v/stop")
    shutil.rmtree(peer.brick_directory("b"))  # Its disk is replaced.
    assert "start v force" in peer.call("POST", "/v1/volumes/v/start").message
    assert "reset-brick" in peer.gd2("volume", "start", "v", "force").err
    follow(peer, f"volume reset-brick v {bricks[1]} {bricks[1]} commit force")
    until((peer.brick_directory("b") / "file").exists, "the new disk is filled")
    follow(peer, "volume delete v")


def test_one_copy_becomes_three_in_one_step_once_it_is_unmounted(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces").start().form()
    pool.made("v", peers=[0])
    mount = pool.mount("v")
    (mount.path / "d").mkdir()
    (mount.path / "d/f").write_text("x")
    bricks = [peer.brick("v") for peer in pool.peers[1:]]
    flags = {"allow-root-dir": True, "create-brick-dir": True}
    body = {"bricks": bricks, "replica": 3, "flags": flags}
    refused = pool[0].call("POST", "/v1/volumes/v/expand", body)
    assert refused.code == "copies-first" and pool[0].address in refused.message
    mount.detach()
    until(lambda: pool[0].must("POST", "/v1/volumes/v/expand", body), "the client is gone")
    copies = [peer.brick_directory("v") / "d/f" for peer in pool.peers]
    until(lambda: all(copy.read_text() == "x" for copy in copies), "the new bricks are filled")
    assert (pool.mount("v").path / "d/f").read_text() == "x"

    last = pool[2]  # The cause of a brick's exit differs from what blocks its start.
    pid = pool.online("v")[last.brick("v")]
    last.brick_directory("v").rename(last.brick_directory("unmounted"))
    last.machine.run(["kill", "-9", str(pid)])
    health_says(pool[0], "BRICK_OFFLINE", "its disk is not mounted")


def test_a_cloned_peer_joins_as_advised_and_a_detach_keeps_the_quorum(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    first, second, copy = pool.start().form(2).peers
    refused = first.gd2("peer", "edit", second.address, "address", f"{second.address}:24007")
    first.gd2_done(*refused.err.partition("leave out the port: gd2 ")[2].splitlines()[0].split())

    copy.kill()
    shutil.rmtree(copy.state)
    copy_state(second, copy.state)
    copy.start().ready()
    assert "as a new peer" in first.gd2("peer", "probe", copy.address).err
    copy.kill()
    shutil.rmtree(copy.state)
    first.gd2_done("peer", "probe", copy.start().ready().address)
    pool.whole()

    leader = pool.leader()
    down, leaver = (peer for peer in pool.peers if peer is not leader)
    down.kill()
    leader.gd2_done("peer", "detach", leaver.address)
    assert leader.status["quorum"]
    pool.whole([leader, down.start().ready()])


def test_the_last_peer_of_a_pool_that_another_founded_can_join_again(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    founder, last = pool.peers
    last.gd2_done("peer", "detach", founder.address)
    until(lambda: len(founder.peers()) == 1, "the founder is a pool of one")
    until(
        lambda: founder.must("POST", "/v1/peers", {"addresses": [last.address]}), "the peer joins"
    )
    pool.whole()


DEPOSED = """
from gd2raft.peers.membership.leader_commands import LeaderCommands
usual = LeaderCommands._without_vote
async def deposed(self, peer, call):
    heir = {*self._store.status().voters} - {peer.id, self._membership.peer_id}
    if call.initiator == self._membership.peer_id:
        await self._store.transfer_leadership(heir.pop())
    return await usual(self, peer, call)
LeaderCommands._without_vote = deposed
"""
"""A leader that is asked to detach a peer loses the lead just before it takes that peer's vote."""


def test_a_leader_change_during_a_detach_does_not_redirect_the_user(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(DEPOSED, after_imports=True)
    asked = pool.start().form().leader()
    leaver = next(peer for peer in pool.peers if peer is not asked)
    asked.gd2_done("peer", "detach", leaver.address)
    assert len(asked.peers()) == 2


NO_COMMITS = """
from gd2raft.store.raft.raft_store import RaftStore
from gd2raft.store.interface import StoreError
usual = RaftStore.commit
async def busy(self, commit, **words):
    if any(put.key.startswith("invitations/") for put in commit.put):
        raise StoreError("too many commits are in flight")
    return await usual(self, commit, **words)
RaftStore.commit = busy
"""


def test_recovery_is_not_advised_while_the_pool_has_its_quorum(make_pool: MakePool) -> None:
    pool = make_pool(1)
    pool[0].altered(NO_COMMITS, after_imports=True)
    stderr = pool.start()[0].gd2("peer", "invite").err
    assert "in flight" in stderr and "try again" in stderr and "recover" not in stderr


def test_webhook_secrets_are_not_echoed_and_plain_http_gets_a_warning(
    make_pool: MakePool,
) -> None:
    peer = make_pool(1, "namespaces").start()[0]
    assert "hush" not in peer.gd2("webhook", "add", "http://ann:hush@localhost/").err
    for host, warned in ((peer.address, True), ("localhost", False), ("[::1]", False)):
        add = ("webhook", "add", f"http://{host}:9/", "token", "hush")
        added = peer.gd2(*add)
        assert (bool(added.code), "unencrypted" in added.err) == (warned, warned)
        assert "hush" not in added.err
        if warned:
            peer.gd2_done(*add, "accept-exposure")
