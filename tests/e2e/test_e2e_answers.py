"""The answer to a command means what glusterd's answer means."""

import contextlib
import errno
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.peer import Peer
from kit.pool import Pool

from bench.rig.waiting import until

pytestmark = pytest.mark.real


@pytest.fixture(autouse=True)
def without_volumes(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def test_an_option_applies_by_the_time_that_it_is_acknowledged(pool: Pool) -> None:
    pool.made("v", peers=[0, 1])
    bricks = pool.online("v")
    mount, path = pool.mount("v"), "/v1/volumes/v/options"
    for number in range(8):
        pool[2].must("POST", path, {"options": {"features.read-only": "on"}})
        with pytest.raises(OSError) as refused:
            (mount.path / f"refused-{number}").touch()
        assert refused.value.errno == errno.EROFS
        pool[2].must("DELETE", path, {"options": ["features.read-only"]})
        (mount.path / f"accepted-{number}").touch()

    (frozen,) = pool[1].brick_pids() & set(bricks.values())
    os.kill(frozen, signal.SIGSTOP)
    try:
        warned = pool[2].gd2_done("volume", "set", "v", "features.read-only", "on").err
    finally:
        os.kill(frozen, signal.SIGCONT)
    assert f"on {pool[1]} have not confirmed the change" in warned


def test_a_failed_start_leaves_the_volume_as_it_was(pool: Pool) -> None:
    pool.create("v", peers=[0, 1], replica=2)
    assert "type protocol/client" in pool[0].gluster("system", "getspec", "v").out
    obstacle = pool[1].brick_directory("v") / ".glusterfs/indices/xattrop"
    obstacle.touch()
    failed = pool[0].gd2("volume", "start", "v")
    assert failed.code and "gd2 volume start v force" in failed.err
    assert pool[0].volumes()["v"]["state"] == "Created"
    assert not pool[0].brick_pids()
    obstacle.unlink()
    pool[0].gd2_done("volume", "start", "v")
    assert all(brick["online"] for brick in pool.brick_status("v"))


def test_a_copy_is_added_while_self_heal_is_off_and_filled_once_it_is_on(pool: Pool) -> None:
    pool.made("v", peers=[0, 1], replica=2, options={"cluster.self-heal-daemon": "off"})
    pool.online("v")
    mount = pool.mount("v")
    (mount.path / "file").write_text("data")
    mount.detach()
    added = pool[0].gd2_done("volume", "add-brick", "v", "replica", 3, pool[2].brick("v"), "force")
    assert "new copies stay empty" in added.err
    assert any(os.getxattr(pool[2].brick_directory("v"), "trusted.afr.dirty"))
    copy = pool[2].brick_directory("v") / "file"
    assert not copy.exists()
    pool[0].gd2_done("volume", "heal", "v", "enable")

    def healed() -> bool:
        pool[0].gd2("volume", "heal", "v")
        return copy.exists() and copy.read_text() == "data"

    until(healed, "the new copy is filled")


GFAPI_CLIENT = """
import ctypes, sys
api = ctypes.CDLL("libgfapi.so.0")
api.glfs_new.restype = ctypes.c_void_p
volume = ctypes.c_void_p(api.glfs_new(b"v"))
api.glfs_set_volfile_server(volume, b"tcp", sys.argv[1].encode(), 24007)
api.glfs_set_logging(volume, b"/dev/null", 0)
api.glfs_set_statedump_path(volume, sys.argv[2].encode())
print(api.glfs_init(volume), flush=True)
sys.stdin.read()
"""


@contextlib.contextmanager
def gfapi_client(peer: Peer, dumps: Path) -> Iterator[int]:
    """Connect a libgfapi client to volume v, and yield its pid."""
    command = [sys.executable, "-c", GFAPI_CLIENT, peer.address, str(dumps)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        try:
            assert client.stdout is not None and client.stdout.readline() == b"0\n"
            yield client.pid
        finally:
            client.kill()


def test_gluster_lists_and_dumps_libgfapi_clients_and_reports_upcalls(
    pool: Pool, tmp_path: Path
) -> None:
    pool.made("v", peers=[0], options={"features.cache-invalidation": "on"})
    pool.online("v")
    with gfapi_client(pool[1], tmp_path) as pid:
        listed = pool[0].gluster("volume", "status", "v", "client-list").out
        assert re.search(r"^gfapi\S* +1$", listed, re.MULTILINE), listed
        assert pool[0].gluster("volume", "statedump", "v", "client", f"localhost:{pid}").code == 0
        until(lambda: list(tmp_path.glob(f"glusterdump.{pid}.dump.*")), "the client has dumped")
        pool[0].gd2_done("volume", "statedump", "v", "client", f"127.0.0.1:{pid}")
        absent = pool[0].gd2("volume", "statedump", "v", "client", "192.0.2.99:1")
        assert "no client of volume v is connected from 192.0.2.99" in absent.err

    pool[0].gd2_done("volume", "profile", "v", "start")
    first, second = pool.mount("v").path / "file", pool.mount("v").path / "file"
    first.write_text("old")
    second.stat()
    first.write_text("new")
    profile = pool[0].gluster("volume", "profile", "v", "info").out
    assert re.search(r" [1-9]\d* +UPCALL$", profile, re.MULTILINE) and "CI_IATT" in profile


def test_gluster_reports_a_finished_rebalance_as_reset_after_a_brick_has_changed(
    pool: Pool,
) -> None:
    pool.made("v", peers=[0, 1, 2, 0], replica=2)
    pool.online("v")

    def task() -> str:
        return pool[0].gluster("volume", "status", "v", "tasks").out

    assert pool[0].gluster("volume", "rebalance", "v", "start").code == 0
    until(lambda: "completed" in task(), "the rebalance has finished")
    old, new = pool[1].brick("v"), pool[1].brick("new")
    pool[0].gd2_done("volume", "replace-brick", "v", old, new, "commit", "force")
    assert "reset due to replace-brick" in task()
    assert "reset due to" in pool[0].gluster("volume", "rebalance", "v", "status").out
    pool[0].gd2_done("volume", "reset-brick", "v", new, "start")
    pool[0].gd2_done("volume", "reset-brick", "v", new, new, "commit", "force")
    assert "reset due to reset-brick" in task()


def test_gluster_gets_the_refusals_that_glusterd_gives(pool: Pool, tmp_path: Path) -> None:
    pool.made("v", replica=3)
    refusals = {
        ("granular-entry-heal", "on"): "Use 'gluster volume heal <VOLNAME> granular-entry-heal",
        ("server.statedump-path", tmp_path / "missing"): "missing is not a directory",
        ("diagnostics.brick-log-buf-size", "-0"): "failed",
    }
    for setting, words in refusals.items():
        assert words in pool[0].gluster("volume", "set", "v", *setting).err
    assert pool[0].gluster("volume", "set", "v", "server.statedump-path", tmp_path).code == 0
    commit = ("volume", "remove-brick", "v", "replica", 2, pool[2].brick("v"), "commit")
    assert "is not decommissioned" in pool[0].gluster(*commit).err
    pool.made("plain", peers=[0], started=False)
    assert pool[0].gluster("volume", "heal", "plain", "granular-entry-heal", "disable").code == 1


def test_options_for_the_command_line_reach_bricks_and_services(pool: Pool) -> None:
    peer = pool[0]

    def command_lines(program: str) -> list[list[str]]:
        found = peer.machine.gluster_processes().values()
        return [argv for argv in found if os.path.basename(argv[0]) == program]

    peer.configure(globalthreading=True)
    peer.restart()
    pool.whole()
    pool.made("v", replica=3, options={"config.global-threading": "on"})
    settings = ("cluster.localtime-logging", "enable", "cluster.daemon-log-level", "WARNING")
    try:
        assert "when they next start" in peer.gd2_done("volume", "set", "all", *settings).err
        wanted = {"--localtime-logging", "--log-level=WARNING", "--global-threading"}
        until(lambda: any(map(wanted.issubset, command_lines("glusterfs"))), "the new flags apply")
        peer.gd2_done("volume", "stop", "v")
        peer.gd2_done("volume", "start", "v")
        (brick,) = command_lines("glusterfsd")
        assert {"--localtime-logging", "--global-threading"} <= set(brick)
    finally:
        peer.must("DELETE", "/v1/cluster/options", {"all": True})
    warned = peer.gluster("volume", "set", "v", "config.gfproxyd", "on").out
    assert warned.startswith("volume set: success\nWarning: config.gfproxyd: stored without")
