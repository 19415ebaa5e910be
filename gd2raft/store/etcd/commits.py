"""Performs each commit exactly once as an etcd transaction, with a session, retries and a deadline.

This is the counterpart of the Raft store's client.py.

The transaction checks the commit's expectations, that its session is open, and that its (session,
sequence) pair has not been applied yet. It then writes the changes, the head and an answer key. If
the outcome is unknown, the same transaction is resent until the deadline. It then either takes
effect or finds its earlier answer.

An answer is deleted once nobody can ask for it. The session's key, called its mark, records up to
which sequence number that has happened. A late copy of an old transaction, for example from a
suspended etcd member, therefore fails the comparison and changes nothing.
"""

import asyncio
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec

from gd2raft.core.kv import Commit, Result, TooLarge, check_limits
from gd2raft.store.etcd.errors import EtcdError, Lost, NotSent, Rejected
from gd2raft.store.etcd.gateway import RANGE, TXN, Gateway
from gd2raft.store.etcd.layout import FORMAT, Layout, number
from gd2raft.store.etcd.lease import Lease
from gd2raft.store.etcd.messages import (
    KeyValue,
    OneAnswer,
    RangeAnswer,
    TxnAnswer,
    compare,
    delete,
    look,
    nested,
    put,
    read,
)
from gd2raft.store.interface import NoLeader, NoQuorum, OutcomeUnknown, StoreError
from gd2raft.tasks import loop_time

ATTEMPT_S = 3.0
RETRY_S = 0.1
COMMITS_MAX = 256
SESSION_TTL_S = 120
TXN_OPS_DEFAULT = 128
"""etcd's default for --max-txn-ops."""
GROUP_OPS = 32
SEALED = b"sealed"
"""The value of an answer key whose commit was not applied and never will be."""

TOO_MANY, TOO_LONG, NO_SPACE = (
    "too many operations",
    "request is too large",
    "database space exceeded",
)


class StoreFull(StoreError):
    """etcd's database is full. Nothing was changed."""


class Session(msgspec.Struct):
    """An open session.

    This peer knows the outcome of every commit up to the sequence number `settled`. `acknowledged` is the
    value of `settled` that was last written to etcd.
    """

    id: str
    lease: Lease
    sequence: int = 0
    settled: int = 0
    finished: set[int] = {}  # type: ignore[assignment]  # Sequence numbers above `settled`.
    acknowledged: int = 0
    telling: bool = False
    # True if the session is unusable because etcd lost it or an outcome remained unknown.
    unsettled: bool = False

    def finish(self, sequence: int) -> None:
        self.finished.add(sequence)
        while self.settled + 1 in self.finished:
            self.settled += 1
            self.finished.discard(self.settled)


