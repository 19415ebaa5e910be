"""Bricks on devices follow the state. They are mounted before they start and removed when deleted.

The tests use a state and a recording provisioner, without a disk.
"""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest
from memory_store import MemoryStore
from msgspec.structs import replace
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.commands.step_kinds import MakeStorage, MeasureDevice
from gd2raft.core import model
from gd2raft.core.kv import Commit, Event
from gd2raft.core.monitoring.storage.codes import BRICK_NOT_MOUNTED, SPACE_NOT_FREED
from gd2raft.core.plan import delete, make_commit, put
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import Device, Space
from gd2raft.devices import manager, mounter
from gd2raft.devices.manager import Storage
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed

pytestmark = pytest.mark.fast

ME, OTHER = "me", "other"
GIB = 1 << 30
DEADLINE_S = 20.0


class Disk:
    """A fake provisioner.

    `busy` holds the bricks that are in use, and `broken` those that cannot be mounted.
    """

    def __init__(self) -> None:
        self.mounted: set[str] = set()
        self.gone: list[str] = []
        self.busy: set[str] = set()
        self.broken: set[str] = set()
        self.away = False
        self.hanging: set[str] = set()  # Device ids.
        self.there = 9

    async def mount(self, part: MakeStorage) -> None:
        await until(lambda: part.device not in self.hanging)
        if part.brick in self.broken:
            raise ProvisionFailed("no such disk")
        self.mounted.add(part.brick)

    async def measure(self, wanted: MeasureDevice) -> int:
        return self.there

    async def undo_make(self, part: MakeStorage) -> None:
        if self.away:
            raise DeviceAway("input/output error")

    async def unmake(self, part: MakeStorage) -> None:
        if part.brick in self.busy:
            raise ProvisionFailed("target is busy")
        self.mounted.discard(part.brick)
        self.gone.append(part.brick)


class World:
    def __init__(self) -> None:
        self.store = MemoryStore()
        self.disk = Disk()
        self.notifications = 0
        self.known = KnownPool(ME, self.store)
        self.storage = Storage(
            membership=self.known,
            mounts_directory=Path("/m"),
            forbidden=(),
            on_mounted=self.on_mounted,
        )
        self.storage._provisioner = lambda name: self.disk  # type: ignore[assignment, method-assign, return-value]

    def on_mounted(self, path: str) -> None:
        self.notifications += 1

    async def commit(self, commit: Commit) -> None:
        result = await self.store.commit(commit, timeout_s=1)
        items = [(p.key, p.value) for p in commit.put] + [(key, None) for key in commit.delete]
        self.storage.on_events([Event(result.revision, key, value) for key, value in items])

    async def put(self, key: str, record: model.Record) -> None:
        await self.commit(make_commit(self.store, (), (put(model.View(self.store), key, record),)))

    async def device(self, identity: str, peer: str = ME) -> None:
        await self.put(
            devices.device_key(identity),
            Device(id=identity, peer_id=peer, path="/d", provisioner="loop", size=9, mounts="/m"),
        )

    async def brick(
        self,
        device: str,
        brick: str,
        *,
        leaving: bool = False,
        claimed: bool = True,
        peer: str = ME,
    ) -> None:
        path = f"/m/{brick}/brick"
        if claimed:
            await self.put(
                model.brick_key(peer, path), model.BrickClaim(volume="v", brick=brick, fsid=7)
            )
        elif self.store.get(model.brick_key(peer, path)) is not None:
            await self.commit(make_commit(self.store, (), (delete(model.brick_key(peer, path)),)))
        await self.put(
            devices.space_key(device, brick),
            Space(brick=brick, volume="v", path=path, size=1, pool=1, leaving=leaving),
        )

    def held(self) -> set[str]:
        return {
            key.split("/")[2] for key, _ in self.store.list(model.SPACES) if key.count("/") == 2
        }


