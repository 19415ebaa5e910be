"""When the controller starts passes. The clock is simulated, and nothing ever heals by itself."""

import asyncio
import itertools
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from memory_store import MemoryStore
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_LINKS_BROKEN
from gd2raft.healing import controller
from gd2raft.observe.bricks.brick_disk import Disk

pytestmark = pytest.mark.fast

PENDING = Disk(heals=True, due={"one": 0.0, "two": 0.0})


class Peer:
    """The peer of brick a. Its disk cannot be read, so no entry counts as stalled."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, top: Path, names: str) -> None:
        bricks = tuple(
            model.Brick(id=name, peer_id=name, path=str(top / name), index=index)
            for index, name in enumerate(names)
        )
        subvol = model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=bricks)
        if len(bricks) == 6:
            dispersed = model.SubvolumeType.DISPERSE
            subvol = replace(subvol, type=dispersed, disperse_count=6, redundancy_count=2)
        started = model.VolumeState.STARTED
        self.volume = model.Volume(
            id="v", name="v", state=started, username="", password="", subvols=(subvol,)
        )
        self.store, self.disk, self.now = MemoryStore(), PENDING, 1000.0
        self.passes: list[float] = []
        self.processes = SimpleNamespace(status=lambda _: SimpleNamespace(pid=0))
        self.peer_id, self.path = "a", bricks[0].path
        local = SimpleNamespace(disk=lambda path: self.disk, report_stalled=lambda names: None)
        monkeypatch.setattr(controller, "time", SimpleNamespace(monotonic=lambda: self.now))
        monkeypatch.setattr(controller, "JITTER_S", 0.0)
        self.healing = controller.Healing(self, local)  # type: ignore[arg-type]

    def view(self) -> model.View:
        return model.View(self.store)

    async def operate(self, *arguments: Any, down: str) -> None:
        self.passes.append(self.now)

    async def query_peers(self, *arguments: Any, **more: Any) -> dict[str, Any]:
        return {}

    def report(self, brick: str, *codes: str) -> None:
        found = tuple(conditions.Condition(code=c, name="", volume="v", brick=brick) for c in codes)
        put = Put(conditions.key_of(brick), model.dump(conditions.Conditions(found=found)))
        asyncio.run(self.store.commit(Commit(put=(put,)), timeout_s=1))

    def pauses(self, seconds: float) -> list[float]:
        """Let time pass, and return the pause before each pass."""

        async def run(end: float) -> None:
            put = Put(model.volume_key("v"), model.dump(self.volume))
            await self.store.commit(Commit(put=(put,)), timeout_s=1)
            while (
                self.now < end
                and (delay_s := await self.healing.reconcile("v", self.path)) is not None
            ):
                self.now += delay_s

        self.passes = [self.now]
        asyncio.run(run(self.now + seconds))
        return [later - earlier for earlier, later in itertools.pairwise(self.passes)]


@pytest.mark.parametrize("disk", [PENDING, Disk(interrupted=True), Disk(hidden=frozenset("x"))])
def test_passes_slow_down_without_progress_and_end_with_the_work(monkeypatch, tmp_path, disk):
    peer = Peer(monkeypatch, tmp_path, "abc")
    peer.disk = disk
    assert peer.pauses(200) == [1, 2, 4, 8, 16, 32, 60, 60]
    peer.disk = Disk()
    assert asyncio.run(peer.healing.reconcile("v", peer.path)) is None


def test_progress_makes_the_passes_frequent_again(monkeypatch, tmp_path):
    peer = Peer(monkeypatch, tmp_path, "abc")
    peer.pauses(70)
    peer.disk = PENDING._replace(due={"two": 0.0})
    assert peer.pauses(4) == [1, 2]


@pytest.mark.parametrize(
    ("names", "offline", "heals"),
    [("abc", "b", False), ("abcdef", "b", True), ("abcdef", "bc", False)],
)
def test_passes_need_enough_bricks_and_start_over_when_they_return(
    monkeypatch, tmp_path, names, offline, heals
):
    peer = Peer(monkeypatch, tmp_path, names)
    for brick in offline:
        peer.report(brick, "BRICK_OFFLINE")
    assert peer.pauses(2000)[-1:] == [controller.BLOCKED_S] * heals
    for brick in offline:
        peer.report(brick)
    assert peer.pauses(4) == [1, 2]


def test_a_split_brain_does_not_keep_the_other_files_from_healing(monkeypatch, tmp_path):
    peer = Peer(monkeypatch, tmp_path, "ab")
    peer.report("a", "SPLIT_BRAIN")
    assert peer.pauses(4) == [1, 2]


def test_no_pass_starts_while_self_heal_is_disabled(monkeypatch, tmp_path):
    peer = Peer(monkeypatch, tmp_path, "ab")
    peer.volume = replace(peer.volume, options={"cluster.self-heal-daemon": "off"})
    assert peer.pauses(200) == []


@pytest.mark.parametrize(("disk", "passes"), [(Disk(interrupted=True), False), (PENDING, True)])
def test_self_heal_is_not_asked_to_guess_beside_known_damage(monkeypatch, tmp_path, disk, passes):
    peer = Peer(monkeypatch, tmp_path, "abc")
    peer.disk = disk
    peer.report("c", BRICK_LINKS_BROKEN.name)
    assert bool(peer.pauses(200)) == passes
