"""Turns a call into a transaction that is ready to start.

It runs the command's plan function on the leader's state and applies the checks that every plan
must pass. It never waits and changes nothing.
"""

import uuid
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from gd2raft.commands.plan_effects import digest_of
from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Expect
from gd2raft.core.plan import (
    Change,
    Command,
    Conflict,
    Ids,
    Moved,
    Plan,
    Refused,
    StepKind,
    View,
)
from gd2raft.core.transactions import command_events, previous_values, walks
from gd2raft.core.transactions.phases import Phase, Replay, Transaction, plan_fields
from gd2raft.core.transactions.simulation import SimulatedState
from gd2raft.core.transactions.transaction import TransactionMachine
from gd2raft.membership import Membership
from gd2raft.store.state_watch import StateWatch
from gd2raft.transaction.messages import CommandCall, Unchecked
from gd2raft.transaction.plan_checks import broken_plans, check_size, checked_plan


class Asked(NamedTuple):
    """A call with its command looked up and its request decoded."""

    call: CommandCall
    command: Command[Any]
    request: object


class Planner:
    """Plans commands. `step_kinds` holds every step that a plan may use."""

    def __init__(
        self,
        membership: Membership,
        commands: dict[str, Command[Any]],
        step_kinds: dict[str, StepKind[Any]],
        options: object,
    ) -> None:
        self._membership = membership
        self._store = membership.store
        self._commands = commands
        self._step_kinds = step_kinds
        self._options = options
        self._cache: model.Cache = {}
        self._history = StateWatch(self._store, lambda _changes: None)

    def decoded(self, call: CommandCall) -> Asked:
        """Look up the call's command and decode its request. Raises Refused."""
        command = self._commands.get(call.command)
        if command is None:
            raise Refused(
                f"command {call.command!r} is not known to the leader",
                hint="check that all peers run the same version and have the package that "
                "provides this command; restart a daemon after installing a package",
                code="unknown-command",
            )
        try:
            return Asked(call, command, msgspec.json.decode(call.request, type=command.request))
        except msgspec.MsgspecError as error:
            raise Refused(
                f"the request of {command.name} is malformed: {error}; check that all peers run "
                "the same version",
                code="bad-request",
            ) from error

    def machine(self, asked: Asked, ids: Ids) -> TransactionMachine:
        """Plan the command. Raises Refused, or any exception of a faulty plan function."""
        call, command, request = asked
        view = View(
            self._store,
            self._cache,
            online=self._membership.online(),
            options=self._options,
            initiator=call.initiator,
            resolved=call.resolved,
            changed_keys=self._history.changed_keys,
        )
        for expect in call.expect:
            item = view.reader.get(expect.key)
            if (revision := item.modified if item else 0) != expect.modified:
                raise Moved(
                    f"the object was last changed at revision {revision}, which does not match "
                    "If-Match",
                    hint="read it again, and repeat the request with the new ETag if it still "
                    "applies",
                    fields={"etag": f'"{revision}"'},
                )
        drawn: list[str] = []

        def draw() -> str:
            drawn.append(ids.uuid())
            return drawn[-1]

        plan = checked_plan(view, command, request, Ids(draw, ids.now), self._step_kinds)
        plan = walks.respected(view.glance, plan, call.id)
        checks = call.checks
        if checks.effects and checks.effects != digest_of(view.glance, plan):
            raise Unchecked("the leader plans something else than this peer has checked")
        about = command_events.about(view.glance, plan, command.audited, request)
        if checks.accepted:
            about["accepted"] = ",".join(checks.accepted)
        record = Transaction(
            id=call.id,
            command=call.command,
            phase=Phase.PREPARING,
            **plan_fields(plan),
            initiator=call.initiator,
            started=ids.now,
            request_id=call.request_id,
            user=call.user,
            digest=call.digest,
            about=about,
            address=call.address,
            previous=previous_values.replaced_by(view.glance, plan),
        )
        check_size(record)
        replay = Replay(
            request=call.request, resolved=call.resolved, ids=tuple(drawn), accepted=checks.consent
        )
        return self._machine(record, plan, view.expectations, replay)

    def again(self, record: Transaction, replay: Replay) -> TransactionMachine:
        """Plan a walking transaction on the present state without its claims. Raises CommandError."""
        old, state, drawn = record.decoded_plan(), SimulatedState(self._store), iter(replay.ids)
        state.carry_out(Plan(changes=tuple(Change(claim.key) for claim in old.claims)), ())
        view = View(
            state,
            online=self._membership.online(),
            options=self._options,
            initiator=record.initiator,
            resolved=replay.resolved,
        )
        command = self._commands[record.command]
        ids = Ids(lambda: next(drawn, "") or str(uuid.uuid4()), record.started)
        with broken_plans(command, record.request_id):
            request = msgspec.json.decode(replay.request, type=command.request)
            plan = checked_plan(view, command, request, ids, self._step_kinds)
        is_covered = set(plan.locks) <= set(old.locks)
        if not is_covered or self._traces(plan, record.reached) != self._traces(
            old, record.reached
        ):
            raise Conflict(
                "other commands have changed the pool, so what this command had prepared no longer "
                "fits",
                hint="run the command again",
            )
        plan = walks.respected(view.glance, replace(plan, locks=old.locks), record.id)
        record = replace(record, **{"plan": {}, "packed": "", **plan_fields(plan)})
        read = ((each.key, self._store.get(each.key)) for each in view.expectations)
        expect = tuple(Expect(key, item.modified if item else ABSENT) for key, item in read)
        return self._machine(record, plan, expect, replay)

    def _traces(self, plan: Plan, reached: int) -> bytes:
        """Encode what a plan has claimed and changed before its walks. A new plan must undo that."""
        done = plan.before[: reached - 1]
        steps = [[s for s in each if not self._step_kinds[s.kind].traceless] for each in done]
        has_walks = len(plan.before) >= reached
        return msgspec.json.encode((plan.claims, steps, has_walks), order="deterministic")

    def _machine(
        self, record: Transaction, plan: Plan, expect: tuple[Expect, ...], replay: Replay
    ) -> TransactionMachine:
        owner = f"{record.command} of {record.request_id}"
        return TransactionMachine(
            record, plan, expect, self._store, owner=owner, kinds=self._step_kinds, replay=replay
        )
