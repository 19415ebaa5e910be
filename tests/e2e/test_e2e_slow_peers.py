"""With `timeoutmultiplier`, a pool waits for a daemon that gets no processor time."""

import os
import signal
import threading
import time

import pytest
from kit.peer import Peer
from kit.pool import MakePool

from gd2raft.rpc.limits import RpcLimits

pytestmark = pytest.mark.real

STALL_S = RpcLimits().dead_after_s + 1
"""Longer than the default lease and keepalive."""


def disturbances(peer: Peer) -> tuple[int, list[dict]]:
    losses = [event for event in peer.get("/v1/events") if event["name"] == "PEER_DISCONNECT"]
    return peer.status["term"], losses


def test_stalls_fail_no_command_and_peers_with_different_values_elect_a_leader(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    for peer, multiplier in zip(pool.peers, (10, 8, 1), strict=True):
        peer.configure(timeoutmultiplier=multiplier)
    leader, *others = pool.start().form().peers
    before = disturbances(leader)

    os.kill(others[0].pid, signal.SIGSTOP)
    resume = threading.Timer(STALL_S, os.kill, (others[0].pid, signal.SIGCONT))
    resume.start()
    try:
        bricks = [peer.brick("v") for peer in pool.peers]
        leader.gd2_done("volume", "create", "v", "replica", 3, *bricks, "force")
    finally:
        resume.join()
    os.kill(leader.pid, signal.SIGSTOP)
    time.sleep(2.5)  # Only the last peer's election timeout expires.
    os.kill(leader.pid, signal.SIGCONT)
    leader.gd2_done("volume", "set", "v", "user.note", "kept")
    assert disturbances(leader) == before

    leader.kill()
    assert "kept" in str(pool.leader(others).get("/v1/volumes/v", consistency="linearizable"))
