"""Lets a feature extend or refuse the plan of a command that it does not own."""

import functools
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import Change, Command, Ids, Plan, View

Amend = Callable[[View, Any, Plan], Plan]
"""Receives the view, the request and the command's plan. Returns the plan to run, or raises Refused.

It runs on the leader, and follows the same rules as a plan. It may only append to `Plan.before`,
because changes refer to those steps by position. The request names its volume by name, even if the
user gave the id.
"""


def amended(command: Command[Any], amend: Amend) -> Command[Any]:
    """Return a copy of the command whose plans pass through `amend`."""

    @functools.wraps(command.plan)
    def plan(view: View, request: Any, ids: Ids) -> Plan:
        original = command.plan(view, request, ids)
        changed = amend(view, _by_name(view, request), original)
        assert changed.before[: len(original.before)] == original.before, (
            f"internal error: extension {amend.__module__} may only append to a plan's `before` "
            "steps, but it changed or removed one"
        )
        return changed

    return replace(command, plan=plan)


def combined(*tables: Mapping[str, Amend]) -> dict[str, Amend]:
    """Merge tables of amendments. Those for the same command run in turn."""
    by_name: dict[str, list[Amend]] = {}
    for table in tables:
        for name, amend in table.items():
            by_name.setdefault(name, []).append(amend)
    return {name: functools.partial(_amend_in_turn, amends) for name, amends in by_name.items()}


def _amend_in_turn(amends: Iterable[Amend], view: View, request: Any, plan: Plan) -> Plan:
    for amend in amends:
        plan = amend(view, request, plan)
    return plan


def _by_name(view: View, request: Any) -> Any:
    given = getattr(request, "volume", "")
    if not given or not isinstance(given, str) or view.glance.volume(given):
        return request
    names = (volume.name for volume in view.glance.volumes() if volume.id == given)
    return replace(request, volume=next(names, given))


class Departure(NamedTuple):
    """A peer leaves the pool by `plan`. `successor` is the id of the peer that replaces it, or ""."""

    peer_id: str
    successor: str
    plan: Plan


def on_departure(follow: Callable[[View, Departure], Iterable[Change]]) -> dict[str, Amend]:
    """Return the amendments that add changes to every command by which a peer leaves the pool."""

    @functools.wraps(follow)
    def amend(view: View, request: Any, plan: Plan) -> Plan:
        deleted = (change.key for change in plan.changes if change.record is None)
        (gone,) = (key.removeprefix(model.PEERS) for key in deleted if key.startswith(model.PEERS))
        successor = "" if plan.result["peer"] == gone else plan.result["peer"]
        return replace(
            plan, changes=(*plan.changes, *follow(view, Departure(gone, successor, plan)))
        )

    return dict.fromkeys(("peer-remove", "peer-replace"), amend)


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
