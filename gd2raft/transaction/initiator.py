"""Forwards a command to the current leader and waits until this peer's state has the result."""

import asyncio
import contextlib
import time
import uuid
from collections.abc import Awaitable, Callable, Mapping
from typing import Protocol

import structlog

from gd2raft.commands.old_daemons import explain_old_leader
from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.kv import Expect
from gd2raft.core.plan import (
    REGAIN_QUORUM,
    CommandError,
    Failed,
    OutcomeUnknown,
    Refused,
    Request,
    Unavailable,
)
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.phases import Phase, Transaction
from gd2raft.core.transactions.requests import digest, encoded
from gd2raft.store.interface import Store, StoreError, StoreStatus
from gd2raft.timeouts import scaled
from gd2raft.transaction.messages import OF_RELEASE_1_4, Checks, CommandCall, Done, NotLeader
from gd2raft.transaction.results import check_key, remembered, result_of, stuck

ELECTION_WAIT_S = 3.0
QUORUM_GRACE_S = 1.5
RETRY_EVERY_S = 0.1
CATCH_UP_S = 2.0
LEADER_CHECK_S = 0.2
DISK_CHECK_S = 0.5
IDEMPOTENCY_KEY_MAX = 256

log = structlog.get_logger("initiator")

Forward = Callable[[str, CommandCall, float], Awaitable[Done]]
"""Sends a call to the leader: (leader's peer id, call, timeout in seconds) -> Done.

Raises the leader's CommandError, ConnectionError or TimeoutError.
"""


class Leading(Protocol):
    """Runs commands while this peer is the leader: the LeaderEngine or the daemon's wrapper."""

    async def run(self, call: CommandCall) -> Done: ...


class Initiator:
    def __init__(
        self,
        store: Store,
        engine: Leading,
        forward: Forward,
        *,
        peer_id: str,
        is_cut_off: Callable[[], bool] = lambda: False,
        was_just_cut_off: Callable[[], bool] = lambda: False,
    ) -> None:
        self._is_cut_off = is_cut_off
        self._was_just_cut_off = was_just_cut_off
        self._store = store
        self._engine = engine
        self._forward = forward
        self._peer_id = peer_id
        self._no_quorum_since: float | None = None

    async def run(
        self,
        command: str,
        request: Request,
        *,
        request_id: str,
        user: str,
        timeout_s: float,
        idempotency_key: str = "",
        expect: tuple[Expect, ...] = (),
        resolved: Mapping[str, tuple[str, ...]] | None = None,
        checks: Checks = OF_RELEASE_1_4,
        waits_for_walks: bool = True,
        address: str = "",
    ) -> Done:
        """Run a command exactly once.

        Raises CommandError. Unavailable means that nothing was done. After OutcomeUnknown, repeat
        the call with the same idempotency key to learn the result.
        """
        call = CommandCall(
            id=transaction_id(user, idempotency_key),
            command=command,
            request=encoded(request),
            initiator=self._peer_id,
            request_id=request_id,
            user=user,
            timeout_s=timeout_s,
            digest=digest(command, request) if idempotency_key else "",
            expect=expect,
            resolved=dict(resolved or {}),
            checks=checks,
            address=address,
        )
        deadline = time.monotonic() + timeout_s
        if self._store.status().disk_full:
            # This peer could not store the result and would wait for it until the deadline.
            raise disk_full()
        try:
            done = await self._bring(call, deadline)
        except Failed as error:
            # Otherwise the next request to this peer could still see the command being undone.
            await self._hold(error.revision, deadline)
            raise
        except Unavailable as error:
            takeover.explain(self._store, error)
            raise
        except OutcomeUnknown as error:
            if not walks.is_unfinished(error):
                raise
            await self._hold(error.revision, deadline)
            wait_s = deadline - time.monotonic() if waits_for_walks else 0
            if (ended := await self.follow(call.id, wait_s, call.digest)) is None:
                raise
            return ended
        await self._hold(done.revision, deadline)
        return done

    async def follow(self, identity: str, wait_s: float, request_digest: str = "") -> Done | None:
        """Wait for a command that walks a brick, and return its result. Raises CommandError.

        This needs no leader. The result is None if this peer knows of no such command.
        """
        deadline = time.monotonic() + wait_s
        while (item := self._store.get(model.TRANSACTIONS + identity)) is not None:
            record = model.load("", item.value, Transaction)
            if not record.reached:
                return None
            check_key(record.digest, request_digest)
            if record.phase is Phase.STUCK:
                raise stuck(record, item.modified)
            if time.monotonic() >= deadline:
                raise walks.unfinished(model.View(self._store), record)
            await asyncio.sleep(LEADER_CHECK_S)
        return result_of(self._store, identity, request_digest)

    async def _bring(self, call: CommandCall, deadline: float) -> Done:
        """Send the call to the leader, retrying when the leader changes.

        A call that may have started is always repeated with the same id.
        """
        began, waiting_since = False, time.monotonic()
        while True:
            try:
                return await self._once(call, deadline)
            except NotLeader as error:
                if not began:  # Otherwise keep the error of the attempt that may have succeeded.
                    last: Exception = error
            except OutcomeUnknown as error:
                if walks.is_unfinished(error):
                    raise
                began, last = True, error
            except Unavailable:
                if not began:
                    # Otherwise an earlier attempt may have succeeded, and "nothing was changed"
                    # would be false.
                    raise
            except (ConnectionError, TimeoutError) as error:
                began, last = True, error
            status = self._store.status()
            now = time.monotonic()
            if not began and (not self._quorum() or now - waiting_since > scaled(ELECTION_WAIT_S)):
                raise no_leader(status)
            if (ended := remembered(self._store, call)) is not None:
                return ended
            if now >= deadline or (
                began and now - waiting_since > scaled(max(ELECTION_WAIT_S, 10.0))
            ):
                raise OutcomeUnknown(
                    f"the outcome of {call.command} is unknown: {str(last) or 'no answer in time'}",
                    hint="the pool finishes or undoes it automatically: check the result once "
                    "`gd2 transaction list` no longer shows it. A REST client can repeat "
                    "the request with the same Idempotency-Key",
                )
            await asyncio.sleep(RETRY_EVERY_S)

    def _quorum(self) -> bool:
        """Return whether a quorum is online or was until a moment ago.

        On a busy machine, an election looks like a lost quorum at first.
        """
        now = time.monotonic()
        if self._store.status().quorum:
            self._no_quorum_since = None
            return True
        if self._no_quorum_since is None:
            self._no_quorum_since = now
        return now - self._no_quorum_since < scaled(QUORUM_GRACE_S)

    async def _once(self, call: CommandCall, deadline: float) -> Done:
        status = self._store.status()
        if not self._quorum():
            # Refuse even if a leader is known. It is unreachable and would never reply.
            raise no_leader(status)
        if not status.leader or not status.quorum or self._is_cut_off():
            # A leader may still receive the call, although its entries no longer reach this peer.
            raise NotLeader("no leader is known at the moment")
        if status.role == "leader":
            async with asyncio.timeout(max(0.05, deadline - time.monotonic())):
                return await self._engine.run(call)
        if self._was_just_cut_off():
            await self._catch_up()
        try:
            return await self._forward_while_leading(status.leader, call, deadline)
        except Refused as error:
            leader = model.View(self._store).peer(status.leader)
            raise explain_old_leader(leader, call.command, error) from error

    async def _catch_up(self) -> None:
        """Raise NotLeader unless the leader's entries arrive.

        If large packets are lost, each new connection delivers one heartbeat before it blocks. A
        call would then take effect, but this peer would never receive the change.
        """
        try:
            await self._store.linearizable(timeout_s=scaled(CATCH_UP_S))
        except StoreError as error:
            raise NotLeader("the leader's changes do not arrive") from error

    async def _forward_while_leading(self, leader: str, call: CommandCall, deadline: float) -> Done:
        """Forward the call and wait until the leader replies or is replaced.

        A leader that is cut off from the pool never replies.
        """
        answer = asyncio.ensure_future(
            self._forward(leader, call, max(0.05, deadline - time.monotonic()))
        )
        try:
            while not answer.done():
                await asyncio.wait([answer], timeout=LEADER_CHECK_S)
                other = self._store.status().leader
                if other and other != leader and not answer.done():
                    raise ConnectionError(
                        f"the leader changed from peer {leader} to peer {other} while the command "
                        "ran"
                    )
            return answer.result()
        finally:
            answer.cancel()

    async def _hold(self, revision: int, deadline: float) -> None:
        """Wait until this peer's state reaches the revision, at most until the deadline.

        The command's result is valid either way, so a peer that lags behind only logs a warning.
        """
        deadline = max(deadline, time.monotonic() + DISK_CHECK_S)
        while (
            self._store.revision < revision
            and (left := deadline - time.monotonic()) > 0
            and not self._store.status().cannot_store
        ):
            with contextlib.suppress(TimeoutError):
                await self._store.wait_revision(revision, timeout_s=min(left, DISK_CHECK_S))
        if self._store.revision < revision:
            log.warning(
                "this peer's state does not have the result of a finished command yet, so reads "
                "from this peer may briefly be out of date",
                revision=revision,
                have=self._store.revision,
            )


