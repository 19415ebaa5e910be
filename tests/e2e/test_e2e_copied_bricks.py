"""A brick that was copied to another disk, with and without its hard links."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kit import damage
from kit.checks import make, run, settle, through_fresh_mount
from kit.damage import Brick
from kit.pool import Pool

from bench.rig.waiting import until

pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(not shutil.which("rsync"), reason="needs rsync"),
]

CODE = "BRICK_LINKS_BROKEN"
MANUAL = Path(__file__).resolve().parents[2] / "docs/operate/move.md"


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def filled(pool: Pool, layout: str, name: str) -> tuple[list[Brick], dict[str, Any]]:
    vandal, mount = make(pool, layout, name), pool.mount(name)
    (mount.path / "d/e").mkdir(parents=True)
    for number in range(12):
        (mount.path / f"d/e/f{number}").write_text(f"draft {number}")
    os.link(mount.path / "d/e/f0", mount.path / "linked")
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    return [brick for bricks in vandal.sets for brick in bricks], original


def move(pool: Pool, volume: str, brick: Brick, *flags: str) -> None:
    pool[0].gd2_done("volume", "reset-brick", volume, brick.name, "start")
    old, new = brick / "", Path(f"{brick / ''}-new")
    subprocess.run(["rsync", *flags, f"{old}/", f"{new}/"], check=True)
    shutil.rmtree(old)
    new.rename(old)
    pool[0].gd2_done("volume", "reset-brick", volume, brick.name, brick.name, "commit", "force")


def findings(pool: Pool) -> list[dict[str, Any]]:
    return [each for each in pool[0].get("/v1/health")["findings"] if each["code"] == CODE]


@pytest.mark.parametrize("layout", ["replica3", "disperse21", "distribute"])
def test_a_brick_that_is_moved_as_the_manual_says_is_healthy(pool: Pool, layout: str) -> None:
    name = f"right-{layout}"
    bricks, original = filled(pool, layout, name)
    command = next(line for line in MANUAL.read_text().splitlines() if line.startswith("# rsync"))
    move(pool, name, bricks[1], *(word for word in command.split() if word.startswith("-")))
    if layout != "distribute":
        pool[0].gd2_done("volume", "heal", name, "--wait")
    assert run(pool, "check", name)["result"] == "consistent"
    assert through_fresh_mount(pool, name) == original
    assert CODE not in [event["name"] for event in pool[0].get("/v1/events", volume=name)]


@pytest.mark.parametrize("layout", ["replica2", "replica3"])
def test_a_brick_without_hard_links_is_an_error_until_it_is_linked_again(
    pool: Pool, layout: str
) -> None:
    name = f"wrong-{layout}"
    (good, copied, *_), _ = filled(pool, layout, name)
    move(pool, name, copied, "-aAX")
    repair = f"gd2 volume repair {name} --wait"
    heal = pool[0].gd2("volume", "heal", name, "--wait")
    assert heal.code == 1 and "fully healed" not in heal.out and repair in heal.prose, heal
    [finding] = findings(pool)
    assert (finding["severity"], finding["command"]) == ("error", repair)
    assert copied.name in finding["what"]
    assert pool[0].gd2("health").out.startswith("not healthy")
    pool.online(name)

    stop = pool[0].gd2("peer", "ok-to-stop", pool[0].address)
    assert stop.code == 1 and "hard links" in stop.prose, stop
    words = ("replace-brick", name, good.name, f"{good.name}-other", "commit", "force")
    removal = pool[0].gd2("volume", *words)
    assert removal.code == 5 and "hard links" in removal.prose, removal

    pool[1].restart()
    pool.whole()
    pool.online(name)
    assert pool[0].gd2("volume", "heal", name, "--wait").code == 1
    assert [each["since"] for each in findings(pool)] == [finding["since"]]

    repaired = pool[0].gd2("-y", *finding["command"].split()[1:])
    assert repaired.code == 0, repaired
    until(lambda: not findings(pool), "the finding clears", 10)
    pool[0].gd2_done("volume", "heal", name, "--wait")
    names = [event["name"] for event in pool[0].get("/v1/events", volume=name)]
    assert [each for each in names if "LINKS" in each] == [CODE, "BRICK_LINKS_RESTORED"]


def test_a_brick_without_any_links_is_reported_also_without_redundancy(pool: Pool) -> None:
    bricks, _ = filled(pool, "distribute", "bare")
    fullest = max(bricks, key=lambda brick: len(os.listdir(brick / "d/e")))
    move(pool, "bare", fullest, "-aHAX", "--exclude=/.glusterfs/??")
    [finding] = until(lambda: findings(pool), "health reports the brick")
    assert fullest.name in finding["what"]


def test_refilling_the_copied_brick_clears_the_finding(pool: Pool) -> None:
    (_, copied), original = filled(pool, "replica2", "refilled")
    move(pool, "refilled", copied, "-aAX")
    until(lambda: findings(pool), "health reports the brick")
    pool[0].gd2_done("volume", "reset-brick", "refilled", copied.name, "refill")
    pool[0].gd2_done("volume", "heal", "refilled", "--wait")
    assert not findings(pool)
    assert through_fresh_mount(pool, "refilled") == original
