"""Keep this peer on the pool's one history, whichever machines were restored or recovered.

Histories are compared in these situations:

* A sole voter starts. It does not lead until it has asked the other peers, or they have timed out.
* A leader's message or a request to follow contradicts what was applied.
* A leader misses a member, which may be running a pool of its own.
* A peer has no leader, because the pool may have been recovered without it.

store/raft/history.py decides what a comparison means, and this module acts on it. The answering
peer compares too, so one request reaches both sides.
"""

import asyncio
import random
from collections.abc import AsyncIterator, Callable
from typing import NamedTuple, Protocol

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.monitoring.pool.codes import HISTORY_DIVERGED, PEER_DETACHED
from gd2raft.core.pool.liveness import Liveness
from gd2raft.log_shipping.follower import Follower, Upstream
from gd2raft.log_shipping.snapshot_transfer import SnapshotServer
from gd2raft.membership import Membership
from gd2raft.peers.history.divergence import Diverged, Divergence
from gd2raft.peers.history.history_client import UNREACHABLE, HistoryClient, Other, Report
from gd2raft.peers.identity import Identity
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.rpc.fields import cut
from gd2raft.rpc.staggering import call_each
from gd2raft.store.raft import history, snapshot, timelines
from gd2raft.store.raft.disk import DiskFull
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.history import History, Verdict
from gd2raft.store.raft.raft_store import RaftStore
from gd2raft.tasks import Tasks, Worker, cancel_tasks, loop_time

START_WAIT_S = 1.5
EVERY_S = 2.0
AGAIN_S = 0.5
"""Minimum interval between two comparisons with one peer that replication asks for."""
ASKED_MAX = 16
ASKED_WITHOUT_LEADER = 2
SMALL_POOL = 50
"""In a larger pool, learners do not search for a recovered pool, and the leader looks for its
offline members only after a forced recovery.
"""

log = structlog.get_logger("history")


class Member(Membership, Protocol):
    identity: Identity
    follower: Follower
    liveness: Liveness

    def members(self) -> frozenset[str]: ...
    def missing(self) -> dict[str, str]: ...


class Consequences(NamedTuple):
    """What the rest of the daemon does for Continuity.

    `reopen(secret)` closes the store and opens the adopted state. `detached(why)` leaves the pool.
    `changed` is called when a divergence begins or ends. `secret` returns the pool's REST secret.
    """

    reopen: Callable[[str], object]
    detached: Callable[[str], None]
    changed: Callable[[], None]
    secret: Callable[[], str]


