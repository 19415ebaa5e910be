"""A check that gives up its locks leaves no client waiting."""

from __future__ import annotations

import os
import subprocess
from types import SimpleNamespace
from typing import Any

import pytest
from kit.pool import MakePool
from kit.waiting import until

from gd2raft.brick.tree import gfid_of
from gd2raft.features.check.scan.worker import Session
from gd2raft.sunrpc.brick_access import Lock, Login

pytestmark = pytest.mark.real


def test_a_deletion_that_waits_for_a_lock_ends_when_the_check_disconnects(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", disperse=3)
    (file := pool.mount("v").path / "file").touch()
    locked, other = (pool[at].brick_directory("v") for at in (0, 1))
    port = pool.brick_status("v")[0]["port"]
    login = Login(
        host=pool[0].address,
        port=port,
        brick=str(locked),
        username="",
        password="",
        op_version=100000,
        marker="v-marker",
        subvolume="v-disperse-0",
        dispersed=True,
    )
    setup: Any = SimpleNamespace(login=login)
    session = Session(setup)
    session.acquire(Lock("any domain", gfid_of(os.fsencode(locked / "file"))))
    deleting = subprocess.Popen(["rm", file])
    until(lambda: not (other / "file").exists(), "the deletion has reached the bricks")
    session.refresh(gfid_of(os.fsencode(locked)))
    assert (locked / "file").exists()

    session.drop()
    until(lambda: deleting.poll() == 0, "the deletion has ended", 20)