def disk_full() -> CommandError:
    """Return the error for a command that is refused because this peer cannot write its log."""
    return Unavailable(
        "the disk that holds the pool's configuration is full on this peer: nothing was changed",
        hint="free some space on that disk (or remount it writable if it is read-only) and the "
        "peer resumes automatically, or ask another peer; reads and file I/O are not "
        "affected",
        code="disk-full",
    )


def no_leader(status: StoreStatus) -> CommandError:
    """Return the error that best explains why no leader accepts the command."""
    if status.disk_full:
        return disk_full()
    if status.quorum and status.leader and status.role != "leader":
        return Unavailable(
            "this peer cannot reach the leader, nothing was changed",
            hint="run the command on another peer, or try again in a few seconds; `gd2 health` "
            "names a broken link or a slow disk",
            code="no-leader",
        )
    if status.quorum:
        return Unavailable(
            "no leader was elected in time, nothing was changed",
            hint="try again in a few seconds; if the problem persists, run `gd2 health`, which "
            "names a slow disk, and check the daemons' logs",
            code="no-leader",
        )
    return Unavailable(
        "no quorum: this peer doesn't see a majority of the voters, nothing was changed",
        hint=f"{REGAIN_QUORUM}; reads and file I/O are not affected",
        code="no-quorum",
    )


def transaction_id(user: str, idempotency_key: str) -> str:
    """Return an id derived from the user and key, or a random id if there is no key.

    >>> transaction_id("gd2", "k") == transaction_id("gd2", "k")
    True
    """
    if not idempotency_key:
        return str(uuid.uuid4())
    if len(idempotency_key) > IDEMPOTENCY_KEY_MAX or not idempotency_key.isprintable():
        raise Refused(
            f"the Idempotency-Key must consist of at most {IDEMPOTENCY_KEY_MAX} printable "
            f"characters (it has {len(idempotency_key)} characters)",
            code="bad-key",
        )
    return str(uuid.uuid5(uuid.NAMESPACE_URL, f"gd2raft:{user}:{idempotency_key}"))
