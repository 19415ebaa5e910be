"""Self-heal guesses the source of a dirty file. That guess must not decide a repair."""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kit import damage
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.damage import MIB, Brick, Vandal
from kit.pool import Pool

from bench.rig.damage import edits
from bench.rig.waiting import pause, until
from gd2raft.brick.marks import EC_VERSION
from gd2raft.core.volumes.brick_layout import INDEX

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

REST_S = 3.0
"""Self-heal sleeps for one second after a pass, and then begins the next one that is requested."""


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def leave_dirty(brick: Brick, place: str) -> None:
    """Mark a copy as a client does that leaves within a second of its last write."""
    edits.mark_dirty_replica(brick / place)
    index = brick / ".glusterfs/indices/dirty"
    os.link(next(index.glob("dirty-*")), index / damage.gfid_of(brick / place))


def wait_for_the_first_passes(pool: Pool) -> None:
    """A pass that is requested during another one follows a second later, and would meet the damage.

    An earlier request's pass can begin just before ours arrives, so one new pass proves nothing.
    """

    def passes() -> list[list[dict[str, Any]]]:
        return [brick["crawls"] for brick in pool[0].must("GET", "/v1/volumes/v/heal-statistics")]

    def has_passed_again() -> bool:
        return all(
            len(now) > len(earlier) and not any(each["in-progress"] for each in now)
            for now, earlier in zip(passes(), before, strict=True)
        )

    def has_rested() -> bool:
        earlier = passes()
        pause(REST_S)
        return passes() == earlier and has_passed_again()

    before = passes()
    pool[0].gd2_done("volume", "heal", "v")
    until(has_passed_again, "self-heal has made another pass")
    until(has_rested, "no request for a pass is left")


def outvoted_dirty_file(pool: Pool, layout: str) -> tuple[bytes, list[Path]]:
    """Damage the copy of /big that self-heal would choose, and small files in each set.

    A repair restores the small files first, and starts a pass of self-heal for them.

    Return the right data of the file, and the copies of its damaged part.
    """
    vandal, mount = make(pool, layout, "v"), pool.mount("v")
    data = os.urandom(14 * MIB)
    with (mount.path / "big").open("wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    for number in range(12):
        (mount.path / f"a{number}").write_bytes(os.urandom(5000))
    gfid = damage.gfid_of(bricks_with(vandal, "/big")[0] / "big")
    settle(vandal, mount)
    wait_for_the_first_passes(pool)
    place = f"/.shard/{gfid}.2" if layout.startswith("sharded") else "/big"
    bricks = bricks_with(vandal, place)
    for number in range(12):
        edits.remove(bricks_with(vandal, f"/a{number}")[-1], f"/a{number}")
    for brick in bricks:
        leave_dirty(brick, place)
    damage.flip(bricks[-1] / place, 3 * MIB + 5)  # Self-heal prefers the last of the newest copies.
    assert ("contents", "/big", [bricks[-1].name], True) in listed(
        run(pool, "check", "v", "--deep")
    )
    return data, [brick / place for brick in bricks]


def bricks_with(vandal: Vandal, place: str) -> list[Brick]:
    return next(bricks for bricks in vandal.sets if (bricks[0] / place).exists())


@pytest.mark.parametrize(
    "layout", ["sharded-2x3", pytest.param("replica3", marks=pytest.mark.long)]
)
def test_the_repair_of_other_files_does_not_spread_a_dirty_copy(pool: Pool, layout: str) -> None:
    data, _ = outvoted_dirty_file(pool, layout)
    assert listed(run(pool, "repair", "v")) == []
    assert through_fresh_mount(pool, "v")["big"][1] == data


def test_a_majority_that_self_heal_overwrote_is_reported_and_can_be_restored(pool: Pool) -> None:
    data, copies = outvoted_dirty_file(pool, "sharded-2x3")
    pool[0].gd2_done("volume", "heal", "v")
    until(lambda: len({copy.read_bytes() for copy in copies}) == 1, "self-heal has guessed")
    (problem,) = run(pool, "repair", "v")["problems"]
    assert (problem["path"], problem["repairable"]) == ("/big", False)
    logs = [log for peer in pool.peers for log in peer.directory.glob("log/**/*shd*.log")]
    heals = [line for log in logs for line in log.read_text().splitlines() if "selfheal" in line]
    assert "has kept the data" in problem["plan"], (problem, heals)
    command = problem["plan"].split("`")[1].split()
    pool[0].gd2_done(*command[1:])
    found = through_fresh_mount(pool, "v")
    assert found["big"][1] != data
    assert found["big.restored"][1] == data
    assert listed(run(pool, "check", "v", "--deep")) == []


@pytest.mark.long
def test_a_repair_heals_a_marked_file_that_its_bricks_no_longer_list(pool: Pool) -> None:
    """Self-heal can drop the entry of a file that is still marked, while a client changes it."""
    vandal = make(pool, "disperse21", "v")
    pool[0].gd2_done("volume", "heal", "v", "disable")
    without_heals = ("disperse.background-heals", "0", "disperse.heal-wait-qlength", "0")
    pool[0].gd2_done("volume", "set", "v", *without_heals)
    mount = pool.mount("v")
    *sources, stale = vandal.sets[0]
    with (mount.path / "f").open("wb", buffering=0) as file:
        file.write(b"first")
        gfid = damage.gfid_of(sources[0] / "f")
        entries = [brick / INDEX / gfid for brick in sources]
        until(lambda: not any(entry.exists() for entry in entries), "the write has ended")
        os.setxattr(stale / "f", EC_VERSION, bytes(16))
        file.write(b" second")
        os.fsync(file.fileno())
        for entry in entries:
            entry.unlink()
        file.write(b" third")
    mount.detach()
    assert not any(entry.exists() for entry in entries), "GlusterFS now lists such a file again"
    pool[0].gd2_done("volume", "heal", "v", "enable")
    assert listed(run(pool, "repair", "v")) == []
    assert len({os.getxattr(brick / "f", EC_VERSION) for brick in vandal.sets[0]}) == 1
    assert through_fresh_mount(pool, "v")["f"][1] == b"first second third"
