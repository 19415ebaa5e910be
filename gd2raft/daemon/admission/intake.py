"""The one way in for commands, whether they come from a client or from the daemon's own work.

The intake plans a command on this peer's state, runs the rules on the plan's effects, and passes the
command to the leader. What the checks have found describes the volumes as they were then. The
leader is therefore asked to plan only on those revisions, and to run only a plan with the same
effects. Otherwise the checks are repeated. An exception in the plan or in a rule stops the command.
"""

import asyncio
import contextlib
import time
import uuid
from collections.abc import Sequence

import msgspec

from gd2raft.commands.plan_effects import digest_of
from gd2raft.core import model
from gd2raft.core.guards.consent import Consent, judge, kinds_of, settle
from gd2raft.core.guards.harms import Kind
from gd2raft.core.kv import ABSENT, Expect
from gd2raft.core.plan import LOCK_WAIT_S, Conflict, Ids, Moved, Plan, Refused, Request, View
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.core.transactions.requests import has_found_fields
from gd2raft.core.transactions.simulation import view_after
from gd2raft.daemon.admission.guards import all_effects
from gd2raft.daemon.admission.runner import AdmissionRunner, Outdated, Resolved
from gd2raft.daemon.registry import Registry
from gd2raft.extension.rule import Caller, accepts_loss
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process import installed
from gd2raft.store.interface import StoreError
from gd2raft.tasks import loop_time
from gd2raft.transaction.initiator import no_leader, transaction_id
from gd2raft.transaction.messages import NO_PLAN, Checks, Done, Unchecked
from gd2raft.transaction.plan_checks import broken_plans
from gd2volgen.tables import option_table_of

CATCH_UP_S = 2.0
LOCK_POLL_S = 0.05
AGREE_S = 5.0
"""How long the leader may accept a command that this peer's own plan refuses."""
VOLUME_LOCK = "volume/"


