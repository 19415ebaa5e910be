"""Lets a feature extend or refuse the plan of a command that it does not own."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import Command, Ids, Plan, View

Amend = Callable[[View, Any, Plan], Plan]
"""Receives the view, the request and the command's plan. Returns the plan to run, or raises Refused.

It runs on the leader, and follows the same rules as a plan. It may only append to `Plan.before`,
because changes refer to those steps by position.
"""


def amended(command: Command[Any], amend: Amend) -> Command[Any]:
    """Return a copy of the command whose plans pass through `amend`."""

    @functools.wraps(command.plan)
    def plan(view: View, request: Any, ids: Ids) -> Plan:
        original = command.plan(view, request, ids)
        changed = amend(view, request, original)
        assert changed.before[: len(original.before)] == original.before, (
            f"internal error: extension {amend.__module__} may only append to a plan's `before` "
            "steps, but it changed or removed one"
        )
        return changed

    return replace(command, plan=plan)


def planned_volume(plan: Plan, name: str) -> model.Volume:
    """Return a volume as the plan's changes store it. The plan must change that volume."""
    (record,) = (change.record for change in plan.changes if change.key == model.volume_key(name))
    return msgspec.convert(record, model.Volume)


def with_planned_options(plan: Plan, volume: str, options: Mapping[str, str]) -> Plan:
    """Return a copy of the plan whose changes give the volume these options instead."""
    key = model.volume_key(volume)
    changes = (
        replace(change, record={**change.record, "options": dict(options)})
        if change.key == key and change.record is not None
        else change
        for change in plan.changes
    )
    return replace(plan, changes=tuple(changes))
