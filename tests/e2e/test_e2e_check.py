"""Checks and repairs of real volumes, judged by the bytes on the bricks and in a fresh mount."""

import os
import random
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kit import damage
from kit.checks import LAYOUTS, listed, make, run, settle, through_fresh_mount
from kit.damage import Vandal
from kit.pool import Pool

from bench.rig.damage import edits

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

USUAL = ("replica2", "disperse42", "sharded-2x3")


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def wanted(expected: list[damage.Expected]) -> list[tuple[str, str, list[str], bool]]:
    return sorted((e.kind, e.path, sorted(e.bricks), e.choice is None) for e in expected)


def times_of(root: Path) -> dict[Path, tuple[int, int, int]]:
    found = {
        file: file.lstat()
        for file in (root / "d", *(root / "d" / name for name in Vandal.FILES))
        if file.exists()
    }
    return {file: (s.st_atime_ns, s.st_mtime_ns, s.st_ctime_ns) for file, s in found.items()}


@pytest.mark.parametrize(
    "layout",
    [name if name in USUAL else pytest.param(name, marks=pytest.mark.long) for name in LAYOUTS],
)
def test_every_kind_of_damage_is_found_and_repaired(pool: Pool, layout: str) -> None:
    vandal, sharded = make(pool, layout), layout.startswith("sharded")
    mount = pool.mount(layout)
    vandal.fill(mount.path, sharded=sharded)
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    assert run(pool, "check", layout, "--deep")["result"] == "consistent"

    expected = vandal.everything(sharded=sharded)
    if vandal.copies > 1:  # Otherwise no brick has seen it deleted, and it gets its name back.
        del original["d/orphan"]
    original["d/foreign"] = (0o100644, b"written to the brick")
    quick = [each for each in expected if each.kind not in ("contents", "fragment")]
    assert listed(run(pool, "check", layout)) == wanted(quick)
    for file in times_of(vandal.sets[0][0].root):
        os.utime(file, (1, file.stat().st_mtime))
    times = times_of(vandal.sets[0][0].root)
    assert listed(run(pool, "check", layout, "--deep")) == wanted(expected)
    assert times_of(vandal.sets[0][0].root) == times
    assert "VOLUME_DAMAGED" in pool[2].gd2("health").out

    choices = [each for each in expected if each.choice]
    assert listed(run(pool, "repair", layout)) == wanted(choices)
    for each in choices:
        assert listed(run(pool, "repair", layout, each.path, "--source", str(each.choice))) == []
    damage.assert_bricks_agree(vandal.sets, dispersed=vandal.fragments > 1)
    assert through_fresh_mount(pool, layout) == original
    assert run(pool, "check", layout, "--deep")["result"] == "consistent"
    assert "VOLUME_DAMAGED" not in pool[2].gd2("health").out


def damaged(
    bricks: list[damage.Brick], name: str, sizes: dict[int, int], flipped: int = -1
) -> None:
    for at, size in sizes.items():
        os.truncate(bricks[at] / name, size)
    if flipped >= 0:
        damage.flip(bricks[flipped] / name, 10)


def filled(pool: Pool, layout: str, *names: str) -> tuple[Vandal, dict[str, Any]]:
    vandal, mount = make(pool, layout), pool.mount(layout)
    for name in (*names, "lost/file"):
        (mount.path / name).parent.mkdir(exist_ok=True)
        (mount.path / name).write_bytes(random.Random(os.fsencode(name)).randbytes(200_000))
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    return vandal, original


