"""The shell around a Raft core. It runs the timer, sends messages and transfers log snapshots.

This file contains no protocol logic. A message is sent once the log change that it depends on is
durable. Apart from that, the messages to each peer keep their order. There is a single timer, which
stalls.py schedules for the core.

A failed assertion in the core indicates a bug or a broken assumption, so it stops the voter.
"""

import asyncio
import logging
import math
from collections import deque
from collections.abc import Awaitable, Callable

from gd2raft.store.raft import messages
from gd2raft.store.raft.clock import Clock
from gd2raft.store.raft.disk import DiskFull
from gd2raft.store.raft.errors import BadMessage, StorageError
from gd2raft.store.raft.instructions import (
    Conflict,
    Forgetful,
    Install,
    Instruction,
    Out,
    ReadDone,
    WantSnapshot,
)
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.store.raft.stalls import Stalls
from gd2raft.store.raft.storage import FULL_RETRY_S, Storage
from gd2raft.tasks import Tasks

EARLY_S = 1e-4
"""Tolerance for a timer that fires early because of rounding. Rearming it would spin the loop."""

logger = logging.getLogger(__name__)


class Voter:
    """Runs a Raft core, using these callbacks:

    send(peer, bytes)              sends a message
    on_progress()                  is called whenever anything may have changed
    read_snapshot()                returns the log snapshot's (index, term, bytes)
    install(Install)               installs a log snapshot and returns whether it succeeded
    on_fatal(error)                is called when the voter has stopped because of an error
    on_forgetful(peer, had, has)   see Links
    on_conflict(peer, why)         see Links
    """

    def __init__(
        self,
        core: RaftCore,
        storage: Storage,
        clock: Clock,
        send: Callable[[str, bytes], None],
        on_progress: Callable[[], None],
        read_snapshot: Callable[[], Awaitable[tuple[int, int, bytes]]],
        install: Callable[[Install], Awaitable[bool]],
        on_fatal: Callable[[StorageError], None],
        on_forgetful: Callable[[str, int, int], None],
        on_conflict: Callable[[str, str], None],
    ) -> None:
        self.core = core
        self._storage = storage
        self._send = send
        self._on_progress = on_progress
        self._read_snapshot = read_snapshot
        self._install = install
        self._on_fatal = on_fatal
        self._on_forgetful = on_forgetful
        self._on_conflict = on_conflict
        self._encoder = messages.Encoder(storage.identity.pool)
        self._clock = clock
        self.now = clock.now
        self._loop = asyncio.get_running_loop()
        self._gated: deque[Out] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf
        self._reads: dict[int, asyncio.Future[int]] = {}
        self._tasks = Tasks()
        self._synced = storage.log.synced_number
        self._stalls = Stalls(core, self.now())
        self._pumping = self._pump_again = False
        self.stopped = False
        storage.on_synced = self._on_synced
        storage.on_full = self._on_full
        self._give(core.tick)

    def receive(self, peer: str, message: messages.Message) -> None:
        if self.stopped or not self.core.note_surplus(peer, message, self.now()):
            self._give(self.core.receive, peer, message)

    def do(self, event: Callable[[RaftCore, float], object]) -> None:
        """Pass an event to the Raft core and carry out its instructions."""
        self._give(event, self.core)

    async def read_index(self) -> int | None:
        """Return a read index, or None if the leadership was lost in the meantime."""
        ticket = 0

        def ask(core: RaftCore, now: float) -> None:
            nonlocal ticket
            ticket = core.read_index(now)
            self._reads[ticket] = answer

        answer: asyncio.Future[int] = self._loop.create_future()
        self.do(ask)
        try:
            index = await answer
            return index if index >= 0 else None
        finally:
            self._reads.pop(ticket, None)

    def stop(self) -> None:
        self.stopped = True
        if self._timer is not None:
            self._timer.cancel()
        for task in self._tasks:
            task.cancel()
        for answer in self._reads.values():
            if not answer.done():
                answer.set_result(-1)
        self._storage.on_synced = lambda _number: None
        self._storage.on_full = lambda _full: None

    # Driving the Raft core

    def _give(self, event: Callable[..., object], *arguments: object) -> None:
        """Call `event` with the arguments and the time, then carry out the core's instructions."""
        if self.stopped:
            return
        try:
            now = self.now()
            self._stalls.running(now, self._timer_at)
            overdue = self._storage.pace.waiting_s > self.core.settings.flush_max_s
            self.core.election.disk_overdue = overdue
            event(*arguments, now)
            self._pump()
        except AssertionError as error:
            logger.critical(
                "internal error: raft invariant violated; please report this bug (see `gd2 support-bundle --help`)",
                exc_info=True,
            )
            self.stop()
            self._on_fatal(
                StorageError(
                    "internal error: this peer stops because its Raft state contradicts an "
                    f"invariant: {error}"
                )
            )

    def _on_synced(self, number: int) -> None:
        self._synced = max(self._synced, number)
        self._stalls.synced(number, self.now())
        self._give(self.core.flush)

    def _on_full(self, full: bool) -> None:
        self.core.may_lead = not full
        if full:
            self.do(lambda core, now: core.step_down(now))

    def _pump(self) -> None:
        """Carry out the Raft core's instructions until there are none left."""
        if self._pumping:
            self._pump_again = True
            return
        self._pumping = True
        try:
            while True:
                self._pump_again = False
                self._pump_once()
                if not self._pump_again:
                    break
        finally:
            self._pumping = False
        self._arm()

    def _pump_once(self) -> None:
        core = self.core
        if core.outbox.messages or self._gated:
            # Send the entries to the other voters before waiting for the local disk.
            self._let_out()
        self._storage.kick()
        if core.instructions:
            for instruction in core.take_instructions():
                self._run(instruction)
        self._on_progress()
        if core.commit_notice_now:
            core.tell_committed(self.now())  # Local clients were answered first, by _on_progress.
        if core.outbox.messages:
            self._let_out()

    def _run(self, instruction: Instruction) -> None:
        match instruction:
            case ReadDone():
                answer = self._reads.get(instruction.ticket)
                if answer is not None and not answer.done():
                    answer.set_result(-1 if instruction.index is None else instruction.index)
            case WantSnapshot():
                self._tasks.spawn(self._give_snapshot(instruction.peer))
            case Install():
                self._tasks.spawn(self._take_snapshot(instruction))
            case Forgetful():
                self._report(instruction)
            case Conflict():
                self._on_conflict(*instruction)

    def _report(self, one: Forgetful) -> None:
        logger.critical(
            "peer %s has lost entries %d to %d of its log, which it had acknowledged. Either an "
            "old copy of its state was restored, or its disk loses fsynced data. The leader is "
            "resending the entries. Changes could have been lost if this leader had failed first.",
            one.peer,
            one.has + 1,
            one.had,
        )
        self._on_forgetful(one.peer, one.had, one.has)

    def _let_out(self) -> None:
        send, encode, gated = self._send, self._encoder.encode, self._gated
        for out in self.core.take_outbox():
            if out.gate <= self._synced:
                send(out.peer, encode(out.peer, out.message))
            else:
                gated.append(out)
        while gated and gated[0].gate <= self._synced:
            out = gated.popleft()
            send(out.peer, encode(out.peer, out.message))

    def _arm(self) -> None:
        at = self._stalls.wake_at(self._stalls.due())
        if self.stopped or (self._timer is not None and self._timer_at <= at):
            return  # The running timer fires early enough, and _fire then checks again.
        if self._timer is not None:
            self._timer.cancel()
        self._timer_at = at
        self._timer = self._clock.call_at(at, self._fire) if at < math.inf else None

    def _fire(self) -> None:
        self._timer = None
        now = self.now()
        self._stalls.running(now, self._timer_at)
        due = self._stalls.due()
        if due - now > EARLY_S:
            self._arm()
        else:
            self._give(lambda at: self._stalls.tick(max(at, due)))

    # Log snapshots

    async def _give_snapshot(self, peer: str) -> None:
        try:
            index, term, data = await self._when_space(self._read_snapshot)
        except (OSError, StorageError) as error:
            self.stop()
            self._on_fatal(
                error
                if isinstance(error, StorageError)
                else StorageError(
                    f"the log snapshot can't be read: {error}; check the state disk (localstatedir)"
                )
            )
            return
        self.do(lambda core, now: core.snapshot_ready(peer, index, term, data, now))

    async def _when_space[T](self, work: Callable[[], Awaitable[T]]) -> T:
        """Retry `work` while the disk is full, because no peer requests the snapshot again."""
        while True:
            try:
                return await work()
            except DiskFull:
                logger.warning(
                    "no space for a log snapshot: retrying until space is available; free "
                    "some space on the state disk"
                )
                await asyncio.sleep(FULL_RETRY_S)

    async def _take_snapshot(self, install: Install) -> None:
        try:
            installed = await self._when_space(lambda: self._install(install))
        except BadMessage as error:
            logger.warning(
                "refused a log snapshot that the leader sent: %s; the leader sends it again. If "
                "this repeats, check that all peers run the same gd2raft version",
                error,
            )
            installed = False
        except OSError as error:
            self.stop()
            self._on_fatal(
                StorageError(
                    f"installing a log snapshot failed: {error}; check the state disk "
                    "(localstatedir)"
                )
            )
            return
        self.do(lambda core, now: core.installed(installed, now))