def with_world(test: Callable[[World], Awaitable[None]]) -> Callable[[pytest.MonkeyPatch], None]:
    def run(monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(manager, "GATHER_S", 0.01)
        monkeypatch.setattr(manager, "RETRY_S", 0.01)
        monkeypatch.setattr(manager, "LOOK_S", 0.01)
        monkeypatch.setattr(manager, "START_S", 0.5)
        monkeypatch.setattr(mounter, "RETRY_S", 0.01)
        monkeypatch.setattr(mounter, "SLOW_S", 0.01)

        async def body() -> None:
            world = World()
            try:
                await test(world)
            finally:
                await world.storage.close()

        asyncio.run(body())

    run.__name__ = test.__name__
    return run


@with_world
async def test_startup_mounts_only_this_peers_bricks_before_it_returns(
    world: World,
) -> None:
    await world.device("d1")
    await world.device("d2", OTHER)
    await world.brick("d1", "a")
    await world.brick("d2", "b", peer=OTHER)
    await world.brick("d1", "half-made", claimed=False)
    await world.brick("d1", "gone", leaving=True, claimed=False)
    await world.storage.start()
    assert world.disk.mounted == {"a"} and world.notifications == 1


@with_world
async def test_a_start_directly_after_an_adoption_waits_for_the_mount(world: World) -> None:
    await world.storage.start()
    await world.device("d1", OTHER)
    await world.brick("d1", "a")
    await world.brick("d1", "b")
    world.disk.broken = {"b"}
    await world.device("d1")
    assert not world.disk.mounted
    await asyncio.gather(
        world.storage.await_mount("/m/a/brick", 1e9), world.storage.await_mount("/m/b/brick", 1e9)
    )
    assert world.disk.mounted == {"a"}


@with_world
async def test_a_brick_that_cannot_be_mounted_blocks_nothing_and_is_retried(
    world: World,
) -> None:
    await world.device("d1")
    await world.brick("d1", "a")
    await world.brick("d1", "b")
    world.disk.broken = {"a"}
    await world.storage.start()
    assert world.disk.mounted == {"b"}
    world.disk.broken = set()
    await until(lambda: world.disk.mounted == {"a", "b"} and world.notifications == 2)


@with_world
async def test_a_hanging_disk_delays_only_its_own_bricks_and_they_are_reported(
    world: World,
) -> None:
    await world.device("d1")
    await world.device("d2")
    stuck = {f"stuck{number}" for number in range(manager.AT_ONCE_MAX + 1)}
    for brick in stuck:
        await world.brick("d1", brick)
    await world.brick("d2", "good")
    await world.brick("d2", "old", leaving=True, claimed=False)
    world.disk.hanging = {"d1"}
    await world.storage.start()
    assert world.disk.mounted == {"good"} and world.notifications == 1
    await until(lambda: world.disk.gone == ["old"])
    assert [code for code, _ in world.storage.problems()] == [BRICK_NOT_MOUNTED] * len(stuck)
    world.disk.hanging = set()
    await until(lambda: world.disk.mounted == {"good", *stuck} and not world.storage.problems())
    assert world.notifications == 1 + len(stuck)


@with_world
async def test_a_deleted_brick_is_torn_down_and_then_forgotten(world: World) -> None:
    await world.device("d1")
    await world.brick("d1", "a")
    await world.brick("d1", "b")
    await world.storage.start()
    await world.brick("d1", "a", leaving=True, claimed=False)
    await until(lambda: world.held() == {"b"})
    assert world.disk.gone == ["a"] and world.disk.mounted == {"b"}


@with_world
async def test_a_busy_brick_stays_in_the_records_until_it_is_free(world: World) -> None:
    await world.device("d1")
    await world.brick("d1", "a", leaving=True, claimed=False)
    world.disk.busy = {"a"}
    await world.storage.start()
    with pytest.raises(ProvisionFailed, match="target is busy"):
        await world.storage.free([devices.space_key("d1", "a")])
    assert world.held() == {"a"}
    busy = (SPACE_NOT_FREED, "a former brick of volume v on device /d: target is busy")
    assert world.storage.problems() == [busy]
    world.disk.busy = set()
    await until(lambda: world.held() == set())
    assert not world.storage.problems()


@with_world
async def test_nothing_is_torn_down_on_an_outdated_state_or_while_its_brick_is_claimed(
    world: World,
) -> None:
    world.known.current = False
    await world.device("d1")
    await world.brick("d1", "old", leaving=True, claimed=False)
    await world.storage.start()
    await asyncio.sleep(0.05)  # several rounds
    assert world.disk.gone == []
    await world.brick("d1", "claimed", leaving=True)
    world.known.current = True
    await until(lambda: world.held() == {"claimed"})
    assert world.disk.gone == ["old"]


@with_world
async def test_a_significant_shortfall_in_the_size_of_a_device_is_reported(
    world: World,
) -> None:
    def short() -> int:
        found = devices.find(model.View(world.store), "d1")
        assert found is not None
        return found.short

    await world.put(
        devices.device_key("d1"),
        Device(id="d1", peer_id=ME, path="/d", provisioner="loop", size=10 * GIB, tags={"a": "b"}),
    )
    world.disk.there = 10 * GIB - manager.SHORT_BYTES_MIN
    await world.storage.start()
    revision = world.store.revision
    await asyncio.sleep(0.05)  # several checks
    assert world.store.revision == revision, "a little less is not worth a word"
    world.disk.there = 7 * GIB
    await until(lambda: short() == 3 * GIB)
    world.storage.on_events(None)  # as the store does
    revision = world.store.revision
    await asyncio.sleep(0.05)
    assert world.store.revision == revision, "it is reported once"
    world.disk.there = 12 * GIB
    await until(lambda: short() == 0)
    found = devices.find(model.View(world.store), "d1")
    assert found is not None and found.tags == {"a": "b"} and found.size == 10 * GIB


@with_world
async def test_an_undo_waits_for_a_missing_disk_while_its_device_is_in_the_pool(
    world: World,
) -> None:
    part = MakeStorage(
        provisioner="loop", device="d1", device_path="/d", brick="a", mount="/m/a", size=1, pool=1
    )
    await world.device("d1")
    world.disk.away = True
    with pytest.raises(DeviceAway):
        await world.storage.undo_make(part)
    await world.commit(make_commit(world.store, (), (delete(devices.device_key("d1")),)))
    await world.storage.undo_make(part)


@with_world
async def test_a_command_frees_the_named_bricks_and_is_idempotent(world: World) -> None:
    await world.device("d1")
    await world.brick("d1", "a", leaving=True, claimed=False)
    await world.brick("d1", "b")
    world.storage.on_events(None)
    keys = [devices.space_key("d1", name) for name in ("a", "b")]
    await world.storage.free(keys)
    await world.storage.free(keys)
    assert world.disk.gone == ["a"] and world.held() == {"b"}


@with_world
async def test_a_replaced_brick_is_deleted_only_when_it_is_no_longer_kept(world: World) -> None:
    await world.device("d1")
    key = devices.space_key("d1", "old")
    old = Space(brick="old", volume="v", path="/m/old/brick", size=1, pool=1, leaving=True)
    await world.put(key, replace(old, kept_for=0))
    await world.storage.start()
    await world.storage.free([key])
    await world.brick("d1", "deleted", leaving=True, claimed=False)
    await until(lambda: world.held() == {"old"})
    assert world.disk.gone == ["deleted"]
    await world.put(key, old)
    await until(lambda: not world.held())
    assert world.disk.gone == ["deleted", "old"]


@with_world
async def test_a_pending_mount_follows_its_device_to_another_path(world: World) -> None:
    await world.device("d1")
    await world.brick("d1", "a")
    world.disk.broken = {"a"}
    await world.storage.start()
    await until(lambda: "on device /d is" in str(world.storage.problems()))
    device = devices.all_devices(model.View(world.store))[0]
    await world.put(devices.device_key("d1"), replace(device, path=device.former_path))
    await until(lambda: "on device /d.former-d1 is" in str(world.storage.problems()))
    world.disk.broken = set()
    await until(lambda: world.disk.mounted == {"a"})
