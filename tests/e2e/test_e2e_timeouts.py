"""What the group `fast-failover` says and does, and the warnings about unsafe timeouts."""

import os

import pytest
from kit.backups import findings
from kit.pool import MakePool, Pool

from gd2raft.core.options.tcp_timeouts import OPTIONS

pytestmark = pytest.mark.real
UNSAFE = "TIMEOUTS_UNSAFE"


def timers(pool: Pool, volume: str) -> dict[str, str]:
    options = pool[0].volumes()[volume]["options"]
    return {name: options[name] for name in OPTIONS if name in options}


def test_the_group_states_its_price_and_survives_group_virt(pool: Pool) -> None:
    pool.made("v", replica=3, started=False)
    assert timers(pool, "v") == {}
    assert "loses its locks" in pool[0].gd2_done("volume", "set", "v", "group", "fast-failover").err
    assert "locks" not in pool[0].gd2_done("volume", "set", "v", "group", "virt").err
    expanded = "features.shard on server.tcp-user-timeout 20 server.keepalive-time 10"
    assert pool[0].gluster("volume", "set", "v", *expanded.split()).code == 0
    assert timers(pool, "v") == OPTIONS
    assert "split-brain" in pool[0].gd2_done("volume", "set", "v", "quorum-type", "none").err
    pool[0].gd2_done("volume", "reset", "v")
    assert timers(pool, "v") == {}


def test_a_volume_that_loses_its_quorum_is_reported_and_the_advice_leaves_open_files_alone(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start().form()
    peer = pool[0]
    bricks = [peer.brick(f"v{n}") for n in range(3)]
    peer.gd2_done("volume", "create", "v", "replica", "3", *bricks, "force")
    peer.gd2_done("volume", "start", "v")
    assert "mount them again" in peer.gd2_done("volume", "set", "v", "group", "fast-failover").err
    assert UNSAFE not in findings(peer)
    remove = ("volume", "remove-brick", "v", "replica", "2", bricks[2], "force")
    assert "no client quorum" in peer.gd2_done("--dry-run", *remove).out
    assert "no client quorum" in peer.gd2_done(*remove).err
    pids, mount = pool.online("v"), pool.mount("v")
    graphs = os.listdir(mount.path / ".meta/graphs")
    with open(mount.path / "file", "wb", buffering=0) as file:
        file.write(b"before ")
        done = peer.gd2_done(*findings(peer)[UNSAFE]["command"].split()[1:])
        assert "until you mount them again" in done.err
        file.write(b"after")
        os.fsync(file.fileno())
    assert UNSAFE not in findings(peer) and timers(pool, "v") == {}
    assert (pool.mount("v").path / "file").read_bytes() == b"before after"
    assert (pool.online("v"), os.listdir(mount.path / ".meta/graphs")) == (pids, graphs)


def test_a_client_continues_without_a_dead_server_before_any_ping_times_out(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    pool.made("v", replica=3, options={"network.ping-timeout": "1000"})
    pool[0].gd2_done("volume", "set", "v", "group", "fast-failover")
    mount = pool.mount("v")
    (mount.path / "file").write_text("before")
    pool[2].machine.unplug()
    write = f"echo after > {mount.target}/file && sync {mount.target}/file"
    assert pool[0].machine.run(["sh", "-c", write]).returncode == 0
    assert (pool[1].brick_directory("v") / "file").read_text() == "after\n"
