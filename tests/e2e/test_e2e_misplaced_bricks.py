"""A directory is known by its stamp: it does not start as another brick, and can be adopted."""

import shlex
import subprocess
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import findings, power_off
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.advice.cells import PASSED, Cell, judge
from bench.advice.faults import NONE
from bench.rig.mounts import connected_bricks
from bench.rig.waiting import until
from gd2raft.core.restored_bricks.generations import Stamp
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.restored_bricks import stamp_file

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

NO_RETRY_BY_ITSELF = """
from gd2raft.process.backoff import Backoff
failed = Backoff.failed
Backoff.failed = lambda self, now, ran_s: failed(self, now + 3600, ran_s)
"""


def stamp_of(directory: Path) -> Stamp:
    return until(lambda: stamp_file.latest(directory / STAMP)[1], f"{directory} has a stamp")


def swap(one: Path, other: Path) -> None:
    between = one.rename(f"{one}.between")
    other.rename(one)
    between.rename(other)


def misplaced(peer: Peer) -> list[dict[str, str]]:
    found = peer.get("/v1/health")["findings"]
    return [each for each in found if each["code"] == "BRICK_MISPLACED"]


def wait_until_healthy(pool: Pool) -> None:
    codes = {"BRICK_MISPLACED", "BRICK_STALE", "BRICK_OFFLINE", "VOLUME_DEGRADED"}
    pool.online("v")
    until(lambda: not codes & findings(pool[0]).keys(), "the volume is healthy")


