"""Applies the rules to the effects of a plan: their amendments on the leader, and their checks."""

import asyncio
import functools
from collections.abc import Iterable, Sequence
from typing import Any

from msgspec.structs import replace

from gd2raft.commands.plan_effects import effects_of, later_effects
from gd2raft.core import model
from gd2raft.core.guards.effects import Effect, NewGraph
from gd2raft.core.guards.harms import Concern, Harm
from gd2raft.core.plan import Command, Ids, Plan, Refused, View
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.client_graph import new_graphs

CHECKS_AT_ONCE = 16
WARNINGS_MAX = 5
"""The most warnings of one rule that are shown."""
LATER_MAX = 16
"""The most later moves that a rule examines. Open files are looked up for all of them."""


def guarded(command: Command[Any], rules: Iterable[Rule]) -> Command[Any]:
    """Return a copy of the command whose plans pass through the rules of their effects."""
    amendments = [(rule.effect, rule.amend) for rule in rules if rule.amend is not None]

    @functools.wraps(command.plan)
    def plan(view: View, request: Any, ids: Ids) -> Plan:
        planned = command.plan(view, request, ids)
        for effect in effects_of(view.glance, planned):
            for kind, amend in amendments:
                if isinstance(effect, kind):
                    planned = amend(view, effect, request, planned)
        return planned

    return replace(command, plan=plan)


def all_effects(view: model.View, plan: Plan | None) -> list[Effect]:
    return [*effects_of(view, plan), *new_graphs(view, plan)] if plan else []


class Guards:
    def __init__(self, rules: Iterable[Rule]) -> None:
        self._rules = [rule for rule in rules if rule.check is not None]

    def examines(self, effects: Sequence[Effect]) -> bool:
        return any(isinstance(effect, rule.effect) for rule in self._rules for effect in effects)

    async def check(
        self, context: FeatureContext, effects: Sequence[Effect], caller: Caller
    ) -> list[Concern]:
        """Return what the rules have found, in their order. Raises Refused."""
        found: list[Concern] = []
        for rule in self._rules:
            own = [effect for effect in effects if isinstance(effect, rule.effect)]
            outcomes = await _outcomes(context, rule, own, caller)
            if refusal := next((each for each in outcomes if isinstance(each, Refused)), None):
                raise refusal
            found += _shortened([each for each in outcomes if not isinstance(each, Refused)])
        return list(dict.fromkeys(found))

    async def foresee(
        self, context: FeatureContext, plan: Plan | None, caller: Caller
    ) -> list[Concern]:
        """Return the warnings of the moves that a plan starts, as nobody can be asked later.

        Nothing is refused here, because each move passes the rules again.
        """
        effects = later_effects(context.view(), plan) if plan else []
        found: list[Concern] = []
        for rule in self._rules if effects else ():
            own = [effect for effect in effects if isinstance(effect, rule.effect)]
            examined = own if rule.effect is NewGraph else own[:LATER_MAX]
            outcomes = await _outcomes(context, rule, examined, caller)
            found += _shortened([_as_forecast(each) for each in outcomes])
        return list(dict.fromkeys(found))


async def _outcomes(
    context: FeatureContext, rule: Rule, effects: Sequence[Effect], caller: Caller
) -> list[Concern | Refused]:
    if not effects:
        return []
    few = asyncio.Semaphore(CHECKS_AT_ONCE)

    async def check(effect: Effect) -> list[Concern | Refused]:
        assert rule.check is not None
        async with few:
            try:
                return list(filter(None, await rule.check(context, effect, caller)))
            except Refused as refusal:
                return [refusal]

    return [each for found in await asyncio.gather(*map(check, effects)) for each in found]


def _as_forecast(outcome: Concern | Refused) -> Concern:
    if isinstance(outcome, Refused):
        return f"a brick stays for now, because {outcome.message}"
    return outcome._replace(is_protected=False) if isinstance(outcome, Harm) else outcome


def _shortened(found: list[Concern]) -> list[Concern]:
    """Keep the warnings that hold a caller up, in preference to the others."""
    found = sorted(dict.fromkeys(found), key=_mildness)
    if len(found) <= WARNINGS_MAX:
        return found
    return [*found[:WARNINGS_MAX], f"there are {len(found) - WARNINGS_MAX} more such warnings"]


def _mildness(concern: Concern) -> int:
    if not isinstance(concern, Harm):
        return 2
    return 0 if concern.is_protected else 1
