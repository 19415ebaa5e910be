"""All voters are paused together, as when a hypervisor takes a snapshot of their machines."""

import signal

import pytest
from kit.pool import MakePool

from bench.rig.waiting import pause
from gd2raft.core.pool.liveness import LEASE_S

pytestmark = pytest.mark.real


def test_a_stall_that_outlasts_the_leases_takes_no_peer_offline(make_pool: MakePool) -> None:
    pool = make_pool(4).start().form()
    before = pool[0].get("/v1/cluster/status")
    voters = [p for p in pool.peers if p.get("/v1/cluster/status")["peer-id"] in before["voters"]]
    assert len(voters) == 3
    try:
        for voter in voters:
            voter.process.send_signal(signal.SIGSTOP)
        pause(LEASE_S + 3)
    finally:
        for voter in voters:
            voter.process.send_signal(signal.SIGCONT)
    pause(LEASE_S)  # A peer that has not returned by then is reported.
    assert pool[0].get("/v1/cluster/status")["term"] == before["term"]
    assert "PEER_DISCONNECT" not in pool[0].gd2("events").out