def test_swapped_disks_of_a_dispersed_volume_are_named_and_lose_nothing(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    asked, first, second = pool.peers
    copies.filled(pool, "v", disperse=3)
    pool.mounts[0].detach()
    one, other = first.brick_directory("v"), second.brick_directory("v")
    owners = stamp_of(one).brick, stamp_of(other).brick
    asked.gd2_done("-y", "volume", "stop", "v")
    swap(one, other)

    refused = asked.gd2("volume", "start", "v")
    assert refused.code and "is the directory of brick" in refused.prose
    asked.gd2("volume", "start", "v", "force")
    until(lambda: len(misplaced(asked)) == 2, "health names both disks")
    whose = f"brick {first.brick('v')} has the directory of brick {second.brick('v')}"
    assert any(whose in each["what"] for each in misplaced(asked))
    assert "BRICK_STALE" not in findings(asked)
    for action in (["trust"], ["refill", "accept-loss"]):
        refused = asked.gd2("volume", "reset-brick", "v", first.brick("v"), *action)
        assert refused.code and "adopt-brick" in refused.prose, refused
    assert (stamp_of(other).brick, stamp_of(one).brick) == owners

    swap(one, other)
    asked.gd2_done("volume", "start", "v", "force")
    wait_until_healthy(pool)

    old_mount = pool.mount("v").path
    power_off(first, second)
    swap(one, other)
    for peer in (first, second):
        peer.start().ready()
    pool.whole()
    until(lambda: len(misplaced(asked)) == 2, "health names both disks after a boot")
    asked.gd2_done(*shlex.split(misplaced(asked)[0]["command"])[1:])
    wait_until_healthy(pool)
    assert copies.files(pool.mount("v").path) == copies.OLD
    # The mount may get its new graph before the bricks start, and retries every three seconds.
    until(lambda: connected_bricks(old_mount) == 3, "the old mount has reconnected")
    assert copies.files(old_mount) == copies.OLD


def test_an_exchange_starts_the_other_brick_at_once(make_pool: MakePool) -> None:
    """While it waited for its next attempt, health would offer to give its files up."""
    pool = make_pool(2).start().form()
    first, second = pool.peers
    copies.filled(pool, "v")
    pool.mounts[0].detach()
    power_off(first, second)
    swap(first.brick_directory("v"), second.brick_directory("v"))
    for peer in pool.peers:
        peer.altered(NO_RETRY_BY_ITSELF, after_imports=True)
        peer.start().ready()
    pool.whole()
    until(lambda: len(misplaced(first)) == 2, "health names both disks")

    first.gd2_done(*shlex.split(misplaced(first)[0]["command"])[1:])
    wait_until_healthy(pool)
    assert copies.files(pool.mount("v").path) == copies.OLD


def test_disks_of_a_distribute_volume_that_swap_within_a_server_are_served(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start().form()
    peer = pool[0]
    one, other = peer.brick_directory("one"), peer.brick_directory("other")
    peer.gd2_done("volume", "create", "v", peer.brick("one"), peer.brick("other"), "force")
    peer.gd2_done("volume", "start", "v")
    pool.online("v")
    ids = [stamp_of(one).brick, stamp_of(other).brick]

    def save(text: str) -> dict[str, str]:
        mount = pool.mount("v")
        wanted = {str(number): f"{text} {number}" for number in range(20)}
        for name, content in wanted.items():  # Saving by a rename leaves link files.
            (mount.path / "draft").write_text(content)
            (mount.path / "draft").rename(mount.path / name)
        mount.detach()
        return wanted

    def reboot_and_read() -> dict[str, str]:
        power_off(peer)
        swap(one, other)
        peer.start().ready()
        pool.online("v")
        mount = pool.mount("v")
        found = copies.files(mount.path)
        mount.detach()
        return found

    assert save("first") == reboot_and_read()
    until(lambda: len(misplaced(peer)) == 2, "health names both disks")
    assert all("Clients can use all files" in each["do"] for each in misplaced(peer))
    peer.gd2_done("volume", "stop", "v")
    peer.gd2_done("volume", "start", "v")
    wanted = save("second")
    assert [stamp_of(other).brick, stamp_of(one).brick] == ids
    assert reboot_and_read() == wanted
    wait_until_healthy(pool)


def test_a_distribute_brick_is_adopted_on_another_peer(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    asked, other, lost = pool.peers
    root = copies.filled(pool, "v")
    wanted = {**copies.OLD, **{f"dir/{number}": str(number) for number in range(20)}}
    directory, moved = lost.brick_directory("v"), other.brick_directory("moved")
    backup = other.brick_directory("backup")
    subprocess.run(["cp", "-a", directory, backup], check=True)
    for name, text in wanted.items():
        (root / name).write_text(text)
    pool.mounts[0].detach()
    brick_id, backed_up = stamp_of(directory).brick, stamp_of(backup)
    until(
        lambda: not backed_up.includes(stamp_of(other.brick_directory("v")).seen.get(brick_id)),
        "a witness remembers a generation after the backup",
    )

    def adopt(target: str) -> str:
        return asked.gd2("volume", "adopt-brick", "v", lost.brick("v"), target).prose

    assert "only a copy" in adopt(other.brick("backup"))
    power_off(lost)
    until(lambda: "PEER_OFFLINE" in findings(asked), "the peer is offline")
    directory.rename(moved)
    assert "holds a stale copy" in adopt(other.brick("backup"))
    assert "no mark or no stamp" in adopt(other.brick("nothing"))
    assert "its stamp names another brick" in adopt(other.brick("v"))

    hint = asked.gd2("volume", "add-brick", "v", other.brick("moved"), "force").prose
    command = ("volume", "adopt-brick", "v", lost.brick("v"), other.brick("moved"))
    assert shlex.join(command) in hint
    asked.gd2_done(*command)
    asked.gd2_done("peer", "detach", lost.address, "force")
    wait_until_healthy(pool)
    assert copies.files(pool.mount("v").path) == wanted


def test_a_peer_is_not_replaced_by_a_machine_with_the_disk_of_another(make_pool: MakePool) -> None:
    pool = make_pool(4).start().form(3)
    asked, other, lost, new = pool.peers
    pool.made("v", peers=[0, 1, 2], disperse=3)
    pool.online("v")
    directory = lost.brick_directory("v")
    stamp_of(other.brick_directory("v"))
    power_off(lost)
    until(lambda: "PEER_OFFLINE" in findings(asked), "the peer is offline")
    directory.rename(f"{directory}.own")
    subprocess.run(["cp", "-a", other.brick_directory("v"), directory], check=True)

    refused = asked.gd2("peer", "replace", lost.address, new.address, "force")
    assert refused.code and f"this disk comes from peer {other.address}" in refused.prose
    assert len(asked.peers()) == 3


def test_a_volume_on_reused_bricks_starts_although_its_stamps_name_other_bricks(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2).start().form()
    copies.filled(pool, "v", replica=2)
    pool.mounts[0].detach()
    former = stamp_of(pool[0].brick_directory("v")).brick
    pool.remove("v")

    bricks = [peer.brick("v") for peer in reversed(pool.peers)]
    pool[0].gd2_done("volume", "create", "v", "replica", "2", *bricks, "--reuse-bricks", "force")
    pool[0].gd2_done("volume", "start", "v")
    wait_until_healthy(pool)
    assert stamp_of(pool[0].brick_directory("v")).brick != former
    assert copies.files(pool.mount("v").path) == copies.OLD


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("scene", "command"),
    [("distribute", ["volume", "adopt-brick"]), ("sized-spread", ["device", "adopt"])],
)
def test_health_finds_a_disk_that_has_moved_to_another_peer(
    tmp_path: Path, scene: str, command: list[str]
) -> None:
    verdict, why, commands = judge(Cell(scene, "disk-moves", 3, NONE), tmp_path)
    assert verdict == PASSED, why
    assert commands[0].split()[:2] == command