class Continuity(Worker):
    """`store` must be suspended. It is resumed as soon as that is safe."""

    task_name = "history check"

    def __init__(
        self,
        member: Member,
        store: RaftStore,
        client: HistoryClient,
        divergence: Divergence,
        consequences: Consequences,
        chance: random.Random,
    ) -> None:
        self._member = member
        self._store = store
        self._then = consequences
        self._chance = chance
        self.client = client
        self.divergence = divergence
        self.states = SnapshotServer(self)
        self.started = asyncio.Event()
        """Set when the comparison at the start is over."""
        self.answering: frozenset[str] = frozenset()
        """The diverged peers that answered last time. They are online, although nobody leads."""
        self._checks = Tasks()
        self._checking: set[str] = set()
        self._acting = asyncio.Lock()
        self._leaving = False  # This member is about to be replaced.
        self._wake = asyncio.Event()

    def open(self) -> None:
        """Resume the store, unless this peer has to hear from the others first."""
        if self.divergence.peers:
            self._store.suspend()
        elif not self._must_ask_first():
            self._store.resume()
            self.started.set()

    async def close(self) -> None:
        await super().close()
        await cancel_tasks(*self._checks)

    def wake(self) -> None:
        """Note that the role or the members may have changed."""
        self._wake.set()

    # Reporting

    @property
    def own_name(self) -> str:
        return self.name_of(Other(self._member.peer_id, self._member.peer_id))

    def notices(self) -> list[methods.Notice]:
        if not self.divergence.peers:
            return self._detached_notices()
        name = self.own_name
        text = f"{self.divergence.describe(name)}. To continue, {self.divergence.advice(name)}"
        return [methods.Notice(HISTORY_DIVERGED.name, self._member.peer_id, cut(text))]

    def _detached_notices(self) -> list[methods.Notice]:
        member = self._member
        unused = len(member.members()) == 1 and self._store.get(model.VOLUMES_GUARD) is None
        note = self.divergence.detached_note() if unused else ""
        return [methods.Notice(PEER_DETACHED.name, member.peer_id, cut(note))] if note else []

    def require_one_history(self) -> None:
        """Raise Unavailable while this peer's history has diverged from another's."""
        if self.divergence.peers:
            raise self.divergence.refusal(self.own_name)

    # Deciding whom to ask

    def _must_ask_first(self) -> bool:
        """Return whether this peer could lead without any other peer noticing that it is old."""
        alone = self._store.status().voters == (self._member.peer_id,)
        return alone and len(self._member.members()) > 1

    async def _run(self) -> None:
        if not self.started.is_set():
            await self._ask_first()
        while True:
            self._wake.clear()
            if self._is_at_rest():
                await self._wake.wait()
                continue
            await asyncio.sleep(EVERY_S)  # Most elections and restarts are over by then.
            for other in self._due():
                self._check_soon(other)

    async def _ask_first(self) -> None:
        for other in self.others()[:ASKED_MAX]:
            self._check_soon(other)
        if self._checks:
            await asyncio.wait(list(self._checks), timeout=START_WAIT_S)
        async with self._acting:
            self._resume_if_safe()
        if not self._leaving:
            self.started.set()

    def _is_at_rest(self) -> bool:
        """Return whether only a call of wake() can give this peer something to do."""
        status = self._store.status()
        if self.divergence.peers:
            return False
        if status.role == "leader":
            return len(self._member.members()) < 2
        # A voter keeps naming a leader that it has lost, but it cannot follow that leader.
        led = status.leader and status.quorum and self._member.follower.following
        return bool(led) or (status.role == "learner" and not self._is_small())

    def _is_small(self) -> bool:
        return len(self._member.members()) <= SMALL_POOL

    def _due(self) -> list[Other]:
        member = self._member
        if self.divergence.peers:
            return [Other(id, peer.address) for id, peer in self.divergence.peers.items()]
        if member.leads():
            missing = member.missing() if self._is_small() or self._store.was_recovered else {}
            return self._sample([Other(*found) for found in missing.items()], ASKED_MAX)
        return [] if self._is_at_rest() else self._sample(self.others(), ASKED_WITHOUT_LEADER)

    def _sample(self, others: list[Other], count: int) -> list[Other]:
        return self._chance.sample(others, min(len(others), count))

    def others(self) -> list[Other]:
        """Return the other peers, beginning with those that are diverged and those that vote."""
        member = self._member
        found = {id: peer.address for id, peer in self.divergence.peers.items()}
        for peer_id in (*self._store.status().voters, *sorted(member.members())):
            if peer_id != member.peer_id and (address := member.address_of(peer_id)):
                found[peer_id] = address
        return [Other(*one) for one in found.items()]

    def suspect(self, peer_id: str, why: str) -> None:
        """Compare histories with a peer that replication has found to contradict this one."""
        address = self._member.address_of(peer_id)
        if address and peer_id not in self._checking:
            log.info(
                "comparing histories of configuration changes with another peer",
                peer=peer_id,
                why=why,
            )
            self._check_soon(Other(peer_id, address), pause_s=AGAIN_S)

    def _check_soon(self, other: Other, pause_s: float = 0.0) -> None:
        async def check() -> None:
            try:
                await self._check(other)
                await asyncio.sleep(pause_s)
            finally:
                self._checking.discard(other.id)

        if other.id not in self._checking and not self._leaving:
            self._checking.add(other.id)
            self._checks.spawn(check(), "compare histories")

    # Comparing

    async def ask(self, other: Other) -> Report | None:
        return await self.client.compare(other, self._query())

    def _query(self) -> methods.HistoryQuery:
        """Describe this peer's history. That reads a thousand entries, so do it once for all peers."""
        member = self._member
        return methods.HistoryQuery(
            history.encode(self._store.history()),
            member.address_of(member.peer_id),
            member.leads() or self._must_ask_first(),
        )

    async def ask_all(self, *also: Other) -> dict[Other, Report | None]:
        """Ask the other peers for their histories. In a large pool, ask only some learners."""
        others = [*self.others()[:SMALL_POOL], *(o for o in also if o.id != self._member.peer_id)]
        query = self._query()
        reports = await call_each(lambda other: self.client.compare(other, query), others)
        return dict(zip(others, reports, strict=True))

    async def _check(self, other: Other) -> None:
        report = await self.ask(other)
        async with self._acting:
            if report is None:
                self.answering -= {other.id}
            elif not self._leaving:
                await self._act(other, report)

    async def _act(self, other: Other, report: Report) -> None:
        verdict = self._judge(report.history)
        if self._was_detached(report):
            self._leave(f"peer {self.name_of(other)} reports that this peer was detached")
        elif verdict is Verdict.DIVERGED:
            superseded = history.is_superseded(self._store.history(), report.history)
            self.answering |= {other.id}
            self._note_diverged(other, superseded=superseded)
        elif verdict is Verdict.ADOPT:
            await self._adopt(other, report.history, discard=False)
        elif other.id in self.divergence.peers:
            self._forget(other.id)
        elif not self.started.is_set():
            # It is about to follow, so the first changes must wait for its copy too.
            self._member.liveness.seed([other.id], loop_time())

    def _judge(self, theirs: History) -> Verdict:
        return history.judge(self._member.peer_id, self._store.history(), theirs)

    def _was_detached(self, report: Report) -> bool:
        """A peer that was restored to a time before this one joined does not know it either."""
        shared = history.shared_index(self._store.history(), report.history)
        return not report.knows_us and 0 < self._member.identity.joined_index <= shared

    def on_compare(
        self, connection: Connection, query: methods.HistoryQuery, *, trusted: bool
    ) -> methods.HistoryAnswer:
        """Answer with this peer's history. Act on the asker's only if the asker is `trusted`."""
        member, asker = self._member, connection.peer.peer_id
        try:
            theirs = history.decode(query.history)
        except msgspec.DecodeError as error:
            raise RpcRefusal(
                "bad-history",
                f"this peer cannot read its history of configuration changes: {error}; check that "
                "all peers run the same gd2raft version",
            ) from error
        other = Other(asker, member.address_of(asker) or query.address)
        if trusted:
            self._react(other, theirs, leads=query.leads and asker in member.members())
        ours = history.encode(self._store.history())
        return methods.HistoryAnswer(ours, asker in member.members())

    def _react(self, other: Other, theirs: History, *, leads: bool) -> None:
        verdict, known = self._judge(theirs), other.id in self.divergence.peers
        if verdict is Verdict.ADOPT or (verdict is Verdict.DIVERGED) != known:
            self._check_soon(other)
        elif verdict is Verdict.CONTINUE and leads:
            # After a recovery, this peer may be looking for voters that are gone.
            self._member.follower.suggest(Upstream(*other))

    # Acting

    async def yield_to(self, other: Other, theirs: History, new_pool: str) -> bool:
        """Stop for a new pool that continues this one. Return False if a change would be lost."""
        async with self._acting:
            self._store.suspend()
            if self._loses_changes(theirs):
                self._note_diverged(other, superseded=True, new_pool=new_pool)
                return False
            self._leaving = True
            return True

    def _note_diverged(self, other: Other, *, superseded: bool, new_pool: str = "") -> None:
        name = self.name_of(other)
        found = Diverged(name=name, address=other.address, superseded=superseded, new_pool=new_pool)
        if self.divergence.peers.get(other.id) != found:
            self.divergence.save({**self.divergence.peers, other.id: found})
            log.error(self.notices()[0].what, peer=other.id)
            self._store.suspend()
            self._then.changed()

    def _forget(self, *peer_ids: str) -> None:
        peers = self.divergence.peers
        self.divergence.save({id: peer for id, peer in peers.items() if id not in peer_ids})
        self.answering -= set(peer_ids)
        self._resume_if_safe()
        self._then.changed()

    def _resume_if_safe(self) -> None:
        if self.divergence.peers:
            self._store.suspend()
        elif not self._leaving:
            self._store.resume()

    def _leave(self, why: str) -> None:
        self._leaving = True
        self._store.suspend()
        self._then.detached(why)

    async def _adopt(self, other: Other, theirs: History, *, discard: bool) -> bool:
        """Replace this peer's state with the other's. Without `discard`, no change may be lost."""
        self._store.suspend(quorum=not self.divergence.peers)
        try:
            if not discard and self._loses_changes(theirs):
                return False  # A change was committed just before the store was suspended.
            state = await self.client.state(other)
            await asyncio.to_thread(self._verify, state.data, theirs)
            founder = self._member.identity.role == "founder"
            await self._store.stage_adoption(state.data, founder=founder)
            self._leaving = True
        except (*UNREACHABLE, StorageError, DiskFull) as error:
            log.warning(
                "cannot replace this peer's outdated state with another peer's state; check "
                "that the other peer is online and that the state disk has space",
                peer=other.id,
                error=str(error),
            )
            return False
        finally:
            self._resume_if_safe()
        log.warning(
            "replacing this peer's copy of the pool's configuration with that of another peer; "
            "no action is needed",
            peer=other.id,
            why="an administrator chose it" if discard else "this peer's history is out of date",
            index=self._store.last_applied[0],
            new_index=theirs.index,
        )
        self.divergence.save({})
        self._then.reopen(state.secret)
        return True

    def _loses_changes(self, theirs: History) -> bool:
        ours = self._store.history()
        return ours.changed > history.shared_index(ours, theirs)

    def _verify(self, data: bytes, theirs: History) -> None:
        meta, _ = snapshot.decode("of the other peer", data)
        last = theirs.timelines[-1] if theirs.timelines else timelines.Timeline(0, 0)
        same = not timelines.contradict(meta.timelines, theirs.index, last.term, last.mark)
        if meta.pool != self._store.pool or meta.index < theirs.index or not same:
            raise StorageError(
                "the other peer's history of configuration changes changed while this peer was "
                "copying its state, so the copy was discarded"
            )

    async def keep(self, kept: Other) -> None:
        """Continue with the history of `kept`, as an administrator chose. Raises RpcRefusal."""
        report = None if kept.id == self._member.peer_id else await self.ask(kept)
        async with self._acting:
            if self._leaving:
                return
            if kept.id != self._member.peer_id and report is None:
                raise RpcRefusal(
                    "unreachable",
                    f"peer {self.name_of(kept)} does not answer; start its daemon and try again",
                )
            if report is None or history.find_fork(self._store.history(), report.history) is None:
                self._forget(*self.divergence.peers)
            elif not report.knows_us:
                self._leave(f"this peer is not a member in the history of {self.name_of(kept)}")
            elif not await self._adopt(kept, report.history, discard=True):
                raise RpcRefusal(
                    "failed",
                    "this peer's state could not be replaced with the chosen one; see the "
                    "daemon's log",
                )

    async def snapshot_for_learner(self) -> tuple[bytes, AsyncIterator[bytes]]:
        """Serve the current state to a member. The secret may have changed on only one side."""
        pieces = self._store.export()

        async def chunks() -> AsyncIterator[bytes]:
            for piece in pieces:
                yield piece

        return self._then.secret().encode(), chunks()

    def name_of(self, other: Other) -> str:
        peer = self._member.view().peer(other.id)
        return peer.name if peer else other.address
