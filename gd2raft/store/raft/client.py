"""Delivers each commit to the leader exactly once, using a session, retries and a deadline.

A commit carries a session and a sequence number. If its outcome is unknown, because the leader died
or a reply was lost, the client resends it with the same sequence number until the deadline. The
state machine answers a duplicate with the remembered result. An error says "not proposed" only if
no attempt can have reached a log.

This module does not depend on the log. See Raft 8 and thesis 6.3.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Protocol

import msgspec

from gd2raft.core.kv import Commit, Operation, Result, check_limits
from gd2raft.store.interface import NoLeader, NoQuorum, OutcomeUnknown, StoreError
from gd2raft.store.raft import batch
from gd2raft.store.raft.proposer import Lost, NotProposed

RETRY_S = 0.05
LEADER_CHECK_S = 0.1
SHORTEST_WAIT_S = 0.001
"""Minimum wait. A rounding remainder such as 1e-16 s would otherwise cause a busy loop."""


class StoreFull(StoreError):
    """The disk that holds the log is full. Nothing was proposed."""


class ProposalAnswer(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The leader's reply to a forwarded operation or read.

    `status` is one of ok, not-leader, lost, no-quorum, full and bad. `clock` is the leader's time
    when it replied. `term` is the term in which it leads, so it changes when the leader restarts.
    """

    status: str
    message: str = ""
    result: Result | None = None
    index: int = 0
    clock: float | None = None
    term: int = 0


