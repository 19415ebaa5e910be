"""Simulates commands on the peer that received the request.

A simulation runs the admission checks and the plan of each command, and keeps the results in
memory. Nothing is sent to the leader, so a leader that runs an older version cannot execute it.

It starts from a frozen view, so a plan that reads all devices can be made beside the event loop.
"""

import asyncio
import time
import uuid
from collections.abc import Sequence
from typing import Any, NamedTuple, NoReturn, cast

import msgspec

from gd2raft.beside_loop import beside_loop, frozen
from gd2raft.commands.plan_effects import effects_of
from gd2raft.core import model
from gd2raft.core.guards.consent import Consent, Verdict, judge, kinds_of, settle, tokens_of
from gd2raft.core.guards.effects import Effect, volume_name
from gd2raft.core.options.options import OptionTable
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Step, View
from gd2raft.core.transactions import plan_preview
from gd2raft.core.transactions.simulation import SimulatedState, view_after
from gd2raft.daemon.admission.guards import all_effects
from gd2raft.daemon.admission.runner import AdmissionRunner, MissingFact
from gd2raft.daemon.registry import Registry
from gd2raft.extension.rule import Caller
from gd2raft.feature_context import FeatureContext
from gd2raft.steps import previews
from gd2raft.steps.step import Facts
from gd2raft.tasks import loop_time
from gd2raft.transaction.plan_checks import broken_plans, checked_plan

CHECKS_AT_ONCE = 16


class _Examined(NamedTuple):
    plan: Plan
    facts: list[Facts]
    verdict: Verdict


class DaemonSimulation:
    """Implements `Simulation` of rest/backend.py."""

    def __init__(
        self, admission: AdmissionRunner, registry: Registry, options: OptionTable
    ) -> None:
        real = admission.context
        self._admission = admission
        self._registry = registry
        self.sections = registry.sections
        self._start = frozen(real.view(), real.store.revision)
        self.state = SimulatedState(self._start.reader)
        self.view = View(
            self.state,
            dict(self._start.cache),  # Every simulation uses the same revisions for its changes.
            online=real.online(),
            options=options,
            initiator=real.peer_id,
            changed_keys=self.state.changed_keys,
        )
        self._context = cast(FeatureContext, _SimulatedContext(real, self.state, self.view))

    def command_of(self, request: Request) -> Command[Any]:
        return next(c for c in self._registry.commands.values() if c.request is type(request))

    async def look_up(self, hosts: Sequence[str]) -> None:
        self.view.resolved = {**self.view.resolved, **await self._admission.look_up(hosts)}

    async def run(
        self, name: str, request: Request, consent: Consent, *, will_ask: bool = False
    ) -> plan_preview.Preview:
        view = self.view
        plan, facts, verdict = await self._examine(name, request, consent, will_ask)
        preview = plan_preview.preview(view, name, plan, effects_of(view.glance, plan))
        created = (change.key for change in preview.changes if change.action == "create")
        view.online |= {k.removeprefix(model.PEERS) for k in created if k.startswith(model.PEERS)}
        self.state.carry_out(plan, facts)
        return msgspec.structs.replace(
            preview,
            effects=[*preview.effects, *(f"warning: {text}" for text in verdict.warnings)],
            harms=[*kinds_of(verdict.unaccepted)],
            accept=[token for harm in verdict.unaccepted for token in tokens_of(harm)],
        )

    async def examine(self, name: str, request: Request, consent: Consent) -> list[str]:
        return (await self._examine(name, request, consent, will_ask=False)).verdict.warnings

    async def _examine(
        self, name: str, request: Request, consent: Consent, will_ask: bool
    ) -> _Examined:
        command = self._registry.commands[name]
        request.check_body()
        request, resolved = await self._admission.preview(self._context, request)
        self.view.resolved = {**self.view.resolved, **resolved}
        while True:
            try:
                return await self._plan_and_check(command, request, consent, will_ask)
            except MissingFact as missing:
                request = missing.added_to(request)

    async def _plan_and_check(
        self, command: Command[Any], request: Request, consent: Consent, will_ask: bool
    ) -> _Examined:
        before = self._context.view()
        plan, later, caused = await beside_loop(self._plan, command, request)
        facts = await self._check_on_peers(plan)
        caller = Caller(later=later, consent=consent, began=loop_time(), is_preview=True)
        real = list(filter(self._has_real_bricks, caused))
        found = await self._admission.guards.examine(self._context, plan, real, caller)
        if will_ask:
            return _Examined(plan, facts, judge(later, found, consent))
        return _Examined(plan, facts, settle(before, found, consent, later))

    def _plan(
        self, command: Command[Any], request: Request
    ) -> tuple[Plan, model.View, list[Effect]]:
        """Return the command's plan, the state after it, and its effects."""
        ids = Ids(lambda: str(uuid.uuid4()), time.time())
        with broken_plans(command, "dry run"):
            plan = checked_plan(self.view, command, request, ids, self._registry.step_kinds)
        before = self._context.view()
        return plan, view_after(before, plan), all_effects(before, plan)

    def _has_real_bricks(self, effect: Effect) -> bool:
        """Return False for a volume that only an earlier simulated command has created."""
        key = model.volume_key(volume_name(effect))
        return self.state.get(key) is None or self._start.reader.get(key) is not None

    async def _check_on_peers(self, plan: Plan) -> list[Facts]:
        """Check the steps before the commit, and return the facts that each would supply."""
        few = asyncio.Semaphore(CHECKS_AT_ONCE)

        async def check(step: Step) -> Facts:
            async with few:
                return await self._check_step(step)

        steps = (step for barrier in plan.before for step in barrier)
        found = await asyncio.gather(*map(check, steps), return_exceptions=True)
        if failure := next((each for each in found if isinstance(each, BaseException)), None):
            raise failure
        return cast(list[Facts], found)

    async def _check_step(self, step: Step) -> Facts:
        peer_id, host = step.peer_id, self.view.host(step.peer_id)
        if step.must and peer_id not in self.view.online:
            raise Refused(
                f"peer {host} is offline, but this command needs it",
                hint="start its daemon; `gd2 peer status` shows which peers are online",
                code="peer-offline",
            )
        return await previews.check(self._context, step)


class _SimulatedContext:
    """The daemon's FeatureContext with the simulated state as its view."""

    def __init__(self, real: FeatureContext, state: SimulatedState, view: View) -> None:
        self._real = real
        self._state = state
        self._view = view

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def view(self) -> model.View:
        return model.View(
            self._state,
            self._view.cache,
            here=self._real.peer_id,
            changed_keys=self._state.changed_keys,
        )

    def online(self) -> frozenset[str]:
        return self._view.online

    async def run_command(
        self, command: str, request: Request, *_: object, **__: object
    ) -> NoReturn:
        raise AssertionError(
            f"internal error: a check tried to run {command} in a dry run; it needs a preview hook"
        )
