"""Real shutdowns of ext4, and overlapping outages, on volumes that were created without options."""

import os
import sys
import time
from pathlib import Path

import pytest
from kit.backups import findings, power_off
from kit.crashes import is_settled
from kit.disks import shell
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(400)]

FILES = 20
SQL = """
import sqlite3, sys
database = sqlite3.connect(sys.argv[1], autocommit=True)
print([database.execute(statement).fetchall() for statement in sys.argv[2:]][-1])
"""


def mount_disk(peer: Peer) -> None:
    """Mount the disk so that ext4 does not write its journal by itself during the test."""
    shell(peer, f"mount -o loop,commit=600,noauto_da_alloc {peer.directory}/image {peer.bricks}")


def ext4_pool(make_pool: MakePool, options: dict[str, str]) -> Pool:
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        shell(peer, f"truncate -s 200M {peer.directory}/image; mkfs.ext4 -q {peer.directory}/image")
        mount_disk(peer)
    pool.start().form().made("v", replica=3, options=options)
    pool.online("v")
    return pool


def cut_power(pool: Pool, peers: list[Peer]) -> None:
    """Discard what these peers have not written to their disks, and mount the disks again."""
    for peer in peers:
        shell(peer, f"xfs_io -x -c shutdown {peer.bricks}")
    for peer in peers:
        power_off(peer)
    pool.mounts[-1].detach()
    for peer in peers:
        umount = ["umount", str(peer.bricks)]
        until(lambda p=peer, u=umount: not p.machine.run(u).returncode, "the disk is unmounted")
        mount_disk(peer)


def restart(pool: Pool) -> None:
    pool.start()
    pool.whole()
    pool.online("v")


def sql(pool: Pool, *statements: str) -> str:
    """Run SQLite on the mount's machine, because it would resolve the path that the test sees."""
    done = pool[0].machine.run(
        [sys.executable, "-c", SQL, f"{pool.mounts[-1].target}/db", *statements]
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def write(path: Path, data: bytes) -> None:
    with path.open("ab") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


@pytest.mark.parametrize("last", ["save", "commit"])
@pytest.mark.parametrize("protected", [True, False])
def test_a_power_cut_of_all_peers_undoes_nothing_unless_the_protection_is_off(
    make_pool: MakePool, last: str, protected: bool
) -> None:
    pool = ext4_pool(make_pool, {} if protected else {"user.durable-names": "off"})
    root = pool.mount("v").path
    if last == "save":
        write(root / "file", b"old")
        write(root / "new", b"new")
        (root / "new").rename(root / "file")
    else:
        sql(pool, "create table t (n)", "insert into t values (1)")
    os.fsync(directory := os.open(root, os.O_RDONLY))
    os.close(directory)
    cut_power(pool, pool.peers)
    restart(pool)
    root = pool.mount("v").path
    if last == "save":
        is_kept = (root / "file").read_bytes() == b"new"
    else:
        is_kept = sql(pool, "select n from t") == "[(1,)]"
    assert is_kept == protected


@pytest.mark.parametrize("last", ["append", "create"])
def test_pending_heals_survive_a_power_cut_although_the_indices_lack_the_attribute(
    make_pool: MakePool, last: str
) -> None:
    pool = ext4_pool(make_pool, {})
    root = pool.mount("v").path
    for number in range(FILES):
        (root / str(number)).mkdir()
        write(root / f"{number}/old", b"a")
    absent = pool[2]
    until(lambda: all(is_settled(brick(p)) for p in pool.peers), "all writes have ended")
    power_off(absent)
    name = "old" if last == "append" else "new"
    for number in range(FILES):
        write(root / f"{number}/{name}", b"b")
    cut_power(pool, pool.peers[:2])
    # No client looks at the files, so only the indices can lead self-heal to them.
    restart(pool)
    wanted = b"ab" if last == "append" else b"b"
    copies = [brick(absent) / f"{number}/{name}" for number in range(FILES)]
    until(
        lambda: all(copy.exists() and copy.read_bytes() == wanted for copy in copies),
        "self-heal has brought every write to the absent brick",
        90,
    )


def brick(peer: Peer) -> Path:
    return peer.machine.seen(peer.brick_directory("v"))


def test_health_forbids_renames_while_outages_of_a_dispersed_set_overlap(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    first, second, third = pool.peers
    pool.made("v", disperse=3)
    pool.online("v")
    root = pool.mount("v").path
    (root / "d/sub").mkdir(parents=True)
    power_off(third)
    for number in range(12):
        write(root / f"d/sub/{number}", b"data")

    def recorded_heals() -> int:
        return sum(event["name"] == "HEAL_PENDING" for event in first.get("/v1/events"))

    until(lambda: recorded_heals() == 2, "both complete bricks have reported the missed writes", 60)
    assert "HEAL_STOPPED" not in findings(first)
    power_off(second)
    third.start().ready()

    def forbids_renames() -> bool:
        found = findings(first).get("HEAL_STOPPED", {})
        return found.get("severity") == "error" and "Do not rename directories" in found["what"]

    until(forbids_renames, "health forbids renames", 45)
    write(pool.mount("v").path / "later", b"data")
    until(lambda: not is_settled(brick(third)), "the brick that is behind lists a heal too")
    deadline = time.monotonic() + 25
    while time.monotonic() < deadline:
        assert forbids_renames()
        time.sleep(1)
    second.start().ready()
    until(lambda: "HEAL_STOPPED" not in findings(first), "the outages no longer overlap", 90)
    until(lambda: all(is_settled(brick(p)) for p in pool.peers), "all is healed", 120)
    root = pool.mount("v").path
    assert [file.read_bytes() for file in (root / "d/sub").iterdir()] == [b"data"] * 12
