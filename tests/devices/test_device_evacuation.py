"""Evacuation of failed devices: which peer moves bricks, what it records, and when a brick is
filled.

The tests use a state and functions, without a daemon.
"""

import asyncio
from collections.abc import Awaitable, Callable
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from memory_store import MemoryStore
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.changes import Changes, tell
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.brick_survey import BrickReport
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.copies.rating import Fault
from gd2raft.core.kv import Commit, Event
from gd2raft.core.model import Brick, Subvolume, SubvolumeType, Volume, VolumeState
from gd2raft.core.plan import Refused, delete, make_commit, put
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import Device, Space, State
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.daemon.controllers.device_evacuation.controller import Evacuation
from gd2raft.daemon.controllers.device_evacuation.refills import is_whole
from gd2raft.daemon.controllers.runner import ControllerRunner
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.fast

DEVICE, OTHER = "1" * 32, "2" * 32
DEADLINE_S = 20.0


class World:
    """`waiting` holds the pending heal entries by brick. `refuse` is the reason to refuse moves."""

    def __init__(self) -> None:
        self.store = MemoryStore()
        self.refuse = ""
        self.moved: list[str] = []
        self.surveys = 0
        self.waiting: dict[str, int] = {}
        self.known = KnownPool("p1", self.store)
        self.known.run_command = self.run  # type: ignore[attr-defined]
        self.known.query_peers = self.query  # type: ignore[attr-defined]
        self.store.status = lambda: SimpleNamespace(voters=(), leader="")  # type: ignore[attr-defined]
        evacuation = Evacuation()
        self.runner = ControllerRunner(self.known, [evacuation.controller()])  # type: ignore[arg-type]

    async def run(self, command: str, request: Any, timeout_s: float, *_: Any, **__: Any) -> None:
        if command == "device-remove":
            key = devices.device_key(request.device)
            await self.commit(make_commit(self.store, (), (delete(key),)))
            return
        assert command == "volume-replace-brick" and isinstance(request, VolumeReplaceBrick)
        if self.refuse:
            raise Refused(self.refuse)
        self.moved.append(request.src_brickpath)
        key = next(
            k
            for k, i in self.store.list(model.SPACES)
            if k.count("/") == 2 and request.src_brickpath.encode() in i.value
        )
        await self.commit(make_commit(self.store, (), (delete(key),)))

    async def query(self, volume: Volume, name: str, arguments: Any, *, peers: Any, timeout_s: Any):
        self.surveys += 1
        answers = dict.fromkeys(peers, Answered(error="the peer is down"))
        for brick, entries in self.waiting.items():
            marks = Marks(pending=["a"] if entries else [])
            report = BrickReport(online=True, mounts=0, entries=entries, marks=marks)
            answers[f"p-{brick}"] = Answered(value={brick: msgspec.to_builtins(report)})
        return answers

    async def commit(self, commit: Commit) -> None:
        result = await self.store.commit(commit, timeout_s=1)
        items = [(p.key, p.value) for p in commit.put] + [(key, None) for key in commit.delete]
        events = [Event(result.revision, key, value) for key, value in items]
        tell(self.runner.listeners(), Changes(events))

    async def store_record(self, key: str, record: model.Record) -> None:
        await self.commit(make_commit(self.store, (), (put(model.View(self.store), key, record),)))

    async def device(self, state: State, *paths: str) -> None:
        if paths:
            bricks = (
                model.Brick(id=p[1:], peer_id="p1", path=p, index=0, device=DEVICE) for p in paths
            )
            subvol = model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=tuple(bricks))
            fields: dict[str, Any] = {"username": "", "password": "", "subvols": (subvol,)}
            volume = Volume(id="v", name="v", state=model.VolumeState.CREATED, **fields)
            await self.store_record(model.volume_key("v"), volume)
        for path in paths:
            await self.store_record(
                devices.space_key(DEVICE, path[1:]),
                Space(brick=path[1:], volume="v", path=path, size=1, pool=1),
            )
        await self.store_record(
            devices.device_key(DEVICE),
            Device(id=DEVICE, peer_id="p1", path="/d", provisioner="loop", size=9, state=state),
        )

    def note(self) -> str:
        found = devices.find(model.View(self.store), DEVICE)
        assert found is not None
        return found.note


