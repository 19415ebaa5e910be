"""A client does not read old data from a replica that has just returned."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

READS_THE_SECOND = {"cluster.choose-local": "off", "cluster.read-subvolume-index": "1"}


def write_and_reread(file: int) -> None:
    """Write more often than a client records what a brick has missed, and read in between."""
    os.pwrite(file, data := os.urandom(4096), 0)
    os.fsync(file)
    next_write = time.monotonic() + 0.6
    while time.monotonic() < next_write:
        time.sleep(0.02)
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(file, 8, 0) == data[:8]


def write_until_reconnected(file: int, state: Path) -> None:
    """`until` would retry after a failed assertion."""
    deadline = time.monotonic() + 60
    while "connected = 1" not in state.read_text():
        assert time.monotonic() < deadline, "the mount has not reconnected"
        write_and_reread(file)
    write_and_reread(file)


def accusations(file: Path) -> list[str]:
    return [n for n in os.listxattr(file) if "-client-" in n and any(os.getxattr(file, n))]


@pytest.mark.parametrize(
    ("shape", "healing"),
    [({"replica": 2}, "off"), ({"replica": 3, "arbiter": 1}, "off"), ({"replica": 3}, "on")],
)
def test_a_file_that_is_written_throughout_an_outage_is_not_read_from_the_returning_brick(
    make_pool: MakePool, shape: dict[str, Any], healing: str
) -> None:
    pool = make_pool(shape["replica"]).start().form()
    options = {"cluster.self-heal-daemon": healing, **READS_THE_SECOND}
    pool.made("v", options=options, **shape)
    pid, mount = pool.online("v")[pool[1].brick("v")], pool.mount("v")
    state = mount.path / ".meta/graphs/active/v-client-1/private"
    with (mount.path / "image").open("w+b", buffering=0) as file:
        file.write(bytes(200_000))
        os.fsync(file)
        pool[1].kill_process(pid)
        until(lambda: "connected = 0" in state.read_text(), "the mount has lost the brick")
        write_until_reconnected(file.fileno(), state)
    pool[0].gd2_done("volume", "heal", "v", "enable")
    pool[0].gd2_done("volume", "heal", "v", "--wait")
    first, second = (peer.brick_directory("v") / "image" for peer in pool.peers[:2])
    assert first.read_bytes() == second.read_bytes()


def test_a_brick_is_not_read_either_if_it_returns_after_a_failure_of_the_network(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    options = {"cluster.self-heal-daemon": "off", **READS_THE_SECOND}
    pool.made("v", replica=3, options=options)
    pool[0].gd2_done("volume", "set", "v", "group", "fast-failover")
    pool.online("v")
    mount = pool.mount("v")
    state = mount.path / ".meta/graphs/active/v-client-1/private"
    (mount.path / "image").write_bytes(bytes(200_000))
    with (mount.path / "image").open("r+b", buffering=0) as file:
        pool[1].machine.unplug()
        until(lambda: "connected = 0" in state.read_text(), "the mount has lost the brick")
        (mount.path / "other").touch()  # It returns once the mount has stopped using the brick.
        with ThreadPoolExecutor(1) as threads:
            threads.submit(pool[1].machine.plug)  # A pause of a second would hide the fault.
            write_until_reconnected(file.fileno(), state)


def test_bricks_that_outlive_their_daemons_are_not_accused_of_missing_writes(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2).start().form()
    pool.made("v", replica=2, options={"cluster.self-heal-daemon": "off"})
    pool.online("v")
    with (pool.mount("v").path / "image").open("w+b", buffering=0) as file:
        for peer in pool.peers:
            peer.restart()
        pool.online("v")
        with ThreadPoolExecutor(1) as threads:
            write_and_reread(file.fileno())
            mounting = threads.submit(pool.mount, "v")  # It asks both daemons for the ports.
            while not mounting.done():
                write_and_reread(file.fileno())
    assert mounting.result()
    assert not any(accusations(peer.brick_directory("v") / "image") for peer in pool.peers)
