"""Broken pools become healthy when an administrator types what `gd2 health` advises."""

import os
import re
import shlex
import signal
import struct
import uuid
from collections.abc import Callable

import pytest
from kit import stale_copies as copies
from kit.backups import back_up, findings, restore, set_option
from kit.machine import run_well, tmpfs
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import until
from gd2raft.core.findings import catalog
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.daemon.registry import registry
from gd2raft.gluster.restored_bricks import stamp_file

FOLLOWED = """
    BRICK_FULL BRICK_OFFLINE BRICK_STALE CHECK_MISSED CLIENT_KEYS_OLD DEVICE_SHORT HEAL_PENDING
    HEAL_STUCK LOG_LOST PEER_MAINTENANCE PEER_OFFLINE PLAIN_HTTP SERVICE_OFFLINE SPLIT_BRAIN
    SHARD_WRITES_UNORDERED VOLUME_DAMAGED VOLUME_DEGRADED VOLUME_KEYS_KNOWN VOLUME_OFFLINE
"""
FOLLOWED += " KEPT_COPIES_FILL_BRICK ORPHANED_SHARDS_FILL_BRICK"  # See test_e2e_kept_pools.py.
FOLLOWED += " BRICK_LINKS_BROKEN"  # See test_e2e_copied_bricks.py.
FOLLOWED += " BRICK_HANGS"  # See test_e2e_hung_brick.py.
FOLLOWED += " TIMEOUTS_UNSAFE"  # See test_e2e_timeouts.py.
FOLLOWED += " REFILL_TOO_LARGE"  # See test_e2e_room.py.
FOLLOWED += " BRICKS_OUTDATED"  # See test_e2e_old_export.py.
FOLLOWED += " BITROT_UNSIGNED"  # See test_e2e_bitrot.py.
FOLLOWED += " PROCESS_CRASHED"  # See test_e2e_crashed_processes.py.
FOLLOWED += " FILE_TIMES_AHEAD"  # See test_e2e_future_times.py.
FOLLOWED += " OLD_DEFAULTS"  # See test_e2e_safe_defaults.py.
FOLLOWED += " CLIENT_REFUSED POOL_OPEN"  # See test_e2e_clients.py.
ONLY_INSPECTS = re.compile(
    r"\b(status|info|list|show|get|schedule|diagnose)\b|^ssh (?!.*systemctl)|^gd2 cluster upgrade$"
)


@pytest.mark.fast
def test_every_code_whose_command_repairs_something_is_followed_here() -> None:
    registry()
    ours = (code for code in catalog().values() if code.command)
    repairing = {code.name for code in ours if not ONLY_INSPECTS.search(code.command)}
    assert repairing - set(FOLLOWED.split()) == set()


def entries(peer: Peer) -> dict[str, str]:
    """Return the problems that `gd2 health` prints, by the code of their cause."""
    _, *blocks = peer.gd2_done("health").out.strip().split("\n\n")
    assert not re.search(r"\b(VOLUME|PEER|BRICK|DEVICE)\b", "".join(blocks)), blocks
    return {re.split("[ :]", block)[0]: block for block in blocks if block[0].isupper()}


def only_entry(peer: Peer, cause: str, *words: str) -> str:
    """Wait until health shows one problem, which has this cause and contains these words."""

    def shown() -> str:
        found = entries(peer)
        assert list(found) == [cause], found
        assert all(word in " ".join(found[cause].split()) for word in words), found
        return found[cause]

    entry = until(shown, f"{cause} is the only problem", 90, every=1.0)
    print(entry, end="\n\n")
    return entry


def type_commands(pool: Pool, entry: str) -> None:
    """Run the commands that an entry has on lines of their own."""
    commands = re.findall(r"^ +((?:gd2|ssh) .*)", entry, re.MULTILINE)
    assert commands, entry
    for program, *arguments in map(shlex.split, commands):
        if program == "gd2":
            pool[0].gd2_done(*arguments)
        else:
            assert arguments[1:] == ["systemctl", "restart", "gd2raft"]
            (peer,) = (peer for peer in pool.peers if peer.address == arguments[0])
            peer.restart() if peer.alive else peer.start().ready()


