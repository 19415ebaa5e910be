"""A check and a repair survive SIGKILL of the daemon that runs them, and of one that they query.

A point is the moment after a request to a brick, a lookup or a write to the store. Each request that
changes a brick is a point of its own. Of the other requests, the first of each kind is one.
"""

import os
import random
from collections import Counter
from pathlib import Path

import pytest
from kit import damage
from kit.checks import SEED, listed, make, run, settle, through_fresh_mount
from kit.damage import MIB
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.damage import edits
from bench.rig.waiting import until

pytestmark = pytest.mark.real

CHANGING = ("Change", "Mark", "look_up")
TRAP = """
import asyncio, pathlib
from gd2raft.features.check import bricks, channel, examiner, lookups, runner
examiner.SETTLE_S, runner.SAVE_S, runner.RETRY_S = (0.1,), 0.0, 0.2
directory = pathlib.Path({directory!r})

def trapped(function, label):
    async def call(*arguments, **keywords):
        result = await function(*arguments, **keywords)
        name = label(*arguments)
        with open(directory / "passed", "a") as passed:
            print(name, file=passed)
        count = (directory / "passed").read_text().split().count(name)
        if (directory / f"stop-{{name}}-{{count}}").exists():
            (directory / "reached").touch()
        while (directory / "reached").exists():
            await asyncio.sleep(0.02)
        return result
    return call

channel.Channel.send = trapped(channel.Channel.send, lambda *a: type(a[1]).__name__)
bricks.Bricks.close = trapped(bricks.Bricks.close, lambda *a: "close")
lookups.look_up = trapped(lookups.look_up, lambda *a: "look_up")
runner.Execution._write_list = trapped(runner.Execution._write_list, lambda *a: "write_list")
"""
Point = tuple[str, int]


class Scene:
    """A volume whose copies on the third peer are damaged again for each trial."""

    def __init__(self, make_pool: MakePool, directory: Path, layout: str) -> None:
        self.pool: Pool = make_pool(3)
        self.directory, self.volume = directory, layout
        for peer in self.pool.peers:
            peer.altered(TRAP.format(directory=str(directory)), after_imports=True)
        self.vandal = make(self.pool.start().form(), layout)
        mount = self.pool.mount(layout)
        for name, size in (("contents", MIB + 1), ("missing", 9000), ("sound", 9000)):
            (mount.path / name).write_bytes(os.urandom(size * self.vandal.fragments))
        self.original = damage.contents_of(mount.path)
        settle(self.vandal, mount)
        self.victim, self.foreign = self.vandal.sets[0][2], ""
        self.intact = damage.contents_of(self.victim.root)

    def damage(self) -> None:
        damage.flip(self.victim / "contents", MIB - 4)
        edits.remove(self.victim, "missing")
        name = f"foreign{len(self.original)}"  # The repair adopts it.
        (self.victim / name).write_bytes(b"foreign")
        self.foreign, self.original[name] = f"/{name}", (0o100644, b"foreign")

    def trial(self, action: str, point: Point | None = None, peer: Peer | None = None) -> None:
        """Run a check or a repair, kill the peer's daemon at the point, and judge the result."""
        for file in self.directory.iterdir():
            file.unlink()
        (self.directory / "stop-{}-{}".format(*point or ("", 0))).touch()
        self.pool[1].gd2_done("volume", action, self.volume, *["--deep"] * (action == "check"))
        if peer is not None:
            until((self.directory / "reached").exists, f"the {action} reaches {point}")
            peer.kill()
            (self.directory / "reached").unlink()
            peer.start().ready()
            self.pool.whole()
        found = [problem[:3] for problem in listed(run(self.pool, "check", self.volume, "status"))]
        kind = "fragment" if self.vandal.fragments > 1 else "contents"
        problems = [(kind, "/contents"), ("foreign", self.foreign), ("missing", "/missing")]
        expected = [(*each, [self.victim.name]) for each in sorted(problems) if action == "check"]
        assert found == expected, (action, point, peer)
        if action == "repair":
            assert damage.contents_of(self.victim.root).items() > self.intact.items(), (point, peer)
            damage.assert_bricks_agree(self.vandal.sets, dispersed=self.vandal.fragments > 1)

    def points(self, action: str) -> list[Point]:
        """Run a check or a repair undisturbed, and return the points that it has passed."""
        self.trial(action)
        counts = Counter((self.directory / "passed").read_text().split())
        counts["look_up"] = min(1, counts["look_up"])  # Their number depends on self-heal's speed.
        return [
            (name, number + 1)
            for name, count in sorted(counts.items())
            for number in range(count if name in CHANGING else 1)
        ]


def kill_at_points(scene: Scene, sample: int | None) -> None:
    chosen, peers = random.Random(SEED), (scene.pool[0], scene.pool[2])
    scene.damage()
    for action in ("check", "repair"):
        trials = [(point, peer) for point in scene.points(action) for peer in peers]
        for point, peer in trials if sample is None else chosen.sample(trials, sample):
            print(action, point, peer)
            if action == "repair":
                scene.damage()
                scene.trial("check")
            scene.trial(action, point, peer)
    assert through_fresh_mount(scene.pool, scene.volume) == scene.original


@pytest.mark.timeout(300)
def test_a_check_and_a_repair_survive_kills_at_a_few_points(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    kill_at_points(Scene(make_pool, tmp_path_factory.mktemp("points"), "replica3"), sample=2)


@pytest.mark.timeout(300)
def test_a_file_that_is_copied_into_a_dispersed_volume_gets_its_name_despite_a_kill(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    scene = Scene(make_pool, tmp_path_factory.mktemp("points"), "disperse21")
    for point in (("Read", 1), ("Change", 1)):
        (scene.victim / point[0]).write_bytes(b"foreign")
        scene.original[point[0]] = (0o100644, b"foreign")
        run(scene.pool, "check", scene.volume)
        scene.trial("repair", point, scene.pool[0])
        assert through_fresh_mount(scene.pool, scene.volume) == scene.original


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("layout", ["replica3", "disperse42"])
def test_a_check_and_a_repair_survive_kills_at_every_point(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory, layout: str
) -> None:
    kill_at_points(Scene(make_pool, tmp_path_factory.mktemp("points"), layout), sample=None)
