"""A check's locks keep clients out, and no client stays waiting once it gives them up."""

import os
import subprocess
from types import SimpleNamespace
from typing import Any

import pytest
from kit.pool import MakePool, Pool

from bench.rig.waiting import pause, until
from gd2raft.brick.tree import gfid_of
from gd2raft.features.check.bricks import _locks
from gd2raft.features.check.scan.worker import Session
from gd2raft.sunrpc.brick_access import Lock, Login

pytestmark = pytest.mark.real


def session_on_first_brick(pool: Pool, kind: str) -> Session:
    username, password = pool[0].credentials("v")
    login = Login(
        host=pool[0].address,
        port=pool.brick_status("v")[0]["port"],
        brick=str(pool[0].brick_directory("v")),
        username=username,
        password=password,
        op_version=100000,
        marker="v-marker",
        subvolume=f"v-{kind}-0",
        dispersed=kind == "disperse",
    )
    setup: Any = SimpleNamespace(login=login)
    return Session(setup)


def test_a_chmod_waits_for_the_locks_of_a_repair(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    pool.made("v", replica=2)
    (file := pool.mount("v").path / "file").touch(0o644)
    copy, session = pool[0].brick_directory("v") / "file", session_on_first_brick(pool, "replicate")
    shape = SimpleNamespace(kind="replicate")
    bricks: Any = SimpleNamespace(has_locks=True, xlator="v-replicate-0", shape=shape)
    look: Any = SimpleNamespace(parent="", entry=SimpleNamespace(gfid=gfid_of(os.fsencode(copy))))
    *others, last = _locks(bricks, "/file", {0: look})
    for lock in others:
        session.acquire(lock)
    file.chmod(0o640)  # The lock on the data alone does not stop it.
    session.acquire(last)
    changing = subprocess.Popen(["chmod", "600", file])
    pause(1.5)
    assert changing.poll() is None and copy.stat().st_mode & 0o777 == 0o640
    session.drop()
    until(lambda: changing.poll() == 0, "the chmod has ended", 20)


def test_a_deletion_that_waits_for_a_lock_ends_when_the_check_disconnects(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", disperse=3)
    (file := pool.mount("v").path / "file").touch()
    locked, other = (pool[at].brick_directory("v") for at in (0, 1))
    session = session_on_first_brick(pool, "disperse")
    session.acquire(Lock("any domain", gfid_of(os.fsencode(locked / "file"))))
    deleting = subprocess.Popen(["rm", file])
    until(lambda: not (other / "file").exists(), "the deletion has reached the bricks")
    session.refresh(gfid_of(os.fsencode(locked)))
    assert (locked / "file").exists()

    session.drop()
    until(lambda: deleting.poll() == 0, "the deletion has ended", 20)