class Request(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A forwarded operation.

    `latest` is the time after which the operation must not be proposed, on the clock of the leader
    of `term`. It is None if the sender does not know that clock.
    """

    operation: bytes
    timeout_s: float
    term: int = 0
    latest: float | None = None


class Router(Protocol):
    """The part of the store that the client uses."""

    def now(self) -> float: ...
    def leads(self) -> bool: ...
    def leader(self) -> str: ...
    def has_quorum(self) -> bool: ...
    def is_full(self) -> bool: ...
    def submit(self, operation: bytes, deadline: float) -> asyncio.Future[Result]: ...
    async def forward_operation(
        self, leader: str, operation: bytes, deadline: float
    ) -> ProposalAnswer: ...
    async def wait_change(self, timeout_s: float) -> None: ...
    async def wait_revision(self, revision: int) -> None: ...


class Client:
    """Submits the commits of one store. The first commit opens the session."""

    def __init__(
        self, router: Router, new_session: Callable[[], str], leader_wait_s: float, commits_max: int
    ) -> None:
        self._router = router
        self._new_session = new_session
        self._leader_wait_s = leader_wait_s
        self._commits_max = commits_max
        self._session = ""
        self._opening = asyncio.Lock()
        self._sequence = 0
        self._acked = 0
        self._finished: set[int] = set()  # Finished sequence numbers above _acked.

    async def commit(self, commit: Commit, timeout_s: float) -> Result:
        check_limits(commit)
        if self._sequence - self._acked >= self._commits_max:
            raise StoreError(
                f"this peer already has {self._commits_max} commits in flight (unfinished "
                "configuration changes): try again later"
            )
        deadline = self._router.now() + timeout_s
        for _ in range(3):
            session = await self._open(deadline)
            result = await self._commit_in(session, commit, deadline)
            if result.outcome != "no-session":
                return await self._settle(result, deadline)
            if self._session == session:
                self._session = ""
        raise StoreError(
            "this peer's store session was discarded repeatedly because too many sessions are "
            "open; try again later"
        )

    async def _open(self, deadline: float) -> str:
        if not self._session:
            try:
                async with asyncio.timeout(max(0.0, deadline - self._router.now())), self._opening:
                    if not self._session:
                        await self._open_new(deadline)
            except (TimeoutError, OutcomeUnknown) as error:
                raise NoLeader(
                    "no store session could be opened in time, so the change was not submitted; "
                    "try again"
                ) from error
        return self._session

    async def _open_new(self, deadline: float) -> None:
        name = self._new_session()
        await self._deliver(Operation(session=name), deadline)
        self._session = name
        self._sequence = 0
        self._acked = 0
        self._finished.clear()

    async def _commit_in(self, session: str, commit: Commit, deadline: float) -> Result:
        self._sequence += 1
        sequence = self._sequence
        try:
            return await self._deliver(Operation(session, sequence, self._acked, commit), deadline)
        finally:
            if session == self._session:
                self._finish(sequence)

    def _finish(self, sequence: int) -> None:
        self._finished.add(sequence)
        while self._acked + 1 in self._finished:
            self._acked += 1
            self._finished.discard(self._acked)

    async def _settle(self, result: Result, deadline: float) -> Result:
        """Return the result once this peer's own state includes it."""
        if result.outcome == "forgotten":
            raise OutcomeUnknown(
                "the change was sent before, and its result is no longer stored; check "
                "whether it was applied"
            )
        try:
            await _until(self._router, deadline, self._router.wait_revision(result.revision))
        except TimeoutError:
            raise OutcomeUnknown(
                f"the change was committed at revision {result.revision}, but that revision has "
                "not reached this peer in time; the change is saved, so do not repeat it"
            ) from None
        return result

    async def _deliver(self, operation: Operation, deadline: float) -> Result:
        """Send the operation until it is answered.

        Raises NoQuorum, NoLeader or StoreFull if it was never proposed, and OutcomeUnknown if it
        may have been.
        """
        data = batch.encode_operation(operation)
        unknown = ""
        give_up = min(deadline, self._router.now() + self._leader_wait_s)
        while True:
            try:
                if await self._wait_leader(give_up if not unknown else deadline):
                    result = await self._attempt(data, deadline)
                    if result.outcome == "no-session" and unknown:
                        raise OutcomeUnknown(
                            f"{unknown}; its session has since been discarded, so the leader can "
                            "no longer tell whether the change was applied"
                        )
                    return result
            except Lost as error:
                unknown = str(error) or "contact with the leader was lost"
            except NotProposed as error:
                await self._pause(
                    error, unknown, min(give_up, deadline) if not unknown else deadline
                )
                continue
            except StoreError as error:
                if unknown and not isinstance(error, OutcomeUnknown):
                    raise OutcomeUnknown(f"{unknown}; the retry failed: {error.cause}") from error
                raise
            if self._router.now() >= deadline:
                raise OutcomeUnknown(
                    f"the deadline passed ({unknown or 'no answer'}): the change may or may not "
                    "be applied"
                )
            await self._router.wait_change(RETRY_S)

    async def _pause(self, error: NotProposed, unknown: str, until: float) -> None:
        if self._router.now() >= until:
            if unknown:
                raise OutcomeUnknown(f"{unknown}; the retry failed: {error}")
            raise NoLeader(
                f"no leader accepted the change in time ({error})",
                "nothing was changed; try again, and run `gd2 health` if the problem persists",
            )
        await self._router.wait_change(RETRY_S)

    async def _wait_leader(self, give_up: float) -> bool:
        """Wait until a leader is known. Raises NoQuorum immediately if none can be elected."""
        while True:
            if self._router.is_full():
                raise StoreFull(
                    "the disk that holds the cluster's configuration is full on this peer",
                    "free some space on the disk of localstatedir; nothing was changed",
                )
            if not self._router.has_quorum():
                raise NoQuorum(
                    "no quorum: no majority of the voters can be reached from this peer",
                    "nothing was changed, reading still works; bring the offline voters back "
                    "(see `gd2 health`)",
                )
            if self._router.leads() or self._router.leader():
                return True
            left = give_up - self._router.now()
            if left <= 0:
                raise NoLeader(
                    "no leader was elected in time",
                    "nothing was changed; try again, and run `gd2 health` if the problem persists",
                )
            await self._router.wait_change(max(SHORTEST_WAIT_S, min(left, LEADER_CHECK_S)))

    async def _attempt(self, operation: bytes, deadline: float) -> Result:
        if self._router.leads():
            answer = self._router.submit(operation, deadline)
            try:
                return await _until(self._router, deadline, answer)
            except TimeoutError:
                raise Lost(
                    "the change was submitted, but a majority of the voters did not confirm "
                    "it in time"
                ) from None
        return await self._forward(operation, deadline)

    async def _forward(self, operation: bytes, deadline: float) -> Result:
        try:
            reply = await self._router.forward_operation(self._router.leader(), operation, deadline)
        except (TimeoutError, OSError, StoreError) as error:
            raise Lost(
                f"the leader did not answer ({str(error) or type(error).__name__})"
            ) from error
        if reply.status == "ok" and reply.result is not None:
            return reply.result
        if reply.status == "lost":
            raise Lost(reply.message)
        if reply.status == "no-quorum":
            raise NoQuorum(
                reply.message,
                "nothing was changed; bring the offline voters back (see `gd2 health`)",
            )
        if reply.status == "full":
            raise StoreFull(reply.message)
        raise NotProposed(reply.message or reply.status)


async def _until[T](router: Router, deadline: float, what: Awaitable[T]) -> T:
    async with asyncio.timeout(max(0.0, deadline - router.now())):
        return await what
