"""Reverting servers costs nothing if no file has changed, and a refill fits on a full disk."""

import os
import random
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import back_up, findings, power_off, restore
from kit.busy import repeating
from kit.machine import run_well, tmpfs
from kit.peer import Peer
from kit.pool import MakePool, Pool
from searches import long_only

from bench.rig.waiting import pause, until
from gd2raft.brick import interrupted_writes
from gd2raft.core.restored_bricks.generations import Stamp
from gd2raft.core.volumes.brick_layout import SET_ASIDE_DIRECTORY, STAMP
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.gluster.restored_bricks.counter import STEADY_S

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

Snapshot = tuple[Path, Path]
MIB = 1 << 20


def stamp_of(peer: Peer) -> Stamp:
    stamp = stamp_file.latest(peer.brick_directory("v") / STAMP)[1]
    assert stamp is not None
    return stamp


def await_witnesses(pool: Pool, peer: Peer, number: int) -> None:
    """Wait until all other bricks have stored a generation of the peer's brick after `number`."""
    brick = stamp_of(peer).brick
    for other in (each for each in pool.peers if each is not peer):
        until(
            lambda other=other: (seen := stamp_of(other).seen.get(brick)) and seen.number > number,
            "the other bricks know the new generation",
        )


def await_end_of_writes(pool: Pool) -> None:
    """Wait until clients have removed their marks, which they do a second after a write."""
    bricks = [str(peer.brick_directory("v")) for peer in pool.peers]

    def is_marked() -> bool:
        return any(any(interrupted_writes.listed(brick)) for brick in bricks)

    until(lambda: not is_marked(), "no file is marked")


def snapshot_while_off(pool: Pool, peer: Peer) -> Snapshot:
    state = back_up(peer)
    power_off(peer)
    files = Path(f"{peer.brick_directory('v')}.backup")
    peer.machine.run(["cp", "-a", str(peer.brick_directory("v")), str(files)])
    number = stamp_of(peer).own.number
    peer.start().ready()
    pool.online("v")
    await_witnesses(pool, peer, number)
    return state, files


def revert(peer: Peer, snapshot: Snapshot) -> None:
    restore(peer, snapshot[0])
    copies.restore(snapshot[1], peer.brick_directory("v"))


def await_health(pool: Pool) -> None:
    def is_healthy() -> bool:
        codes = findings(pool[0]).keys()
        return not codes & {"BRICK_STALE", "BRICK_REVERTED", "BRICK_OFFLINE", "VOLUME_DEGRADED"}

    pool.online("v")
    until(is_healthy, "the volume is healthy", 60)


@pytest.mark.parametrize(
    "layout",
    [
        {"replica": 3},
        {"disperse": 3},
        pytest.param({"replica": 3, "arbiter": 1}, marks=long_only),
        {},
    ],
    ids=["replica", "disperse", "arbiter", "distribute"],
)
def test_servers_that_were_snapshotted_in_turn_and_reverted_need_no_command(
    make_pool: MakePool, layout
) -> None:
    pool = make_pool(3).start().form()
    root = copies.filled(pool, "v", **layout)
    (root / "image").write_bytes(image := random.Random(1).randbytes(3 * MIB))
    pool.mounts[0].detach()
    snapshots = [snapshot_while_off(pool, peer) for peer in pool.peers]

    power_off(*pool.peers)
    for peer, snapshot in zip(pool.peers, snapshots, strict=True):
        revert(peer, snapshot)
    pool.start()
    await_health(pool)

    root = pool.mount("v").path
    assert (root / "image").read_bytes() == image
    (root / "image").unlink()
    assert copies.files(root) == copies.OLD
    for peer in pool.peers:
        assert not (peer.brick_directory("v") / SET_ASIDE_DIRECTORY).exists()
    power_off(pool[0])
    pool[0].start().ready()
    await_health(pool)