def becomes_healthy(peer: Peer) -> None:
    def healthy() -> bool:
        assert not entries(peer)
        return peer.gd2("health", "--check").code == 0

    until(healthy, "the pool is healthy", 120, every=1.0)


def a_brick_is_stopped(pool: Pool) -> None:
    pool[1].kill_process(pool.online("v")[pool[1].brick("v")], signal.SIGTERM)
    (pool.mounts[0].path / "missed").write_text("new")
    entry = only_entry(pool[0], "BRICK_OFFLINE", "VOLUME_DEGRADED", "HEAL_PENDING")
    assert "mounted" not in entry
    status = pool[0].gd2_done("status").out
    print(status)
    assert "Health:  1 problem " in status and re.search(r"^v +degraded", status, re.MULTILINE)
    type_commands(pool, entry)
    becomes_healthy(pool[0])
    assert (pool[1].brick_directory("v") / "missed").read_text() == "new"


def self_heal_is_disabled(pool: Pool) -> None:
    pool[0].gd2_done("volume", "heal", "v", "disable")
    pool[1].kill_process(pool.online("v")[pool[1].brick("v")], signal.SIGTERM)
    (pool.mounts[0].path / "missed").write_text("newer")
    pool.mounts[0].detach()
    type_commands(pool, only_entry(pool[0], "BRICK_OFFLINE", "HEAL_PENDING"))
    type_commands(pool, only_entry(pool[0], "VOLUME_DEGRADED", "disabled"))
    becomes_healthy(pool[0])
    assert (pool[1].brick_directory("v") / "missed").read_text() == "newer"


def a_service_is_stopped(pool: Pool) -> None:
    (pid,) = pool[2].machine.gluster_processes().keys() - pool[2].brick_pids()
    pool[2].kill_process(pid, signal.SIGTERM)
    type_commands(pool, only_entry(pool[0], "SERVICE_OFFLINE"))


def a_daemon_is_down(pool: Pool) -> None:
    pool[2].kill()
    type_commands(pool, only_entry(pool[0], "PEER_OFFLINE", "VOLUME_DEGRADED"))


def a_copy_is_damaged(pool: Pool) -> None:
    copy = pool[1].brick_directory("v") / "missed"
    copy.write_text("")
    pool[0].gd2("volume", "check", "v", "--wait")
    entry = only_entry(pool[0], "VOLUME_DAMAGED")
    assert re.search(r"^v +damaged", pool[0].gd2_done("status").out, re.MULTILINE)
    type_commands(pool, entry)
    assert copy.read_text() == "newer"


def a_server_is_restored(pool: Pool) -> None:
    restored = next(peer for peer in pool.peers[1:] if peer is not pool.leader())
    root, directory = pool.mount("v").path, restored.brick_directory("v")
    state, files = back_up(restored), copies.backup_of(directory)
    before = stamp_file.latest(directory / STAMP)[1].own.number
    set_option(pool[0], "v", "user.after", "the backup")

    def has_advanced() -> bool:
        (root / "missed").write_text("after the backup")
        return stamp_file.latest(directory / STAMP)[1].own.number > before + 1

    until(has_advanced, "the generation rises", every=0.5)
    restore(restored, state)
    copies.restore(files, directory)
    restored.start().ready()
    until(lambda: {"BRICK_STALE", "LOG_LOST"} <= entries(pool[0]).keys(), "both are reported")
    type_commands(pool, entries(pool[0])["LOG_LOST"])
    type_commands(pool, only_entry(pool[0], "BRICK_STALE", "BRICK_OFFLINE", "VOLUME_DEGRADED"))
    becomes_healthy(pool[0])
    assert (directory / "missed").read_text() == "after the backup"


