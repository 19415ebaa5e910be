"""A peer that was offline undoes the leftovers of aborted transactions and deletes old notes."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest
from memory_store import MemoryStore
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.core import model
from gd2raft.core.kv import Commit, Event, Put
from gd2raft.core.plan import Arguments, Change, Plan, StepKind
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction, Undo, touched
from gd2raft.steps.notes import DIRECTORY, NotesOnDisk
from gd2raft.store.interface import NoQuorum
from gd2raft.transaction.messages import StepCall
from gd2raft.transaction.step_locks import StepLocks
from gd2raft.transaction.step_runner import StepError, StepRunner
from gd2raft.transaction.undo_worker import UndoWorker

pytestmark = pytest.mark.fast

ME, OTHER = "me", "other"
ID = "11111111-2222-4333-8444-555555555555"
DEADLINE_S = 20.0


class Directory(Arguments, frozen=True, kw_only=True):
    path: str


KIND = StepKind("directory.make", Directory, undoable=True, timeout_s=5)


class Peer:
    """An undo worker with an in-memory store. Steps are only recorded.

    `broken` holds the paths whose undo fails.
    """

    def __init__(self, notes: Path) -> None:
        self.store = MemoryStore()
        self.ran: list[tuple[str, bool]] = []
        self.broken: set[str] = set()
        self.away = False  # the broken paths are on a missing disk
        self.hangs: asyncio.Event | None = None  # a "do" waits for it
        self.begun: Callable[[], None] = lambda: None
        self.known = KnownPool(ME, self.store)
        locks, kinds = StepLocks(), {KIND.name: KIND}
        self.undo_worker = UndoWorker(self.known, self.do, kinds, locks, NotesOnDisk(notes.parent))
        self.runner = StepRunner(self.known, self.do, kinds, locks, self.undo_worker.make_way)

    async def do(self, name: str, transaction: str, arguments: Any, undo: bool) -> dict[str, Any]:
        if arguments.path in self.broken:
            raise StepError("disk gone", away=self.away)
        if not undo and self.hangs is not None:
            self.begun()
            await self.hangs.wait()
        self.ran.append((arguments.path, undo))
        return {}

    async def put(self, key: str, record: model.Record) -> int:
        return (
            await self.store.commit(Commit(put=(Put(key, model.dump(record)),)), timeout_s=1)
        ).revision

    async def leave(
        self, *paths: str, peer: str = ME, identity: str = ID, held: tuple[str, ...] = ()
    ) -> None:
        undo = tuple(Undo(kind=KIND.name, arguments={"path": path}) for path in paths)
        key = model.leftovers_prefix(peer) + identity
        await self.put(
            key, Leftover(transaction=identity, command="c", since=1.0, undo=undo, held=held)
        )
        self.undo_worker.on_events([Event(self.store.revision, key, b"")])

    def left(self) -> list[str]:
        return [key for key, _ in self.store.list(model.LEFTOVERS) if key.count("/") == 2]


def with_peer(test: Callable[[Peer, Path], Awaitable[None]]) -> Callable[[Path], None]:
    def run(tmp_path: Path) -> None:
        async def body() -> None:
            notes = tmp_path / DIRECTORY
            notes.mkdir()
            peer = Peer(notes)
            try:
                await test(peer, notes)
            finally:
                await peer.undo_worker.close()
                await peer.runner.close()

        asyncio.run(body())

    run.__name__ = test.__name__
    return run


@with_peer
async def test_leftovers_are_undone_in_order_and_removed(peer: Peer, notes: Path) -> None:
    await peer.leave("/b", "/a")
    peer.undo_worker.start()
    await until(lambda: not peer.left())
    assert peer.ran == [("/b", True), ("/a", True)]


@with_peer
async def test_leftovers_of_another_peer_are_ignored(peer: Peer, notes: Path) -> None:
    await peer.leave("/a", peer=OTHER)
    await peer.leave("/b")
    peer.undo_worker.start()
    await until(lambda: len(peer.left()) == 1)
    assert peer.ran == [("/b", True)]


@with_peer
async def test_a_failed_undo_is_kept_and_one_broken_disk_does_not_block_another(
    peer: Peer, notes: Path
) -> None:
    peer.broken = {"/a"}
    await peer.leave("/a")
    await peer.leave("/b", identity=ID.replace("1", "9"))
    await peer.undo_worker.tidy()
    assert peer.ran == [("/b", True)]
    assert len(peer.left()) == 1
    peer.broken = set()
    await peer.undo_worker.tidy()
    assert peer.left() == []


@with_peer
async def test_a_leftover_of_a_step_that_this_daemon_lacks_stays(peer: Peer, notes: Path) -> None:
    undo = (Undo(kind="later.step", arguments={}),)
    await peer.put(
        model.leftovers_prefix(ME) + ID, Leftover(transaction=ID, command="c", since=1.0, undo=undo)
    )
    await peer.undo_worker.tidy()
    assert len(peer.left()) == 1


@with_peer
async def test_a_finished_undo_that_could_not_be_recorded_is_recorded_later(
    peer: Peer, notes: Path
) -> None:
    await peer.leave("/a")
    commit, peer.store.commit = peer.store.commit, no_quorum  # type: ignore[method-assign]
    await peer.undo_worker.tidy()
    assert len(peer.left()) == 1
    peer.store.commit = commit  # type: ignore[method-assign]
    await peer.undo_worker.tidy()
    assert peer.left() == []


async def no_quorum(commit: Commit, *, timeout_s: float) -> Any:
    raise NoQuorum("no quorum")


@with_peer
async def test_a_later_step_runs_after_the_leftovers_are_undone(peer: Peer, notes: Path) -> None:
    await peer.leave("/a")
    record = Transaction(
        id="t2",
        command="c",
        phase=Phase.PREPARING,
        plan=msgspec.to_builtins(Plan()),
        initiator="i",
        started=0.0,
    )
    revision = await peer.put(model.TRANSACTIONS + "t2", record)
    outcome = await peer.runner.run(
        StepCall("t2", revision, KIND.name, b'{"path":"/a"}', False, "r", 5.0)
    )
    assert outcome.problem is None
    assert peer.ran == [("/a", True), ("/a", False)]


@with_peer
async def test_a_step_does_not_start_while_a_leftover_of_the_same_object_cannot_be_undone(
    peer: Peer, notes: Path
) -> None:
    """The undo would run later and revert the new step's effect."""
    claim = model.brick_key(ME, "/a")
    plan = Plan(locks=("volume/v",), claims=(Change(claim, {}),))
    record = Transaction(
        id="t2",
        command="c",
        phase=Phase.PREPARING,
        plan=msgspec.to_builtins(plan),
        initiator="i",
        started=0.0,
    )
    revision = await peer.put(model.TRANSACTIONS + "t2", record)
    call = StepCall("t2", revision, KIND.name, b'{"path":"/new"}', False, "r", 5.0)
    peer.broken = {"/a"}
    for held in (("volume/v",), (claim,)):
        await peer.leave("/a", held=held)
        refused = await peer.runner.run(call)
        assert (
            refused.problem is not None
            and "is not undone yet on this peer: disk gone" in refused.problem.error
        )
    assert peer.ran == []
    await peer.leave("/a", held=("volume/other",))
    assert (await peer.runner.run(call)).problem is None, (
        "what concerns another volume holds nothing up"
    )
    await peer.leave("/a", held=("volume/v",))
    peer.broken = set()
    assert (await peer.runner.run(call)).problem is None
    assert peer.ran == [("/new", False), ("/a", True), ("/new", False)]