@pytest.mark.parametrize(
    "layout",
    [{"replica": 3}, pytest.param({"disperse": 3}, marks=long_only)],
    ids=["replica", "disperse"],
)
def test_changes_while_the_reverted_server_is_off_are_left_to_self_heal(
    make_pool: MakePool, layout
) -> None:
    pool = make_pool(3).start().form()
    root = copies.filled(pool, "v", **layout)
    snapshot = snapshot_while_off(pool, pool[2])
    revert(pool[2], snapshot)
    copies.change(root)
    (root / "kept").chmod(0o600)
    pool[2].start().ready()

    await_health(pool)
    until(lambda: copies.is_healed(pool, "v"), "self-heal has finished", every=1.0)
    power_off(pool[1])
    assert copies.files(pool.mount("v").path) == copies.NEW
    assert not (pool[2].brick_directory("v") / SET_ASIDE_DIRECTORY).exists()


@long_only
def test_a_reverted_server_starts_beside_a_program_that_never_pauses(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    root = copies.filled(pool, "v", {"performance.write-behind": "off"}, replica=3)
    (root / "image").write_bytes(bytes(MIB))
    await_end_of_writes(pool)
    revert(pool[2], snapshot_while_off(pool, pool[2]))
    with (
        (root / "image").open("r+b", buffering=0) as image,
        repeating(lambda n: os.pwrite(image.fileno(), os.urandom(4096), n % 256 * 4096), 0.02),
    ):
        pool[2].start().ready()
        until(lambda: all(b["online"] for b in pool.brick_status("v")), "the brick starts", 25)

    await_health(pool)
    until(lambda: copies.is_healed(pool, "v"), "self-heal has finished", every=1.0)
    assert len({(peer.brick_directory("v") / "image").read_bytes() for peer in pool.peers}) == 1


def overwrite_and_keep_the_times(root: Path) -> None:
    before = (root / "kept").stat()
    (root / "kept").write_text("SAME")
    os.utime(root / "kept", ns=(before.st_atime_ns, before.st_mtime_ns))


def chmod_the_root(root: Path) -> None:
    root.chmod(0o750)


@pytest.mark.parametrize(
    ("layout", "change", "path"),
    [
        ({"replica": 3}, overwrite_and_keep_the_times, "/kept"),
        pytest.param({"replica": 3}, chmod_the_root, "/", marks=long_only),
        pytest.param({"disperse": 3}, overwrite_and_keep_the_times, "/kept", marks=long_only),
    ],
    ids=["replica-write", "replica-chmod", "disperse-write"],
)
def test_a_change_that_no_daemon_has_seen_keeps_the_brick_offline(
    make_pool: MakePool, layout, change: Callable[[Path], None], path: str
) -> None:
    pool = make_pool(3).start().form()
    peer = pool[2]
    copies.filled(pool, "v", **layout)
    await_end_of_writes(pool)
    pool.mounts[0].detach()
    snapshot = snapshot_while_off(pool, peer)
    root = pool.mount("v").path
    connection = root / ".meta/graphs/active/v-client-2/private"
    until(lambda: "connected = 1" in connection.read_text(), "the mount reaches the brick")
    peer.kill()
    change(root)
    await_end_of_writes(pool)
    pool.mounts[1].detach()
    revert(peer, snapshot)
    peer.start().ready()

    found = until(lambda: findings(pool[0]).get("BRICK_STALE"), "health reports the brick", 60)
    assert f"{path!r} differs" in found["what"] and found["command"].endswith(" refill")
    assert [brick["online"] for brick in peer.get("/v1/volumes/v/bricks")] == [True, True, False]


def test_a_fingerprint_starts_a_brick_at_once_unless_its_daemon_has_missed_a_write(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    good, peer = pool[0], pool[2]
    image = peer.directory / "disk"
    # Another test's namespace may have inherited the mount. The same file would get that file
    # system again, with its cached contents.
    revert = f"cp --remove-destination {image}.snapshot {image}"

    def shell(line: str) -> None:
        run_well(peer.machine, ["sh", "-ec", line])

    def boot_with_disk(line: str) -> None:
        power_off(peer)
        shell(f"sync -f {peer.bricks}")
        until(lambda: not peer.machine.run(["umount", peer.bricks]).returncode, "it is unmounted")
        shell(f"{line}; mount -o loop,nouuid {image} {peer.bricks}")
        peer.start().ready()

    peer.bricks.mkdir(exist_ok=True)
    shell(f"truncate -s 320M {image}; mkfs.xfs -q {image}; mount -o loop {image} {peer.bricks}")
    try:
        copies.filled(pool.start().form(), "v", replica=3)
        pool.mounts[0].detach()
        until(lambda: is_settled(pool), "all bricks have their fingerprints")
        state = back_up(peer)
        for line in (f"cp {image} {image}.snapshot", revert):
            boot_with_disk(line)
            await_health(pool)
            await_witnesses(pool, peer, stamp_of(peer).runs[-1][1] - 1)
        assert "has missed no change" in (peer.directory / "daemon.log").read_text()

        root = pool.mount("v").path
        connection = root / ".meta/graphs/active/v-client-2/private"
        until(lambda: "connected = 1" in connection.read_text(), "the mount reaches the brick")
        peer.kill()
        (root / "kept").write_text("SAME")
        pool.mounts[-1].detach()
        restore(peer, state)
        boot_with_disk(revert)
        found = until(lambda: findings(good).get("BRICK_STALE"), "health reports the brick", 60)
        assert "'/kept' differs" in found["what"]
    finally:
        power_off(peer)
        shell(f"umount -l {peer.bricks}")


def is_settled(pool: Pool) -> bool:
    before = [stamp_of(peer).own for peer in pool.peers]
    pause(STEADY_S)
    return all(own.files for own in before) and before == [stamp_of(p).own for p in pool.peers]


@pytest.mark.parametrize(
    "layout",
    [{"replica": 3}, pytest.param({"disperse": 3}, marks=long_only)],
    ids=["replica", "disperse"],
)
def test_a_refill_of_a_full_disk_keeps_only_the_files_that_differ(
    make_pool: MakePool, layout
) -> None:
    pool = make_pool(3).start().form()
    good, peer = pool[0], pool[2]
    directory = peer.brick_directory("v")
    with tmpfs(peer.machine, peer.bricks, "size=50m"):
        root = copies.filled(pool, "v", **layout)
        draw = random.Random(2)
        for number in range(20 if "disperse" in layout else 10):
            (root / f"dir/{number}").write_bytes(draw.randbytes(3 * MIB + number))
        os.link(root / "dir/0", root / "link")
        until(lambda: copies.is_healed(pool, "v"), "the writes have ended", every=1.0)
        backup = peer.directory / "files"
        peer.machine.run(["cp", "-a", str(directory), str(backup)])
        number = stamp_of(peer).own.number
        copies.change(root)
        await_witnesses(pool, peer, number)
        await_end_of_writes(pool)  # Otherwise the client marks its changes, and they simply heal.
        power_off(peer)
        shutil.rmtree(directory)
        peer.machine.run(["cp", "-a", str(backup), str(directory)])
        peer.start().ready()

        stale = until(lambda: findings(good).get("BRICK_STALE"), "health reports the brick", 60)
        refill = good.gd2_done(*shlex.split(stale["command"])[1:])
        assert "those that differ stay" in refill.prose
        good.gd2_done("volume", "heal", "v", "--wait")
        await_health(pool)
        assert "BRICK_FULL" not in findings(good)
        (kept,) = (directory / SET_ASIDE_DIRECTORY).iterdir()
        left = {str(file.relative_to(kept)) for file in kept.glob("[!.]*/**/*")}
        assert left == {"dir/changed", "dir/deleted"} and (kept / "deleted").exists()

        old = until(lambda: findings(good).get("OLD_FILES"), "health names the old files")
        assert "3 old files" in old["what"] and "dir/changed" in old["what"]
        good.gd2_done("-y", *shlex.split(old["command"])[1:])
        until(lambda: "OLD_FILES" not in findings(good), "the finding ends")
        until(lambda: not list(directory.glob(".glusterfs/*/*/dir")), "the old files are gone")
        power_off(peer)
