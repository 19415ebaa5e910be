"""Which volumes get short TCP timeouts, and what those do when a server dies."""

from __future__ import annotations

import os

import pytest
from kit.backups import findings
from kit.pool import MakePool, Pool

from gd2raft.core.volumes.tcp_timeouts import OPTIONS

pytestmark = pytest.mark.real
NOTICE = "FAILOVER_SLOW"


def timers(pool: Pool, volume: str) -> dict[str, str]:
    options = pool[0].volumes()[volume]["options"]
    return {name: options[name] for name in OPTIONS if name in options}


def create_with_gluster(pool: Pool, name: str) -> None:
    bricks = [pool[0].brick(f"{name}{n}") for n in range(3)]
    assert pool[0].gluster("volume", "create", name, "replica", 3, *bricks, "force").code == 0


def test_group_virt_and_reset_keep_the_short_timeouts_unless_they_are_named(pool: Pool) -> None:
    pool.made("ours", replica=3, started=False)
    pool.made("plain", started=False)
    create_with_gluster(pool, "stock")
    assert [timers(pool, name) for name in ("ours", "plain", "stock")] == [OPTIONS, {}, {}]
    for name in ("ours", "stock"):
        pool[0].gd2_done("volume", "set", name, "group", "virt")
    virt = pool[0].volumes()["stock"]["options"]
    assert virt["server.tcp-user-timeout"] == "20"
    assert pool[0].volumes()["ours"]["options"] == virt | OPTIONS
    expanded = [w for pair in virt.items() if pair[0].startswith(("server.", "feat")) for w in pair]
    assert pool[0].gluster("volume", "set", "ours", *expanded).code == 0
    assert timers(pool, "ours") == OPTIONS
    for name in ("ours", "stock"):
        pool[0].gd2_done("volume", "reset", name)
    assert [timers(pool, name) for name in ("ours", "stock")] == [OPTIONS, {}]
    pool[0].gd2_done("volume", "set", "ours", "server.tcp-user-timeout", "20")
    assert timers(pool, "ours") == OPTIONS | {"server.tcp-user-timeout": "20"}
    pool[0].gd2_done("volume", "reset", "ours", "client.keepalive-time")
    assert "client.keepalive-time" not in timers(pool, "ours")


@pytest.mark.parametrize("multiplex", ["off", "on"])
def test_the_advised_command_leaves_open_files_and_bricks_alone(
    make_pool: MakePool, multiplex: str
) -> None:
    pool = make_pool(1).start().form()
    pool[0].gd2_done("cluster", "set", "cluster.brick-multiplex", multiplex)
    create_with_gluster(pool, "v")
    pool[0].gd2_done("volume", "start", "v")
    pids, mount = pool.online("v"), pool.mount("v")
    graphs = os.listdir(mount.path / ".meta/graphs")
    with open(mount.path / "file", "wb", buffering=0) as file:
        file.write(b"before ")
        done = pool[0].gd2_done(*findings(pool[0])[NOTICE]["command"].split()[1:])
        assert "until you mount them again" in done.err
        file.write(b"after")
        os.fsync(file.fileno())
    assert NOTICE not in findings(pool[0])
    assert ("server.tcp-user-timeout" in timers(pool, "v")) == (multiplex == "off")
    assert (pool.mount("v").path / "file").read_bytes() == b"before after"
    assert (pool.online("v"), os.listdir(mount.path / ".meta/graphs")) == (pids, graphs)


def test_a_client_continues_without_a_dead_server_before_any_ping_times_out(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    pool.made("v", replica=3, options={"network.ping-timeout": "1000"})
    mount = pool.mount("v")
    (mount.path / "file").write_text("before")
    pool[2].machine.unplug()
    write = f"echo after > {mount.target}/file && sync {mount.target}/file"
    assert pool[0].machine.run(["sh", "-c", write]).returncode == 0
    assert (pool[1].brick_directory("v") / "file").read_text() == "after\n"