@with_peer
async def test_only_an_undo_reports_a_missing_disk(peer: Peer, notes: Path) -> None:
    """A step that finds no disk has failed, but an undo is retried later."""
    peer.broken, peer.away = {"/a"}, True
    for phase, undo in ((Phase.PREPARING, False), (Phase.UNDOING, True)):
        record = Transaction(
            id=ID,
            command="c",
            phase=phase,
            plan=msgspec.to_builtins(Plan()),
            initiator="i",
            started=0.0,
        )
        revision = await peer.put(model.TRANSACTIONS + ID, record)
        outcome = await peer.runner.run(
            StepCall(ID, revision, KIND.name, b'{"path":"/a"}', undo, "r", 5.0)
        )
        assert outcome.problem is not None and outcome.problem.away is undo


@with_peer
async def test_a_missing_disk_blocks_only_the_same_step_on_its_brick(
    peer: Peer, notes: Path
) -> None:
    async def step_of_a_later_one(path: str) -> str:
        plan = Plan(locks=("volume/v",), before=((KIND.at(ME, Directory(path=path)),),))
        record = Transaction(
            id="t2",
            command="c",
            phase=Phase.PREPARING,
            plan=msgspec.to_builtins(plan),
            initiator="i",
            started=0.0,
        )
        revision = await peer.put(model.TRANSACTIONS + "t2", record)
        outcome = await peer.runner.run(
            StepCall("t2", revision, KIND.name, b'{"path":"/elsewhere"}', False, "r", 5.0)
        )
        return outcome.problem.error if outcome.problem else ""

    peer.broken = {"/a"}
    await peer.leave("/a", held=touched([(KIND.name, {"path": "/a"})]))
    assert await step_of_a_later_one("/b") == ""
    assert "is not undone yet" in await step_of_a_later_one("/a")


