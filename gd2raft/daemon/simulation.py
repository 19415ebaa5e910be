"""Simulates commands on the peer that received the request.

A simulation runs the admission checks and the plan of each command, and keeps the results in
memory. Nothing is sent to the leader, so a leader that runs an older version cannot execute it.
"""

from __future__ import annotations

import asyncio
import time
import uuid
from collections.abc import Sequence
from typing import Any, NoReturn, cast

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Step, View
from gd2raft.core.transactions import effects
from gd2raft.core.transactions.simulation import SimulatedState
from gd2raft.core.volumes.open_files import Consent
from gd2raft.core.volumes.options import OptionTable
from gd2raft.daemon.admission.graph_switch import check_later_moves, check_open_files
from gd2raft.daemon.admission.runner import AdmissionRunner
from gd2raft.daemon.registry import Registry
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.client_graph import switches
from gd2raft.steps import previews
from gd2raft.steps.step import Facts
from gd2raft.transaction.plan_checks import broken_plans, checked_plan

CHECK_S = 10.0
CHECKS_AT_ONCE = 16


class DaemonSimulation:
    """Implements `Simulation` of rest/backend.py."""

    def __init__(
        self, admission: AdmissionRunner, registry: Registry, options: OptionTable
    ) -> None:
        real = admission.context
        self._admission = admission
        self._registry = registry
        self.sections = registry.sections
        self.state = SimulatedState(real.store)
        self.view = View(self.state, online=real.online(), options=options, initiator=real.peer_id)
        self._context = cast(FeatureContext, _SimulatedContext(real, self.view))

    def command_of(self, request: Request) -> Command[Any]:
        return next(c for c in self._registry.commands.values() if c.request is type(request))

    async def look_up(self, hosts: Sequence[str]) -> None:
        self.view.resolved = {**self.view.resolved, **await self._admission.look_up(hosts)}

    async def run(self, name: str, request: Request, consent: Consent) -> effects.Preview:
        command, view = self._registry.commands[name], self.view
        request.check_body()
        request, resolved = await self._admission.preview(self._context, request)
        view.resolved = {**view.resolved, **resolved}
        ids = Ids(lambda: str(uuid.uuid4()), time.time())
        with broken_plans(command, "dry run"):
            plan = checked_plan(view, command, request, ids, self._registry.step_kinds)
        facts = await self._check_on_peers(plan)
        _, warnings = await self._admission.review(self._context, request, plan)
        preview = effects.preview(view, name, plan)
        created = (change.key for change in preview.changes if change.action == "create")
        view.online |= {k.removeprefix(model.PEERS) for k in created if k.startswith(model.PEERS)}
        found = switches(self._context.view(), plan)
        consent = Consent.ACCEPT if consent is Consent.ASK else consent  # A person could confirm.
        warnings += await check_open_files(self._admission.context, found, consent)
        warnings += await check_later_moves(self._admission.context, plan, consent)
        self.state.carry_out(plan, facts)
        warnings += await self._admission.cautions(view, request)
        cautions = [f"warning: {text}" for text in warnings]
        return msgspec.structs.replace(preview, effects=[*preview.effects, *cautions])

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
        if step.kind not in previews.CHECKS:
            return {}
        question = previews.Question(step.kind, step.arguments)
        replies = await previews.QUERY.send(
            self._context, None, question, peers=[peer_id], timeout_s=CHECK_S
        )
        if replies.failures:  # The peer has not joined yet, or runs an older version.
            return {}
        if (verdict := replies.values[peer_id]).problem:
            raise Refused(f"peer {host}: {verdict.problem}", hint=verdict.hint, code="step-failed")
        return verdict.facts


class _SimulatedContext:
    """The daemon's FeatureContext with the simulated state as its view."""

    def __init__(self, real: FeatureContext, view: View) -> None:
        self._real = real
        self._view = view

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def view(self) -> model.View:
        return model.View(self._view.glance.reader, here=self._real.peer_id)

    def online(self) -> frozenset[str]:
        return self._view.online

    async def run_command(self, command: str, request: Request, timeout_s: float) -> NoReturn:
        raise AssertionError(
            f"internal error: a check tried to run {command} in a dry run; it needs a preview hook"
        )
