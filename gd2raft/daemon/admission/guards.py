"""Applies the rules to the effects of a plan: their amendments on the leader, and their checks."""

import asyncio
import functools
from collections.abc import Iterable, Sequence
from typing import Any

import structlog
from msgspec.structs import replace

from gd2raft.commands.plan_effects import effects_of, later_effects
from gd2raft.core import model
from gd2raft.core.guards.consent import URGENT, covers
from gd2raft.core.guards.effects import Effect, NewGraph, volume_name
from gd2raft.core.guards.harms import Concern, Harm
from gd2raft.core.plan import Command, CommandError, Failed, Ids, Plan, Refused, View
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.client_graph import new_graphs

CHECKS_AT_ONCE = 16
REMARKS_MAX = 5
"""The most remarks of one rule that are shown."""
LATER_MAX = 16
"""The most later moves that a rule examines. Open files are looked up for all of them."""

log = structlog.get_logger("admission")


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


def all_effects(view: model.View, plan: Plan) -> list[Effect]:
    return [*effects_of(view, plan), *new_graphs(view, plan)]


class Guards:
    def __init__(self, rules: Iterable[Rule]) -> None:
        self._rules = [rule for rule in rules if rule.check is not None]

    def examines(self, effects: Sequence[Effect]) -> bool:
        return any(isinstance(effect, rule.effect) for rule in self._rules for effect in effects)

    async def examine(
        self, context: FeatureContext, plan: Plan, effects: Sequence[Effect], caller: Caller
    ) -> list[Concern]:
        """Return everything that the plan and the rules have found. Raises CommandError."""
        found = [*plan.concerns, *await self.check(context, effects, caller)]
        found += await self._foresee(context, plan, caller)
        return list(dict.fromkeys(filter(None, found)))

    async def check(
        self, context: FeatureContext, effects: Sequence[Effect], caller: Caller
    ) -> list[Concern]:
        """Return what the rules have found, in their order. Raises CommandError."""
        found: list[Concern] = []
        for rule in self._rules:
            own = [effect for effect in effects if isinstance(effect, rule.effect)]
            outcomes = await _outcomes(context, rule, own, caller)
            if refusal := next((each for each in outcomes if isinstance(each, Refused)), None):
                raise refusal
            found += _shortened([each for each in outcomes if not isinstance(each, Refused)])
        return found

    async def _foresee(self, context: FeatureContext, plan: Plan, caller: Caller) -> list[Concern]:
        """Return what the moves that a plan starts would cause, as nobody can be asked later."""
        effects = later_effects(context.view(), plan)
        found: list[Concern] = []
        for rule in self._rules if effects else ():
            own = [effect for effect in effects if isinstance(effect, rule.effect)]
            examined = own if rule.effect is NewGraph else own[:LATER_MAX]
            outcomes = await _outcomes(context, rule, examined, caller)
            found += _shortened([_as_forecast(each) for each in outcomes])
        return found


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
                found = list(filter(None, await rule.check(context, effect, caller)))
            except Refused as refusal:
                return [refusal]
            except CommandError:
                raise
            except Exception as error:
                raise _broken(rule, error) from error
        name = volume_name(effect)
        return [each._replace(volume=name) if isinstance(each, Harm) else each for each in found]

    return [each for found in await asyncio.gather(*map(check, effects)) for each in found]


def _broken(rule: Rule, error: Exception) -> Failed:
    """Log the exception of a rule. What the rule would have found is unknown, so nothing may run."""
    report = "please report this bug (see `gd2 support-bundle --help`)"
    log.error(f"internal error in a rule; {report}", rule=rule.summary, exc_info=error)
    return Failed(
        f"internal error in a safety check, nothing was done: {type(error).__name__}",
        hint=f"the daemon's log has the details; {report}",
        code="internal",
    )


def _as_forecast(outcome: Concern | Refused) -> Concern:
    """Each move passes the rules again, so only a harm that it will not wait for remains one."""
    if isinstance(outcome, Refused):
        return f"a brick stays for now, because {outcome.message}"
    if isinstance(outcome, Harm) and not covers(URGENT, outcome):
        return f"a brick stays for now, because {outcome.text}"
    return outcome


def _shortened(found: list[Concern]) -> list[Concern]:
    """Keep every harm, because one that is left out would need no consent."""
    unique = list(dict.fromkeys(found))
    harms = [each for each in unique if isinstance(each, Harm)]
    remarks = [each for each in unique if not isinstance(each, Harm)]
    if (more := len(remarks) - REMARKS_MAX) > 0:
        remarks[REMARKS_MAX:] = [f"there are {more} more such warnings"]
    return [*harms, *remarks]