@with_peer
async def test_a_leftover_is_undone_after_the_step_that_is_still_running(
    peer: Peer, notes: Path
) -> None:
    """The leader gave up on this peer while the peer hung in the step."""
    record = Transaction(
        id=ID,
        command="c",
        phase=Phase.PREPARING,
        plan=msgspec.to_builtins(Plan()),
        initiator="i",
        started=0.0,
    )
    revision = await peer.put(model.TRANSACTIONS + ID, record)
    hanging, peer.hangs = asyncio.Event(), asyncio.Event()
    peer.begun = hanging.set
    doing = asyncio.create_task(
        peer.runner.run(StepCall(ID, revision, KIND.name, b'{"path":"/a"}', False, "r", 5.0))
    )
    await hanging.wait()
    await peer.store.commit(Commit(delete=(model.TRANSACTIONS + ID,)), timeout_s=1)
    await peer.leave("/a")
    peer.undo_worker.start()
    late = await peer.runner.run(
        StepCall(ID, revision, KIND.name, b'{"path":"/b"}', False, "r", 5.0)
    )
    assert late.problem is not None and "already ended" in late.problem.error
    peer.hangs.set()
    await doing
    await until(lambda: not peer.left())
    assert peer.ran == [("/a", False), ("/a", True)]


@with_peer
async def test_notes_are_deleted_once_their_transaction_and_its_leftovers_are_gone(
    peer: Peer, notes: Path
) -> None:
    living, left, over = (ID.replace("1", digit) for digit in "678")
    for identity in (living, left, over):
        (notes / f"{identity}-abc.json").write_text("{}")
    record = Transaction(
        id=living,
        command="c",
        phase=Phase.PREPARING,
        plan=msgspec.to_builtins(Plan()),
        initiator="i",
        started=0.0,
    )
    await peer.put(model.TRANSACTIONS + living, record)
    peer.broken = {"/a"}
    await peer.leave("/a", identity=left)
    peer.undo_worker.start()
    await until(lambda: len(list(notes.iterdir())) < 3)
    assert sorted(n.name[:36] for n in notes.iterdir()) == sorted([living, left])


@with_peer
async def test_an_outdated_state_causes_no_undo_and_deletes_no_note(
    peer: Peer, notes: Path
) -> None:
    """A restarted peer may see a leftover that it undid long ago, where a later command has since
    built.
    """
    peer.known.current = False
    note = notes / f"{ID}-abc.json"
    note.write_text("{}")
    peer.undo_worker.start()
    await peer.leave("/a")
    await until(lambda: not peer.undo_worker._wake.is_set())
    assert note.exists() and not peer.ran and peer.left()
    peer.known.current = True
    peer.undo_worker.on_events(None)
    await until(lambda: not note.exists())
    assert peer.ran == [("/a", True)] and not peer.left()


def test_a_step_that_needs_a_newer_state_requests_it_at_once(tmp_path: Path) -> None:
    async def play() -> None:
        peer, expedited = Peer(tmp_path), asyncio.Event()
        wait = peer.store.wait_revision

        async def wait_revision(revision: int, *, timeout_s: float) -> None:
            if revision > peer.store.revision:  # The Raft store then fetches the entries.
                expedited.set()
            await wait(revision, timeout_s=timeout_s)

        peer.store.wait_revision = wait_revision
        runner = StepRunner(peer.known, peer.do, {KIND.name: KIND}, StepLocks())
        record = Transaction(
            id=ID, command="c", phase=Phase.PREPARING, initiator=OTHER, started=1.0
        )
        arguments = msgspec.json.encode(Directory(path="/a"))

        def call(revision: int) -> StepCall:
            return StepCall(
                transaction=ID,
                revision=revision,
                kind=KIND.name,
                arguments=arguments,
                undo=False,
                request_id="r",
                timeout_s=DEADLINE_S,
            )

        running = asyncio.create_task(runner.run(call(peer.store.revision + 1)))
        async with asyncio.timeout(DEADLINE_S):
            await expedited.wait()
            expedited.clear()
            revision = await peer.put(model.TRANSACTIONS + ID, record)
            assert (await running).problem is None and (
                await runner.run(call(revision))
            ).problem is None
        assert peer.ran == [("/a", False)] * 2 and not expedited.is_set(), (
            "a peer that has the state has no need to expedite"
        )

    asyncio.run(play())


@pytest.mark.parametrize("limit", ["STATE_WAIT_S", "RUNNING_MAX"])
def test_an_undo_that_a_lagging_or_busy_peer_did_not_try_becomes_its_leftover(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    monkeypatch.setattr(f"gd2raft.transaction.step_runner.{limit}", 0)

    async def play() -> None:
        peer, arguments = Peer(tmp_path), msgspec.json.encode(Directory(path="/a"))
        for undo in (True, False):
            call = StepCall(ID, 99, KIND.name, arguments, undo, "r", DEADLINE_S)
            problem = (await peer.runner.run(call)).problem
            assert problem.unreachable == undo and not peer.ran

    asyncio.run(play())
