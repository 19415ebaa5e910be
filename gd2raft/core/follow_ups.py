"""Lets a feature run further commands in the transaction of a command that it does not own.

Each follow-up is planned against the state as the plans before it leave it, and with the amendments
of all features. The plans are merged, so that all of their changes are committed together or not at
all.
"""

import functools
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.kv import Versioned
from gd2raft.core.plan import Change, Command, Ids, Plan, Request, View

FollowUps = Callable[[View, Any], Iterable[Request]]
"""Receives the view before the command and its request. Returns the requests to run after it.

Follow-ups pass no admission and run no hook scripts. Their `before` steps run before any change is
committed, so these steps must not depend on the changes of an earlier plan.
"""


def followed(
    command: Command[Any], follow_ups: FollowUps, commands: Mapping[str, Command[Any]]
) -> Command[Any]:
    """Return a copy of the command whose plans include those of its follow-ups."""

    @functools.wraps(command.plan)
    def plan(view: View, request: Any, ids: Ids) -> Plan:
        merged = command.plan(view, request, ids)
        for further in follow_ups(view, request):
            planner = next(each.plan for each in commands.values() if each.request is type(further))
            merged = _merged(merged, planner(_PlannedView(view, merged.changes), further, ids))
        return merged

    return replace(command, plan=plan)


def _merged(first: Plan, second: Plan) -> Plan:
    steps = sum(map(len, first.before))
    changes = {change.key: change for change in first.changes}
    for change in second.changes:
        assert change.key not in changes or changes[change.key].facts_from < 0, (
            "internal error: a follow-up overwrites a record that waits for the facts of a step"
        )
        shift = steps if change.facts_from >= 0 else 0
        changes[change.key] = replace(change, facts_from=change.facts_from + shift)
    return replace(
        first,
        locks=tuple(sorted({*first.locks, *second.locks})),
        claims=(*first.claims, *second.claims),
        before=(*first.before, *second.before),
        changes=tuple(changes.values()),
        after=(*first.after, *second.after),
        last=(*first.last, *second.last),
        concerns=(*first.concerns, *second.concerns),
    )


class _PlannedView(View):
    """The state after some changes. Reads of the stored state are recorded by the original view."""

    def __init__(self, view: View, changes: tuple[Change, ...]) -> None:
        super().__init__(
            _Overlay(view.reader, changes),
            online=view.online,
            options=view.options,
            initiator=view.initiator,
            resolved=view.resolved,
        )
        self._glance = model.View(_Overlay(view.glance.reader, changes))

    @property
    def glance(self) -> model.View:
        return self._glance


class _Overlay:
    def __init__(self, stored: model.Reader, changes: tuple[Change, ...]) -> None:
        self._stored = stored
        self._planned = {
            c.key: None if c.record is None else Versioned(msgspec.json.encode(c.record), 0, 0)
            for c in changes
        }

    def get(self, key: str) -> Versioned | None:
        return self._planned[key] if key in self._planned else self._stored.get(key)

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        planned = {k: v for k, v in self._planned.items() if k.startswith(prefix) and k > after}
        items = {**dict(self._stored.list(prefix, after=after)), **planned}
        return [(key, item) for key in sorted(items) if (item := items[key]) is not None][:limit]