def with_world(test: Callable[[World], Awaitable[None]]) -> Callable[[pytest.MonkeyPatch], None]:
    def run(monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("gd2raft.daemon.controllers.device_evacuation.controller.EVERY_S", 0.01)

        async def body() -> None:
            world = World()
            world.runner.start()
            try:
                await test(world)
            finally:
                await world.runner.close()

        asyncio.run(body())

    run.__name__ = test.__name__
    return run


@with_world
async def test_only_the_bricks_of_a_failed_device_are_moved(
    world: World,
) -> None:
    await world.device(State.ONLINE, "/a", "/b")
    await world.store_record(
        devices.space_key(OTHER, "c"), Space(brick="c", volume="v", path="/c", size=1, pool=1)
    )
    await asyncio.sleep(0)
    assert world.moved == []
    await world.device(State.FAILED)
    await until(lambda: len(world.moved) == 2)
    assert sorted(world.moved) == ["/a", "/b"]


@with_world
async def test_a_lost_device_is_removed_unless_a_snapshot_is_found_on_it(world: World) -> None:
    space = devices.space_key(DEVICE, "a")
    copy = DiskCopy(id="c", peer_id="p1", owner="s", volume="v", source="/a", space=space)
    await world.store_record(copy.key, copy)
    for name in (DEVICE, OTHER):  # Each round visits them in this order.
        lost = Device(
            id=name, peer_id="p1", path="/d", provisioner="loop", state=State.FAILED, lost=True
        )
        await world.store_record(devices.device_key(name), lost)
    await until(lambda: not world.store.get(devices.device_key(OTHER)))
    assert world.store.get(devices.device_key(DEVICE))
    await world.store_record(copy.key, msgspec.structs.replace(copy, lost=True))
    await until(lambda: not world.store.get(devices.device_key(DEVICE)))


@with_world
async def test_only_the_leader_moves_bricks_and_it_starts_when_elected(
    world: World,
) -> None:
    world.known.leader = False
    await world.device(State.FAILED, "/a")
    await asyncio.sleep(0.05)  # several rounds
    assert world.moved == []
    world.known.leader = True
    world.runner.role_changed()
    await until(lambda: world.moved == ["/a"])


@with_world
async def test_a_failed_move_is_recorded_and_retried(world: World) -> None:
    world.refuse = "no room"
    await world.device(State.FAILED, "/a")
    await until(lambda: world.note() == "brick a of v: no room")
    world.refuse = ""
    await until(lambda: world.moved == ["/a"] and world.note() == "")


@with_world
async def test_a_recovered_device_keeps_its_bricks(world: World) -> None:
    world.refuse = "not yet"
    await world.device(State.FAILED, "/a")
    await until(world.note)
    await world.device(State.OFFLINE)
    world.refuse = ""
    await asyncio.sleep(0.05)
    assert world.moved == []


def replicated(*bricks: str) -> Subvolume:
    made = tuple(Brick(id=b, peer_id=f"p-{b}", path=f"/{b}", index=i) for i, b in enumerate(bricks))
    return Subvolume(type=SubvolumeType.REPLICATE, bricks=made, replica_count=len(bricks))


@with_world
async def test_a_new_brick_is_filling_until_it_has_no_pending_entries(
    world: World,
) -> None:
    volume = Volume(
        id="i",
        name="v",
        state=VolumeState.STARTED,
        username="",
        password="",
        subvols=(replicated("a", "b"),),
    )
    key = devices.space_key(DEVICE, "a")
    world.waiting = {"a": 0, "b": 5}
    await world.store_record(model.volume_key("v"), volume)
    await world.store_record(
        key, Space(brick="a", volume="v", path="/a", size=1, pool=1, filling=True)
    )
    await until(lambda: world.surveys > 1)
    world.waiting = {"a": 0}
    await asyncio.sleep(0.03)
    item = world.store.get(key)
    assert item is not None and msgspec.json.decode(item.value)["filling"], (
        "the other brick could not be asked"
    )
    world.waiting = {"a": 0, "b": 0}
    await until(lambda: not model.load(key, world.store.get(key).value, Space).filling)  # type: ignore[union-attr]


def test_a_dispersed_brick_is_complete_when_enough_other_bricks_confirm_it() -> None:
    made = msgspec.structs.replace(
        replicated("a", "b", "c", "d", "e", "f"),
        type=SubvolumeType.DISPERSE,
        replica_count=0,
        disperse_count=6,
        redundancy_count=2,
    )
    unknown, stale = Fault(Copy.UNKNOWN, "", passing=True), Fault(Copy.STALE, "", passing=True)
    assert is_whole(made, "a", {"f": unknown})
    assert not is_whole(made, "a", {"e": unknown, "f": unknown}), "three others are too few"
    assert not is_whole(made, "a", {"a": unknown}), "the brick itself did not answer"
    assert not is_whole(made, "a", {"a": stale})
