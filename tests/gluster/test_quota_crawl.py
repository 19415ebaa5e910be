"""Quota crawls: which bricks are due, what survives a daemon crash, and which entries are visited.

A directory stands in for the mounted brick.
"""

import asyncio
import contextlib
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest
from memory_store import MemoryStore
from running_controllers import ControllerHost
from waiting import until

from gd2raft.core import model
from gd2raft.extension.controller import Key
from gd2raft.features.quota import crawl as quota_crawl
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.crawl import Crawls
from gd2raft.process.mount import MountFailed
from gd2raft.steps.walking import Progress

pytestmark = pytest.mark.fast

ME = "peer-1"
DEADLINE_S = 10.0


def volume(*, on: bool = True, version: int = 1) -> model.Volume:
    brick = model.Brick(id="b", peer_id=ME, path="/bricks/v", index=0)
    subvol = model.Subvolume(
        type=model.SubvolumeType.DISTRIBUTE,
        bricks=(brick, msgspec.structs.replace(brick, peer_id="other")),
    )
    return model.Volume(
        id="i", name="v", state=model.VolumeState.STARTED, username="", password="", subvols=(subvol,),
        options={quotas.ON: "on" if on else "off"}, quota_version=version,
    )  # fmt: skip


class Mounts:
    """A fake MountPlace that mounts a directory. The first `fails` mounts fail."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.mounted_ids = list[str]()
        self.fails = 0

    @contextlib.asynccontextmanager
    async def mounted(
        self, volume: str, *, client_pid: int, timeout_s: float, volfile_id: str
    ) -> AsyncIterator[Path]:
        self.mounted_ids.append(volfile_id)
        if self.fails:
            self.fails -= 1
            raise MountFailed("the brick is down")
        yield self.root


class Peer(ControllerHost):
    def __init__(self, directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(ME, MemoryStore())
        self.state_dir = directory
        self.processes = SimpleNamespace(status=lambda path: SimpleNamespace(online=True))
        self.directory = directory / "quota"
        self.mounts = Mounts(directory / "root")
        self.visited: list[bool] = []  # whether each crawl was a cleanup
        self.hold = threading.Event()
        self.hold.set()
        monkeypatch.setattr(quota_crawl, "RETRY_FIRST_S", 0.01)
        monkeypatch.setattr(quota_crawl, "_counts", lambda root, on: on)
        monkeypatch.setattr(quota_crawl, "visit", self.visit)

    def visit(self, root: Path, after: str, clean: bool) -> Iterator[Progress]:
        self.visited.append(clean)
        while not self.hold.wait(0.01):
            yield Progress("/half", 1)

    def daemon(self) -> contextlib.AbstractAsyncContextManager[object]:
        return self.running(quota_crawl.CONTROLLER, quota_crawl.ORPHANS)

    async def put(self, wanted: model.Volume | None) -> None:
        claim = wanted and model.BrickClaim(volume="v", brick="b")
        await self.write({model.volume_key("v"): wanted, model.brick_key(ME, "/bricks/v"): claim})

    def counted(self, wanted: model.Volume) -> bool:
        return self.instance(Crawls).counted(wanted, next(wanted.bricks()))

    async def follow(self, wanted: model.Volume) -> None:
        await self.put(wanted)
        await until(lambda: self.counted(wanted))


def run(test: Callable[[], Awaitable[None]]) -> None:
    asyncio.run(asyncio.wait_for(test(), DEADLINE_S))  # type: ignore[arg-type]


@pytest.fixture
def peer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Peer:
    return Peer(tmp_path, monkeypatch)


def test_each_brick_of_this_peer_is_counted_once_and_cleaned_up_once(peer: Peer) -> None:
    async def test() -> None:
        async with peer.daemon():
            for wanted, visited in (
                (volume(), [False]),
                (volume(), [False]),
                (volume(on=False), [False, True]),
                (volume(on=False), [False, True]),
            ):
                await peer.follow(wanted)
                assert peer.visited == visited
        assert peer.mounts.mounted_ids == [f"client_per_brick/v.client.{ME}.bricks-v.vol"] * 2
        await until(lambda: not any(peer.directory.iterdir()), "a thread has removed the note")

    run(test)


def test_an_offline_brick_is_not_mounted(peer: Peer) -> None:
    answers = [False, True]

    def status(path: str) -> SimpleNamespace:
        assert peer.mounts.mounted_ids == []
        return SimpleNamespace(online=answers.pop(0))

    async def test() -> None:
        peer.processes.status = status
        async with peer.daemon():
            await peer.follow(volume())
        assert (answers, peer.visited) == ([], [False])

    run(test)


def test_enabling_quota_again_starts_a_new_count(peer: Peer) -> None:
    async def test() -> None:
        async with peer.daemon():
            for version in (1, 2):
                await peer.follow(volume(version=version))
        assert peer.visited == [False, False]

    run(test)


def test_the_next_daemon_repeats_an_interrupted_crawl_but_not_a_finished_one(
    peer: Peer,
) -> None:
    async def test() -> None:
        peer.hold.clear()
        async with peer.daemon():
            await peer.put(volume())
            await until(lambda: bool(peer.visited))
        assert not peer.counted(volume())
        peer.hold.set()
        for _ in range(2):
            async with peer.daemon():
                await until(lambda: peer.counted(volume()))
        assert peer.visited == [False, False]

    run(test)


def test_disabling_quota_during_a_count_stops_it_and_cleans_up(peer: Peer) -> None:
    async def test() -> None:
        peer.hold.clear()
        async with peer.daemon():
            await peer.put(volume())
            await until(lambda: bool(peer.visited))
            await peer.put(volume(on=False))
            peer.hold.set()
            await until(lambda: peer.counted(volume(on=False)))
        assert peer.visited == [False, True]

    run(test)


def test_an_offline_brick_is_retried(peer: Peer) -> None:
    async def test() -> None:
        peer.mounts.fails = 2
        async with peer.daemon():
            await peer.follow(volume())
        assert peer.visited == [False]
        assert len(peer.mounts.mounted_ids) == 3

    run(test)


@pytest.mark.parametrize("current", [True, False])
def test_the_records_of_a_deleted_volume_are_dropped_unless_the_state_may_be_stale(
    peer: Peer, current: bool
) -> None:
    async def test() -> None:
        peer.current = current
        async with peer.daemon():
            await peer.follow(volume())
            await peer.put(None)
            kept = 0 if current else 1
            await until(lambda: len(list(peer.directory.iterdir())) == kept)
        peer.current = True
        async with peer.daemon():
            await until(lambda: not any(peer.directory.iterdir()))

    run(test)


@pytest.mark.parametrize("done", [False, True], ids=["first", "last"])
def test_a_note_that_is_being_saved_when_its_brick_leaves_is_removed(
    peer: Peer, monkeypatch: pytest.MonkeyPatch, done: bool
) -> None:
    saving, has_left, saved = threading.Event(), threading.Event(), threading.Event()
    write_note, forget = quota_crawl.write_note, Crawls.forget

    def write_slowly(directory: Path, note: quota_crawl.Note) -> None:
        if note.done is done:
            saving.set()
            has_left.wait(DEADLINE_S)
        write_note(directory, note)
        if note.done is done:
            saved.set()

    def forget_and_tell(crawls: Crawls, key: Key) -> None:
        forget(crawls, key)
        has_left.set()

    monkeypatch.setattr(quota_crawl, "write_note", write_slowly)
    monkeypatch.setattr(Crawls, "forget", forget_and_tell)

    async def test() -> None:
        async with peer.daemon():
            await peer.put(volume())
            await until(saving.is_set)
            await peer.put(None)
            await until(saved.is_set)
            await until(lambda: not any(peer.directory.iterdir()), "the note is gone")

    run(test)


def test_every_entry_is_visited_and_links_are_not_followed(tmp_path: Path) -> None:
    (tmp_path / "a" / "b").mkdir(parents=True)
    (tmp_path / "a" / "f").touch()
    (tmp_path / "a" / "b" / "up").symlink_to(tmp_path)
    for after, entries in {"/": 5, "/a/b": 2, "/a/deleted": 1}.items():
        assert sum(piece.entries for piece in quota_crawl.visit(tmp_path, after, False)) == entries