def notices_are_followed(pool: Pool) -> None:
    pool[0].gd2_done("cluster", "set", "rest.plain-http", "on")
    pool[0].gd2_done("peer", "maintenance", pool[1].address, "enter", "--wait")
    notices = pool[0].gd2_done("health").err
    assert "PEER_MAINTENANCE" in notices and "PLAIN_HTTP" in notices
    type_commands(pool, notices)
    assert not pool[0].gd2_done("health").err


@pytest.mark.real
@pytest.mark.timeout(600)
def test_health_leads_a_pool_of_three_out_of_each_fault(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    pool.mount("v")
    faults: tuple[Callable[[Pool], None], ...] = (
        *(a_brick_is_stopped, self_heal_is_disabled, a_service_is_stopped, a_daemon_is_down),
        *(a_copy_is_damaged, a_server_is_restored, notices_are_followed),
    )
    for fault in faults:
        fault(pool)
        becomes_healthy(pool[0])


def a_file_is_in_split_brain(pool: Pool) -> None:
    peer = pool[0]
    pool.made("v", peers=[0, 0], replica=2, options={"cluster.self-heal-daemon": "off"})
    bricks = [peer.brick_directory(name) for name in ("v", "v-1")]
    for away, text in ((None, "both "), (bricks[1], "earlier"), (bricks[0], "later")):
        if away:
            peer.kill_process(pool.online("v")[peer.brick(away.name)], signal.SIGTERM)
        mount = pool.mount("v")
        with (mount.path / "file").open("a") as file:
            file.write(text)
        mount.detach()
        if away:
            type_commands(pool, until(lambda: entries(peer).get("BRICK_OFFLINE"), "it is offline"))
    entry = only_entry(peer, "SPLIT_BRAIN", "VOLUME_DEGRADED")
    shown = peer.gd2(*entry.splitlines()[-1].split()[1:]).out
    only_entry(peer, "SPLIT_BRAIN", "VOLUME_DAMAGED")
    peer.gd2_done("volume", "heal", "v", "enable")
    choose = re.findall(r"gd2 (volume repair v /file --source)", shown)[0]
    peer.gd2_done(*choose.split(), peer.brick("v-1"), "--wait")
    assert [(brick / "file").read_text() for brick in bricks] == ["both later"] * 2


@pytest.mark.real
@pytest.mark.timeout(600)
def test_health_leads_one_server_out_of_each_fault(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    a_file_is_in_split_brain(pool)
    becomes_healthy(peer)
    with tmpfs(peer.machine, peer.bricks / "small", "size=40m"):
        peer.gd2_done("volume", "create", "small", peer.brick("small/b"), "force")
        peer.gd2_done("volume", "start", "small")
        peer.kill_process(pool.online("small")[peer.brick("small/b")], signal.SIGTERM)
        type_commands(pool, only_entry(peer, "BRICK_OFFLINE", "VOLUME_OFFLINE"))
        mount = pool.mount("small")
        (mount.path / "large").write_bytes(bytes(37 << 20))
        type_commands(pool, only_entry(peer, "BRICK_FULL", "move them away"))
        (mount.path / "large").unlink()
        becomes_healthy(peer)
        mount.detach()
        pool.remove("small")


def notice(peer: Peer, code: str) -> str:
    """Return the text of a healthy pool's notice, or "" if it is not shown."""
    blocks = re.split(r"^notice ", peer.gd2_done("health").err, flags=re.MULTILINE)
    return next((block for block in blocks if block.startswith(code)), "")


def quoted_commands(entry: str) -> list[list[str]]:
    return [shlex.split(each) for each in re.findall(r"`gd2 ([^`]*)`", entry)]


def a_check_is_incomplete(pool: Pool) -> None:
    peer = pool[0]
    peer.gd2_done("volume", "check", "v", "schedule", "quick", "monthly")
    peer.kill_process(pool.online("v")[peer.brick("v")], signal.SIGTERM)
    only_entry(peer, "BRICK_OFFLINE")
    assert peer.gd2("volume", "check", "v", "--wait").code == 1
    type_commands(pool, only_entry(peer, "BRICK_OFFLINE", "CHECK_MISSED"))
    pool.online("v")
    type_commands(pool, only_entry(peer, "CHECK_MISSED"))
    peer.gd2_done("volume", "check", "v", "schedule", "off")


def a_heal_is_stuck(pool: Pool) -> None:
    """Leave one brick with a marked file that has no name on any brick."""
    mount = pool.mount("v")
    (mount.path / "gone").write_text("text")
    mount.detach()
    kept, other = (pool[0].brick_directory(name) for name in ("v", "v-1"))
    gfid = str(uuid.UUID(bytes=os.getxattr(kept / "gone", "trusted.gfid")))
    handle = f".glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}"
    for path in (kept / "gone", other / "gone", other / handle):
        path.unlink()
    os.setxattr(kept / handle, "trusted.afr.v-client-1", struct.pack(">III", 1, 0, 0))
    (kept / ".glusterfs/indices/xattrop" / gfid).touch()
    pool[0].gd2_done(*quoted_commands(only_entry(pool[0], "HEAL_STUCK"))[0])


def a_device_has_shrunk(pool: Pool) -> None:
    peer = pool[0]
    with tmpfs(peer.machine, peer.directory / "device", "size=3g") as directory:
        peer.gd2_done("device", "add", peer.address, directory, "provisioner", "loop")
        run_well(peer.machine, ["mount", "-o", "remount,size=2g", directory])
        type_commands(pool, only_entry(peer, "DEVICE_SHORT"))
        becomes_healthy(peer)
        peer.gd2_done("device", "remove", f"{peer.address}:{directory}")


def old_keys_are_still_valid(pool: Pool) -> None:
    peer = pool[0]
    peer.gd2_done("client", "certificate", "app1", "folder", peer.directory / "old")
    set_option(peer, "v", "auth.allow", "10.77.9.9")
    needs_password = pool.mount("v")
    peer.gd2_done("cluster", "rekey")
    (rekey,) = quoted_commands(until(lambda: notice(peer, "VOLUME_KEYS_KNOWN"), "it is shown"))
    assert peer.address in peer.gd2(*rekey).err, "the refusal names the mount"
    needs_password.detach()
    until(lambda: peer.gd2(*rekey).code == 0, "the password is rotated", every=1.0)
    assert not notice(peer, "VOLUME_KEYS_KNOWN")

    type_commands(pool, notice(peer, "CLIENT_KEYS_OLD"))
    *_, certificate, commit = quoted_commands(notice(peer, "CLIENT_KEYS_OLD"))
    peer.gd2_done(*certificate[:-1], "app1", "folder", peer.directory / "new")
    peer.gd2_done(*commit)
    assert not notice(peer, "CLIENT_KEYS_OLD")


@pytest.mark.real
@pytest.mark.long
@pytest.mark.timeout(600)
def test_health_leads_out_of_the_rarer_faults(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces")
    pool[0].altered("from gd2raft.devices import manager; manager.LOOK_S = 1.0", after_imports=True)
    pool.start().made("v", peers=[0, 0], replica=2)
    faults = a_check_is_incomplete, a_heal_is_stuck, a_device_has_shrunk, old_keys_are_still_valid
    for fault in faults:
        fault(pool)
        becomes_healthy(pool[0])


@pytest.mark.real
def test_the_advice_orders_the_writes_of_a_sharded_volume(make_pool: MakePool) -> None:
    pool, code = make_pool(1).start().form(), "SHARD_WRITES_UNORDERED"
    pool.made("v", options={"features.shard": "on"})
    assert code not in findings(pool[0])
    pool[0].gd2_done("volume", "reset", "v", "performance.strict-write-ordering")
    pool[0].gd2_done(*findings(pool[0])[code]["command"].split()[1:])
    assert code not in findings(pool[0])