class Intake:
    def __init__(
        self, pool: PoolMembership, admission: AdmissionRunner, registry: Registry
    ) -> None:
        self._pool = pool
        self._admission = admission
        self._context = admission.context
        self._registry = registry
        self._conditions: dict[object, tuple[Expect, ...]] = {}
        """The If-Match of each command that is still in admission, by its task."""

    async def run_own(
        self,
        command: str,
        request: Request,
        timeout_s: float,
        consent: Consent,
        expect: tuple[Expect, ...] = (),
    ) -> list[str]:
        """Run a command for background work, and return its warnings. Raises CommandError.

        If the admission of another command calls this, the two share that command's If-Match, which
        then moves on to the new revision. The client could otherwise never meet the condition.
        """
        task = asyncio.current_task()
        shared = self._conditions.pop(task, ())
        context = RequestContext(
            request_id=str(uuid.uuid4()),
            user="",
            timeout_s=timeout_s,
            received=loop_time(),
            expect=(*expect, *shared),
            shows_warnings=False,
            consent=consent,
        )
        try:
            done = await self.run(command, request, context)
            shared = tuple(_after(self._context.store, each, done) for each in shared)
        finally:
            if shared:
                self._conditions[task] = shared
        return list(done.warnings)

    async def run(self, command: str, request: Request, context: RequestContext) -> Done:
        """Run a command with its admission and the rules of its effects. Raises CommandError."""
        since = self._context.store.revision
        task = asyncio.current_task()

        async def execute(prepared: Request, resolved: Resolved) -> Done:
            nonlocal since, context
            expect = self._conditions.pop(task, context.expect)
            context = msgspec.structs.replace(context, expect=expect)
            try:
                return await self._attempt(command, prepared, resolved, context, since)
            except Outdated as outdated:
                await self._await_change(outdated, context)
                since = self._context.store.revision
                raise

        self._conditions[task] = context.expect
        try:
            return await self._admission.run(
                request, execute, timeout_s=context.timeout_s, shows_warnings=context.shows_warnings
            )
        finally:
            self._conditions.pop(task, None)

    async def _attempt(
        self,
        command: str,
        request: Request,
        resolved: Resolved,
        context: RequestContext,
        since: int,
    ) -> Done:
        """Check and send the command. Raises Outdated if a volume has changed after `since`."""
        plan = await self._expected_plan(command, request, resolved, context)
        if not isinstance(plan, Plan):
            # The leader words the refusal, or returns the result of an earlier attempt.
            try:
                return await self._send(command, request, resolved, context, Checks(NO_PLAN))
            except Unchecked:
                again = await self._expected_plan(command, request, resolved, context)
                if isinstance(again, Refused) and loop_time() - context.received > AGREE_S:
                    raise again from None
                raise Outdated(()) from None
        view = self._context.view()
        with broken_plans(self._registry.commands[command], context.request_id):
            effects = all_effects(view, plan)
            digest = digest_of(view, plan)
            later = view_after(view, plan)
        guards = self._admission.guards
        has_evidence = guards.examines(effects) or has_found_fields(type(request))
        locks = plan.locks if has_evidence else ()
        dated = self._revisions(locks)
        if any(each.modified > since for each in dated):
            raise Outdated(locks)
        caller = Caller(
            later=later, consent=context.consent, began=loop_time(), timeout_s=context.timeout_s
        )
        found = await guards.examine(self._context, plan, effects, caller)
        status = self._context.store.status()
        if not status.quorum and judge(later, found, context.consent).unaccepted:
            raise no_leader(status)  # Consent would not help, and a script should try again.
        verdict = settle(view, found, context.consent, later)
        accepted = {*kinds_of(verdict.accepted), *([Kind.LOSS] if accepts_loss(request) else ())}
        checks = Checks(digest, tuple(sorted(context.consent)), tuple(sorted(accepted)))
        try:
            done = await self._send(command, request, resolved, context, checks, dated)
        except Unchecked:
            await self._catch_up()
            raise Outdated(locks) from None
        except Moved:
            await self._catch_up()
            store = self._context.store
            is_callers = any(_revision(store, each.key) != each.modified for each in context.expect)
            if is_callers or not dated:
                raise
            raise Outdated(locks) from None
        warnings = [text for text in verdict.warnings if text not in done.warnings]
        return msgspec.structs.replace(done, warnings=(*done.warnings, *warnings))

    async def _send(
        self,
        command: str,
        request: Request,
        resolved: Resolved,
        context: RequestContext,
        checks: Checks,
        dated: Sequence[Expect] = (),
    ) -> Done:
        return await self._pool.member.initiator.run(
            command,
            request,
            request_id=context.request_id,
            user=context.user,
            address=context.address,
            timeout_s=max(0.1, _time_left_s(context)),
            idempotency_key=context.idempotency_key,
            expect=(*context.expect, *dated),
            resolved=resolved,
            checks=checks,
            waits_for_walks=not context.shows_progress,
        )

    def _revisions(self, locks: tuple[str, ...]) -> list[Expect]:
        """Return the present revisions of the volumes with these locks."""
        names = [lock.removeprefix(VOLUME_LOCK) for lock in locks if lock.startswith(VOLUME_LOCK)]
        keys = map(model.volume_key, names)
        return [Expect(key, _revision(self._context.store, key)) for key in keys]

    async def _await_change(self, outdated: Outdated, context: RequestContext) -> None:
        """Let the other command finish, because its new bricks would otherwise look offline."""
        deadline = loop_time() + min(LOCK_WAIT_S, _time_left_s(context) / 2)
        await asyncio.sleep(LOCK_POLL_S)
        while any(map(self._context.view().lock, outdated.locks)) and loop_time() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(LOCK_POLL_S)
        if _time_left_s(context) <= 0:
            raise Conflict(
                "the volume kept changing while the command was checked, because other commands "
                "ran at the same time",
                hint="try again",
                code="too-busy",
            )

    async def _catch_up(self) -> bool:
        """Wait for the leader's state, and return whether this peer was behind."""
        store = self._context.store
        revision = store.revision
        if store.status().quorum:
            with contextlib.suppress(StoreError):  # The command itself reports that.
                await store.linearizable(timeout_s=CATCH_UP_S)
        return store.revision != revision

    async def _expected_plan(
        self, command: str, request: Request, resolved: Resolved, context: RequestContext
    ) -> Plan | Refused | None:
        """Return the plan that the leader is likely to make, or this peer's refusal.

        The result is None for a repeated request whose command has already begun. A harm that has
        arisen since must not hide its outcome.
        """
        identity = transaction_id(context.user, context.idempotency_key)
        if any(
            self._context.store.get(at + identity) for at in (model.RESULTS, model.TRANSACTIONS)
        ):
            return None

        def planned(online: frozenset[str]) -> Plan | Refused:
            try:
                with broken_plans(self._registry.commands[command], context.request_id):
                    return self._plan(command, request, resolved, online)
            except Refused as refusal:
                return refusal

        plan = planned(self._context.online())
        if isinstance(plan, Refused) and await self._catch_up():
            plan = planned(self._context.online())
        return plan

    def _plan(
        self, command: str, request: Request, resolved: Resolved, online: frozenset[str]
    ) -> Plan:
        real = self._context.view()
        view = View(
            real.reader,
            real.cache,
            online=online,
            options=option_table_of(installed.op_version()),
            initiator=self._context.peer_id,
            resolved=resolved,
            changed_keys=real.changed_keys,
        )
        ids = Ids(lambda: str(uuid.uuid4()), time.time())
        plan = self._registry.commands[command].plan(view, request, ids)
        assert isinstance(plan, Plan), "internal error: the command did not return a Plan"
        return plan


def _revision(reader: model.Reader, key: str) -> int:
    item = reader.get(key)
    return item.modified if item else ABSENT


def _after(reader: model.Reader, expect: Expect, done: Done) -> Expect:
    """Return a condition as this command has left it. Any later change still violates it."""
    revision = _revision(reader, expect.key)
    return Expect(expect.key, revision) if revision <= done.revision else expect


def _time_left_s(context: RequestContext) -> float:
    return context.timeout_s - (loop_time() - context.received)
