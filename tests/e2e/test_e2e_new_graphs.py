"""A change gives mounts a new graph while a daemon is down, as it is for a moment in an upgrade."""

from __future__ import annotations

import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.pool import NO_SPINNING, MakePool
from kit.traffic import Writer, writing
from kit.waiting import pause, until

pytestmark = pytest.mark.real

NEW_GRAPH = ("volume", "set", "v", "performance.io-cache", "on")


def test_a_volume_without_copies_gets_it_when_the_daemon_is_back_and_no_write_fails(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    short = "from gd2raft.daemon import new_graphs; new_graphs.WAIT_S = 0.5"
    pool[2].altered(short, after_imports=True)
    pool.start().form().made("v", peers=[0, 1])
    pool.online("v")
    mount = pool.mount("v")
    with writing(mount.path, every_s=0.05) as writer, ThreadPoolExecutor() as threads:
        writer.more()
        pool[1].kill(signal.SIGTERM)
        asked = threads.submit(pool[0].gd2_done, *NEW_GRAPH)
        pause(2.0)
        pool[1].start()
        assert not asked.result().err
        until(lambda: "v-io-cache" in mount.xlators(), "the client has the new graph")
        writer.more()
    writer.check()

    pool.whole()
    pool[1].kill()
    assert not pool[2].gd2_done("volume", "set", "v", "performance.cache-size", "8MB").err
    warned = pool[2].gd2_done("volume", "reset", "v", "io-cache").err
    assert f"can't reach the bricks of {pool[1]} until the daemon there is back" in warned


def test_a_copy_that_missed_writes_for_it_is_healed_when_its_daemon_is_back(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3, options=NO_SPINNING)
    pool.online("v")
    mount = pool.mount("v")
    writer = Writer(mount.path)
    writer.write("before")
    pause(3.0)  # self-heal's first rounds
    pool[1].kill(signal.SIGTERM)
    assert not pool[0].gd2_done(*NEW_GRAPH).err
    until(lambda: "v-io-cache" in mount.xlators(), "the client has the new graph")
    writer.write("folder/meanwhile")
    assert "connected = 0" in (mount.path / ".meta/graphs/active/v-client-1/private").read_text()
    mount.detach()  # a client heals too
    pool[1].start()
    until(lambda: writer.is_on(pool[1].brick_folder("v")), "the copy is healed")