class Commits:
    """Sends commits to etcd.

    `fence` returns the term in which this peer leads, or 0 if it is not the leader. `has_quorum`
    returns whether etcd is responding. `wait` waits until this peer has a given revision.
    """

    def __init__(
        self,
        gateway: Gateway,
        layout: Layout,
        *,
        fence: Callable[[], int],
        has_quorum: Callable[[], bool],
        wait: Callable[[int], Awaitable[None]],
    ) -> None:
        self._gateway = gateway
        self._layout = layout
        self.fence = fence
        self._has_quorum = has_quorum
        self._wait = wait
        self._session: Session | None = None
        self._opening = asyncio.Lock()
        self._in_flight = 0

    async def close(self) -> None:
        if self._session is not None:
            await self._session.lease.release()

    async def commit(self, commit: Commit, timeout_s: float) -> Result:
        """Implement interface.Store.commit."""
        check_limits(commit)
        if self._in_flight >= COMMITS_MAX:
            raise StoreError(
                f"this peer already has {COMMITS_MAX} commits in flight: try again later"
            )
        deadline = loop_time() + timeout_s
        term = self.fence()  # Read it before any await. The caller may have just checked it.
        self._in_flight += 1
        try:
            result = await self._commit(commit, term, deadline)
        finally:
            self._in_flight -= 1
        try:
            async with asyncio.timeout(max(0.0, deadline - loop_time())):
                await self._wait(result.revision)
        except TimeoutError:
            raise OutcomeUnknown(
                f"the change was committed at revision {result.revision}, but that revision has "
                "not reached this peer in time; the change is saved, so do not repeat it"
            ) from None
        return result

    async def _commit(self, commit: Commit, term: int, deadline: float) -> Result:
        for _ in range(3):
            session = await self._open(deadline)
            try:
                result = await _Attempts(self, session, commit, term, deadline).run()
            finally:
                if self._session is session and (session.unsettled or not session.lease.valid):
                    self._session = None
                    session.lease.abandon()
            if result is not None:
                return result
        raise StoreError(
            "this peer's session repeatedly disappeared from etcd: "
            "check whether another program deletes its keys"
        )

    # Sessions

    async def _open(self, deadline: float) -> Session:
        self.check_quorum()
        try:
            async with asyncio.timeout(max(0.0, deadline - loop_time())), self._opening:
                if self._session is None or not self._session.lease.valid:
                    self._session = await self._open_new(deadline)
                return self._session
        except TimeoutError as error:
            raise NoLeader(
                "etcd did not answer in time when this peer opened a session to submit the change",
                "nothing was changed",
            ) from error

    async def _open_new(self, deadline: float) -> Session:
        last = "the deadline has passed"
        while (left := min(ATTEMPT_S, deadline - loop_time())) > 0:
            try:
                lease = await Lease.grant(self._gateway, SESSION_TTL_S, timeout_s=left)
                session = Session(uuid.uuid4().hex, lease, finished=set())
                body = {"success": [put(self._layout.session(session.id), number(0), lease.id)]}
                await self._gateway.call(TXN, body, TxnAnswer, timeout_s=left)
                return session
            except Rejected as error:
                raise refused(error) from error
            except EtcdError as error:
                last = str(error)
                self.check_quorum()
                await asyncio.sleep(RETRY_S)
        raise NoLeader(
            f"this peer could not open a session in etcd to submit the change in time ({last})",
            "nothing was changed",
        )

    def check_quorum(self) -> None:
        if not self._has_quorum():
            raise NoQuorum(
                f"etcd ({self._gateway}) does not answer, or has no quorum",
                "nothing was changed, reading still works",
            )

    # Transactions

    def request(
        self, session: Session, sequence: int, commit: Commit, acknowledged: int, term: int
    ) -> dict[str, Any]:
        """Build the transaction for a commit.

        The reads in its failure branch form a consistent view that shows why it was not applied.
        """
        layout = self._layout
        answer, mark = layout.answer(session.id, sequence), layout.session(session.id)
        checks = self._open_and_new(session, sequence)
        if term:
            checks.append(compare(layout.leader, "CREATE", term))
        checks += [
            compare(layout.data(expect.key), "MOD", expect.modified) for expect in commit.expect
        ]
        looks = [look(layout.head), read(mark), read(answer), look(layout.leader)]
        looks += [look(layout.data(expect.key)) for expect in commit.expect]
        changes = [delete(layout.data(key)) for key in commit.delete]
        changes += [put(layout.data(p.key), p.value) for p in commit.put]
        changes += [put(layout.head, FORMAT), put(answer, b"", session.lease.id)]
        if acknowledged:
            changes += [
                put(mark, number(acknowledged), session.lease.id),
                delete(layout.answer(session.id, 0), layout.answer(session.id, acknowledged + 1)),
            ]
        return {"compare": checks, "success": grouped(changes, len(looks)), "failure": looks}

    def seal(self, session: Session, sequence: int) -> dict[str, Any]:
        """Build a transaction that prevents any copy of the commit from being applied later."""
        answer = self._layout.answer(session.id, sequence)
        return {
            "compare": self._open_and_new(session, sequence),
            "success": [put(answer, SEALED, session.lease.id)],
            "failure": [read(answer)],
        }

    def _open_and_new(self, session: Session, sequence: int) -> list[dict[str, Any]]:
        mark = compare(self._layout.session(session.id), "VALUE", number(sequence), "LESS")
        return [mark, compare(self._layout.answer(session.id, sequence), "CREATE", 0)]

    async def send(self, request: dict[str, Any], timeout_s: float) -> TxnAnswer:
        return await self._gateway.call(TXN, request, TxnAnswer, timeout_s=timeout_s)

    async def applied_at(self, session: Session, sequence: int) -> int:
        """Return the revision at which the commit was applied, or 0. Raises EtcdError.

        This is a plain read, because a full etcd refuses every transaction.
        """
        body = {"key": self._layout.answer(session.id, sequence)}
        found = await self._gateway.call(RANGE, body, RangeAnswer, timeout_s=ATTEMPT_S)
        return found.kvs[0].create_revision if found.kvs else 0


