"""A brick that is restored from a backup neither serves clients nor heals the other copies."""

import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import back_up, findings, power_off, restore
from kit.peer import Peer
from kit.pool import MakePool, Pool
from searches import long_only

from bench.rig.waiting import until
from gd2raft.core.volumes.brick_layout import SET_ASIDE_DIRECTORY, STAMP
from gd2raft.gluster.restored_bricks import stamp_file

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def generation(peer: Peer, volume: str = "v") -> int:
    stamp = stamp_file.latest(peer.brick_directory(volume) / STAMP)[1]
    return stamp.own.number if stamp else 0


def change_until_noted(root: Path, peer: Peer) -> None:
    """Change the files, and wait until the peer has reported a later generation of its brick."""
    before = generation(peer)
    copies.change(root)
    until(lambda: os.utime(root) or generation(peer) > before + 1, "the generation rises")


def is_online(peer: Peer, volume: str = "v") -> bool:
    path = str(peer.brick_directory(volume))
    return any(
        b["online"] for b in peer.get(f"/v1/volumes/{volume}/bricks") if b["info"]["path"] == path
    )


def stale_finding(peer: Peer) -> dict[str, str]:
    return until(lambda: findings(peer).get("BRICK_STALE"), "health reports the stale brick")


def refill(pool: Pool, asked: Peer, stale: Peer) -> None:
    directory = stale.brick_directory("v")
    asked.gd2_done("volume", "reset-brick", "v", stale.brick("v"), "refill")
    until((directory / "dir/changed").exists, "self-heal fills the brick")
    until(lambda: copies.is_healed(pool, "v"), "self-heal has finished", every=1.0)


def wait_until_healthy(peer: Peer) -> None:
    codes = {"BRICK_STALE", "BRICK_OFFLINE", "VOLUME_DEGRADED"}
    until(lambda: not codes & findings(peer).keys(), "the volume is healthy")


def back_up_with_marks(pool: Pool, root: Path) -> tuple[Path, Path]:
    """Back up the first peer while its brick is the heal source for the second one."""
    first, second = pool[0], pool[1]
    stamp = first.brick_directory("v") / STAMP
    until(
        lambda: any(seen.port for seen in stamp_file.latest(stamp)[1].seen.values()),
        "the first brick has heard from the second one",
    )
    first.gd2_done("-y", "peer", "maintenance", second.address, "enter", "force")
    (root / "dir/changed").write_text(copies.OLD["dir/changed"])
    backup = back_up(first), copies.backup_of(first.brick_directory("v"))
    first.gd2_done("-y", "peer", "maintenance", second.address, "exit", "--wait")
    change_until_noted(root, first)
    for mount in pool.mounts:
        mount.detach()
    return backup


@pytest.mark.parametrize(
    "layout",
    [{"replica": 2}, pytest.param({"replica": 3, "arbiter": 1}, marks=long_only)],
    ids=["replica-2", "arbiter"],
)
def test_a_restored_server_does_not_heal_its_partner(make_pool: MakePool, layout) -> None:
    pool = make_pool(layout["replica"]).start().form()
    restored, good = pool[0], pool[1]
    brick, directory = restored.brick("v"), restored.brick_directory("v")
    state, files = back_up_with_marks(pool, copies.filled(pool, "v", **layout))

    restore(restored, state)
    copies.restore(files, directory)
    restored.start().ready()

    found = stale_finding(good)
    assert f"brick {brick} holds a stale copy" in found["what"]
    assert found["do"].endswith(f"gd2 volume reset-brick v {brick} refill")
    good.gd2_done("volume", "start", "v", "force")
    assert not is_online(restored)
    assert copies.files(pool.mount("v", pool.peers.index(good)).path) == copies.NEW

    ran = good.gd2("peer", "ok-to-stop", good.address, "--json")
    (obstacle,) = (o for o in json.loads(ran.out)["obstacles"] if o["volume"] == "v")
    assert ran.code == 1 and "stale copy" in obstacle["what"] and not obstacle["waiting-helps"]
    ran = good.gd2("volume", "heal", "v", "--wait")
    assert ran.code != 0 and f"reset-brick v {brick} refill" in ran.err
    others = [peer.brick("v") for peer in pool.peers[1:]]
    for command in (
        ("remove-brick", "v", "replica", "1", *others, "force"),
        ("replace-brick", "v", others[0], good.brick("elsewhere"), "commit", "force"),
        ("reset-brick", "v", others[0], "start"),
        ("reset-brick", "v", others[0], "refill"),
    ):
        ran = good.gd2("-y", "volume", *command)
        assert ran.code != 0 and "stale copy" in ran.err, (command, ran)

    good.gd2_done("-y", "volume", "reset-brick", "v", brick, "start")
    ran = good.gd2("-y", "volume", "reset-brick", "v", brick, brick, "commit", "force")
    assert ran.code != 0 and f"reset-brick v {brick} refill" in ran.err

    refill(pool, good, restored)
    wait_until_healthy(good)
    assert copies.files(directory) == copies.files(good.brick_directory("v")) == copies.NEW
    (kept,) = (directory / SET_ASIDE_DIRECTORY).iterdir()
    assert copies.files(kept) == copies.OLD


def test_a_server_that_was_restored_while_alone_stops_before_its_partner_starts(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2).start().form()
    restored, good = pool[0], pool[1]
    state, files = back_up_with_marks(pool, copies.filled(pool, "v", replica=2))
    power_off(good)
    restore(restored, state)
    copies.restore(files, restored.brick_directory("v"))
    restored.start().ready()
    until(lambda: is_online(restored), "a server that is alone starts its brick")

    good.start().ready()
    stale_finding(good)
    until(lambda: is_online(good), "the current brick starts")
    assert not is_online(restored)
    assert copies.files(pool.mount("v", pool.peers.index(good)).path) == copies.NEW


