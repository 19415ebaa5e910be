"""A real brick whose process is stopped."""

from __future__ import annotations

import os
import signal

import pytest
from kit.pool import MakePool
from kit.waiting import until

from gd2raft.observe.brick_pulse import FILE, OPTION

pytestmark = pytest.mark.real


def test_a_hung_brick_is_unhealthy_until_it_resumes(make_pool: MakePool) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered("import gd2raft.observe.disk_watch as d; d.POLL_S = 1.0", after_imports=True)
    pool.start()
    pool.made("v", peers=[0], options={OPTION: "1"})
    pid = pool.online("v")[peer.brick("v")]
    until((peer.brick_directory("v") / FILE).exists, "its first health check")

    def reported() -> list[str]:
        found = peer.get("/v1/health")["findings"]
        return [f["what"] for f in found if f["severity"] != "info"]

    os.kill(pid, signal.SIGSTOP)
    try:
        assert until(reported, "health reports the brick") == [
            f"volume v: brick {peer.brick('v')} hangs"
        ]
    finally:
        os.kill(pid, signal.SIGCONT)
    until(lambda: not reported(), "the brick resumes")
    names = [event["name"] for event in peer.get("/v1/events")]
    assert names[-2:] == ["BRICK_HANGS", "BRICK_WORKS"]