class _Attempts:
    """Retries one commit with the same sequence number until its outcome is known."""

    def __init__(
        self, commits: Commits, session: Session, commit: Commit, term: int, deadline: float
    ) -> None:
        session.sequence += 1
        self._commits = commits
        self._session = session
        self._sequence = session.sequence
        self._commit = commit
        self._term = term
        self._deadline = deadline
        # Only one transaction at a time may raise the session's mark, so that it never decreases.
        self._acknowledged = (
            session.settled if session.settled > session.acknowledged and not session.telling else 0
        )
        session.telling = session.telling or bool(self._acknowledged)
        self._unknown = ""  # Why an earlier attempt may have been applied, or may still be.

    async def run(self) -> Result | None:
        """Return the commit's result, or None if the session is gone and nothing was changed.

        Raises the same errors as interface.Store.commit.
        """
        known, done = False, False
        try:
            result = await self._result()
            self._session.unsettled |= result is None
            known, done = True, result is not None and result.outcome == "done"
            return result
        except (StoreError, TooLarge) as error:
            known = not isinstance(error, OutcomeUnknown)
            raise
        finally:
            self._end(known, done)

    def _end(self, known: bool, done: bool) -> None:
        session = self._session
        if known:
            session.finish(self._sequence)
        else:
            session.unsettled = True
        if self._acknowledged:
            session.telling = False
            session.acknowledged = self._acknowledged if done else session.acknowledged

    async def _result(self) -> Result | None:
        commits = self._commits
        request = commits.request(
            self._session, self._sequence, self._commit, self._acknowledged, self._term
        )
        try:
            result = self._outcome(await self._deliver(request))
        except StoreFull:
            # etcd applies a transaction that exceeds its quota, and still answers with the error.
            if revision := await self._applied_at():
                return Result("done", revision)
            raise
        if result is not None and result.outcome == "conflict" and self._unknown:
            # A copy that is still in flight must not be applied later, when the state happens to
            # match the expectations again.
            sealed = await self._deliver(commits.seal(self._session, self._sequence))
            found = None if sealed.succeeded else first(sealed.responses[0])
            if not sealed.succeeded and found is None:
                raise OutcomeUnknown(
                    f"{self._unknown}; its session has since been discarded, so etcd can no "
                    "longer tell whether the change was applied"
                )
            if found is not None and found.value != SEALED:
                return Result("done", found.create_revision)
        return result

    async def _applied_at(self) -> int:
        try:
            return await self._commits.applied_at(self._session, self._sequence)
        except EtcdError as error:
            raise OutcomeUnknown(
                f"etcd's database is full, and etcd did not say whether it had applied the change "
                f"({error})"
            ) from error

    async def _deliver(self, request: dict[str, Any]) -> TxnAnswer:
        """Send the request until it is answered.

        Raises NoQuorum, NoLeader, StoreFull or TooLarge if nothing was changed, and OutcomeUnknown
        if something may have been.
        """
        last = "no answer"
        while (left := min(ATTEMPT_S, self._deadline - loop_time())) > 0:
            try:
                return await self._commits.send(request, left)
            except Lost as error:
                self._unknown = last = str(error)
            except NotSent as error:
                last = str(error)
                if not self._unknown:
                    self._commits.check_quorum()
            except Rejected as error:
                if self._unknown:
                    raise OutcomeUnknown(f"{self._unknown}; the retry failed: {error}") from error
                raise refused(error) from error
            await asyncio.sleep(RETRY_S)
        if self._unknown:
            raise OutcomeUnknown(f"{self._unknown}: the commit may or may not happen")
        raise NoLeader(f"etcd did not accept the commit in time ({last})", "nothing was changed")

    def _outcome(self, answer: TxnAnswer) -> Result | None:
        if answer.succeeded:
            return Result("done", answer.header.revision)
        head, mark, happened, leader, *expected = [first(found) for found in answer.responses]
        if happened is not None:
            return Result("done", happened.create_revision)
        if mark is None or mark.value >= number(self._sequence):
            if self._unknown:
                raise OutcomeUnknown(
                    f"{self._unknown}; its session has since been discarded, so etcd can no "
                    "longer tell whether the change was applied"
                )
            return None
        pairs = zip(self._commit.expect, expected, strict=True)
        moved = tuple(
            e.key for e, found in pairs if (found.mod_revision if found else 0) != e.modified
        )
        if not moved and self._term and (leader is None or leader.create_revision != self._term):
            raise NoLeader("this peer is no longer the leader", "nothing was changed")
        return Result("conflict", head.mod_revision if head else 0, moved)


def grouped(changes: list[dict[str, Any]], reads: int) -> list[dict[str, Any]]:
    """Group many changes into nested transactions, so that they fit etcd's default limit.

    etcd adds up the longest list at each level of nesting, and applies everything at one revision.
    Two levels of groups hold the largest commit. Comparisons and their `reads` cannot be grouped,
    so a commit with many of them needs a higher limit in any case.

    >>> len(grouped([{}] * 128, 5)), len(grouped([{}] * 129, 5)), len(grouped([{}] * 8196, 5))
    (128, 5, 9)
    """
    if len(changes) <= TXN_OPS_DEFAULT or reads + 2 * GROUP_OPS > TXN_OPS_DEFAULT:
        return changes
    while len(changes) > GROUP_OPS:
        changes = [nested(changes[n : n + GROUP_OPS]) for n in range(0, len(changes), GROUP_OPS)]
    return changes


def first(answer: OneAnswer) -> KeyValue | None:
    return (
        answer.response_range.kvs[0]
        if answer.response_range and answer.response_range.kvs
        else None
    )


def refused(error: Rejected) -> Exception:
    """Convert etcd's rejection of a commit into the store's exception."""
    if TOO_MANY in error.text:
        return TooLarge(
            "the commit has more keys than this etcd accepts in one transaction "
            "(128, unless etcd was started with --max-txn-ops)"
        )
    if TOO_LONG in error.text:
        return TooLarge(
            "the commit is larger than this etcd accepts "
            "(1.5 MiB, unless etcd was started with --max-request-bytes)"
        )
    if NO_SPACE in error.text:
        return StoreFull(
            "etcd's database is full (see etcdctl alarm list). Compact and defragment it, or raise "
            "its --quota-backend-bytes. Then run `etcdctl alarm disarm`. To prevent this, start "
            "etcd with --auto-compaction-retention=1h"
        )
    return StoreError(f"etcd refused the commit: {error.text}; see etcd's log")