def test_a_restored_brick_waits_for_a_partner_that_runs_without_its_daemon(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2).start().form()
    restored, good = pool[0], pool[1]
    state, files = back_up_with_marks(pool, copies.filled(pool, "v", replica=2))
    good.kill()
    restore(restored, state)
    copies.restore(files, restored.brick_directory("v"))
    restored.start().ready()
    until(
        lambda: "without its daemon" in findings(restored).get("BRICK_OFFLINE", {}).get("what", ""),
        "the restored brick waits",
    )

    good.start().ready()
    stale_finding(good)
    assert copies.files(good.brick_directory("v")) == copies.NEW


def test_the_administrator_chooses_if_no_current_copy_is_online(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    restored, newer = pool[0], pool[1]
    brick, directory = restored.brick("v"), restored.brick_directory("v")
    root = copies.filled(pool, "v", replica=2)
    files = copies.backup_of(directory)
    change_until_noted(root, restored)
    pool.mounts[0].detach()
    power_off(restored, newer)
    copies.restore(files, directory)
    restored.start().ready()

    until(lambda: "you must choose" in stale_finding(restored)["do"], "health offers the choice")
    assert not is_online(restored)
    restored.gd2_done("-y", "volume", "reset-brick", "v", brick, "trust")
    assert is_online(restored)

    newer.start().ready()
    until(lambda: "refill" in findings(restored).get("BRICK_OFFLINE", {}).get("do", ""), "advice")
    assert copies.files(pool.mount("v").path) == copies.OLD
    assert copies.files(newer.brick_directory("v")) == copies.NEW
    other = newer.brick("v")
    assert restored.gd2("-y", "volume", "reset-brick", "v", other, other, "commit", "force").code
    refill(pool, restored, newer)
    wait_until_healthy(restored)
    assert copies.files(newer.brick_directory("v")) == copies.OLD


@pytest.mark.parametrize(
    "layout",
    [{"disperse": 3}, pytest.param({"replica": 3}, marks=long_only)],
    ids=["disperse", "replica-3"],
)
def test_a_power_cut_needs_no_help_and_a_restored_or_emptied_disk_is_refilled(
    make_pool: MakePool, layout
) -> None:
    pool = make_pool(3).start().form()
    good, peer = pool[0], pool[1]
    directory = peer.brick_directory("v")
    root = copies.filled(pool, "v", **layout)
    files = copies.backup_of(directory)
    change_until_noted(root, peer)
    pool.mounts[0].detach()
    power_off(*pool.peers)
    pool.start().online("v")
    wait_until_healthy(good)

    good.gd2_done("-y", "volume", "stop", "v")
    copies.restore(files, directory)
    good.gd2_done("volume", "start", "v")
    assert peer.brick("v") in stale_finding(good)["what"] and not is_online(peer)
    refill(pool, good, peer)
    wait_until_healthy(good)

    (pid,) = (
        b["pid"] for b in peer.get("/v1/volumes/v/bricks") if b["info"]["path"] == str(directory)
    )
    os.kill(pid, signal.SIGTERM)
    until(lambda: not is_online(peer), "the brick has stopped")
    subprocess.run(["find", directory, "-mindepth", "1", "-delete"], check=True)
    (directory / ".glusterfs/indices").mkdir(parents=True)
    good.gd2("volume", "start", "v", "force")
    until((directory / "dir/changed").exists, "the empty brick is refilled without a command")
    until(lambda: copies.is_healed(pool, "v"), "self-heal has finished", every=1.0)
    wait_until_healthy(good)
    power_off(pool[2])
    assert copies.files(pool.mount("v", pool.peers.index(good)).path) == copies.NEW


@long_only
def test_the_restored_bricks_of_a_disperse_set_are_trusted_together(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    newer = pool[2]
    copies.filled(pool, "v", disperse=3)
    pool[0].gd2_done("-y", "volume", "stop", "v")
    backups = {peer: copies.backup_of(peer.brick_directory("v")) for peer in pool.peers[:2]}
    pool[0].gd2_done("volume", "start", "v")
    pool.mounts[0].detach()
    change_until_noted(pool.mount("v").path, pool[0])
    pool.mounts[1].detach()
    pool[0].gd2_done("-y", "volume", "stop", "v")
    for peer, backup in backups.items():
        copies.restore(backup, peer.brick_directory("v"))
    pool[0].gd2_done("volume", "start", "v")
    until(
        lambda: sum(f["code"] == "BRICK_STALE" for f in newer.get("/v1/health")["findings"]) == 2,
        "both restored bricks are reported",
    )

    newer.gd2_done("-y", "volume", "reset-brick", "v", pool[0].brick("v"), "trust")
    assert not is_online(newer)
    assert copies.files(pool.mount("v").path) == copies.OLD
    refill(pool, pool[0], newer)
    wait_until_healthy(newer)
    power_off(pool[1])
    assert copies.files(pool.mount("v").path) == copies.OLD


def test_a_restored_brick_without_another_copy_runs_and_is_reported(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    other, restored = pool[0], pool[1]
    root = copies.filled(pool, "v")
    state, files = back_up(restored), copies.backup_of(restored.brick_directory("v"))
    change_until_noted(root, restored)
    restore(restored, state)
    shutil.rmtree(restored.brick_directory("v"))
    files.rename(restored.brick_directory("v"))
    restored.start().ready()

    assert "no other brick has the writes" in stale_finding(other)["what"]
    pool.online("v")
    other.gd2_done("-y", "volume", "reset-brick", "v", restored.brick("v"), "trust")
    wait_until_healthy(other)
    power_off(restored)
    restored.start().ready()
    pool.online("v")
    wait_until_healthy(other)