def test_fragments_are_rebuilt_only_from_verified_data(pool: Pool) -> None:
    unproven = ("emptied", "heads", "listed", "tails", "open/file")
    vandal, original = filled(pool, "disperse42", *unproven, "long", "proven")
    (bricks,), volume = vandal.sets, vandal.volume
    damaged(bricks, "emptied", {0: 0, 1: 0}, flipped=2)
    damaged(bricks, "heads", {0: 40960, 1: 40960}, flipped=2)
    damaged(bricks, "tails", {0: 40960, 1: 40960})
    damaged(bricks, "proven", {0: 40960}, flipped=2)
    damaged(bricks, "long", {0: 60000})
    damaged(bricks, "lost/file", {}, flipped=2)
    edits.remove(bricks[0], "lost")
    # A heal of the directory would create the file again.
    (bricks[3] / "open").chmod(0o777)
    damaged(bricks, "open/file", {}, flipped=2)
    edits.remove(bricks[0], "open/file")
    # A pass of the self-heal daemon would rebuild this one, as after a power cut during a write.
    damaged(bricks, "listed", {0: 0, 1: 0}, flipped=2)
    for brick in bricks:
        edits.mark_dirty_fragment(brick / "listed")
        edits.list_for_heal(brick, damage.gfid_of(brick / "listed"))
    before = [damage.contents_of(brick.root) for brick in bricks]

    plans = {p["path"]: p["plan"] for p in run(pool, "repair", volume)["problems"]}
    assert plans.keys() == {f"/{name}" for name in (*unproven, "lost/file")}
    assert "could not be verified" in plans["/emptied"]
    assert "--source" not in plans["/heads"]
    assert f"--source {bricks[2].name}" in plans["/tails"]
    run(pool, "repair", volume, "/tails", "--source", bricks[2].name)
    left = {path for _, path, _, _ in listed(run(pool, "check", volume, "--deep"))}
    assert left == plans.keys() - {"/tails"}
    for brick, old in zip(bricks, before, strict=True):
        now = damage.contents_of(brick.root)
        for name in left:
            assert now.get(name[1:]) == old.get(name[1:]), (brick.name, name)

    # The rebuilt fragments must hold the data, so read it without two of the others.
    pids = pool.online(volume)
    for at in (4, 5):
        bricks[at].root.rename(f"{bricks[at].root}-away")
        pool[at % 3].kill_process(pids[bricks[at].name])
    mount = pool.mount(volume, 2)
    for name in ("tails", "proven", "long"):
        assert (mount.path / name).read_bytes() == original[name][1]
    mount.detach()


def test_replicas_that_a_power_cut_damaged_alike_do_not_outvote_the_good_one(pool: Pool) -> None:
    vandal, original = filled(pool, "replica3", "emptied", "zeroed", "short")
    (bricks,), volume = vandal.sets, vandal.volume
    damaged(bricks, "emptied", {0: 0, 1: 0})
    damaged(bricks, "zeroed", {0: 8192, 1: 8192})
    damaged(bricks, "zeroed", {0: 200_000, 1: 200_000})
    damaged(bricks, "short", {0: 1000})
    damaged(bricks, "lost/file", {}, flipped=1)
    edits.remove(bricks[0], "lost")

    plans = {p["path"]: p["plan"] for p in run(pool, "check", volume, "--deep")["problems"]}
    assert f"1000 on {bricks[0].name}, 200000 on {bricks[1].name}" in plans["/short"]
    plans = {p["path"]: p["plan"] for p in run(pool, "repair", volume)["problems"]}
    assert plans.keys() == {"/emptied", "/zeroed", "/lost/file"}
    assert all("power cut" in plans[path] for path in ("/emptied", "/zeroed"))
    assert damage.contents_of(bricks[2].root) == original
    assert listed(run(pool, "repair", volume, *plans, "--source", bricks[2].name)) == []
    damage.assert_bricks_agree(vandal.sets, dispersed=False)
    assert through_fresh_mount(pool, volume) == original


def test_the_advised_command_works_for_any_file_name(pool: Pool) -> None:
    names = ("new\nline", "it's \x1b[0m $HOME", os.fsdecode(b"not utf-8 \xff"), "literal \\xff")
    vandal, original = filled(pool, "replica2", *names)
    (bricks,) = vandal.sets
    for name in names:
        damage.flip(bricks[0] / name, 10)
    run(pool, "check", "replica2", "--deep")
    shown = pool[0].gd2_done("volume", "check", "replica2", "status").out
    advised = re.findall(r"`gd2 volume (repair .*? --source) BRICK`", shown)
    assert len(advised) == len(names), shown
    for command in advised:
        split = subprocess.check_output(["bash", "-c", f"printf '%s\\0' {command}"], text=True)
        assert run(pool, *split.split("\0")[:-1], bricks[1].name)["repaired-count"] == 1
    assert damage.contents_of(bricks[0].root) == original


def test_a_deep_check_skips_shared_holes_but_finds_data_that_one_copy_has_there(pool: Pool) -> None:
    """Stepping through these holes would take far longer than the test may."""
    vandal, mount = make(pool, "replica3"), pool.mount("replica3")
    with (mount.path / "image").open("wb") as image:
        for offset in (0, 1 << 40):
            os.pwrite(image.fileno(), b"data" * 1000, offset)
        image.truncate(2 << 40)
    settle(vandal, mount)
    assert run(pool, "check", "replica3", "--deep")["result"] == "consistent"
    with (vandal.sets[0][1].root / "image").open("r+b") as image:
        os.pwrite(image.fileno(), b"stray", 3 << 39)
    (problem,) = run(pool, "check", "replica3", "--deep")["problems"]
    assert problem["detail"].endswith(f"at offset {3 << 39}")
