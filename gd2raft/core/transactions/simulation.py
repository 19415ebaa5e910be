"""A private copy of the state on which plans are carried out without running their steps."""

from bisect import bisect_left, insort
from collections.abc import Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Versioned, past
from gd2raft.core.plan import Change, Plan, make_commit

FIRST_REVISION = 1 << 62
"""Simulated revisions are higher than all real ones, so cached records are never confused."""
ASSUMED_DEVICE_BYTES = 1 << 49
"""The size of a device whose peer cannot be queried, for example because it has not joined yet."""

_Keys = list[str]  # Inside the class, `list` is the name of a method.
_History = list[tuple[int, str]]
"""The revision and the key of each change, oldest first."""


class SimulatedState:
    """Reads through to the real state, and keeps its own changes in memory."""

    def __init__(self, real: model.Reader) -> None:
        self._real = real
        self._changed: dict[str, Versioned | None] = {}
        self._changed_keys: _Keys = []
        """Sorted, so that a listing does not visit the changes of all earlier plans."""
        self._history: _History = []
        self._revision = FIRST_REVISION
        self.replaced: dict[str, int] = {}
        """The real revision of each existing record that a simulated plan has changed."""

    def get(self, key: str) -> Versioned | None:
        return self._changed[key] if key in self._changed else self._real.get(key)

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        keys = self._changed_keys
        start = bisect_left(keys, max(prefix, after + "\0"))
        stop = bisect_left(keys, past(prefix), start) if prefix else len(keys)
        own: dict[str, Versioned | None] = {}
        existing = 0
        for key in keys[start:stop]:
            own[key] = self._changed[key]
            existing += own[key] is not None
            if existing == limit:
                break
        if not own:
            return self._real.list(prefix, after=after, limit=limit)
        enough = None if limit is None else limit + len(own)
        merged = dict(self._real.list(prefix, after=after, limit=enough)) | own
        return [(key, item) for key in sorted(merged) if (item := merged[key])][:limit]

    def changed_keys(self, prefix: str, revision: int) -> set[str] | None:
        """Implement model.ChangedKeys. Only the changes after a simulated revision are known."""
        if revision < FIRST_REVISION:
            return None
        later = self._history[bisect_left(self._history, (revision + 1, "")) :]
        return {key for _, key in later if key.startswith(prefix)}

    def real_revision(self, key: str) -> int:
        """Return the revision of a real record, or ABSENT if the simulation has changed it."""
        item = None if key in self._changed else self._real.get(key)
        return item.modified if item else ABSENT

    def carry_out(self, plan: Plan, facts: Sequence[Mapping[str, Any]]) -> None:
        """Make the plan's changes. `facts` holds what each step before the commit would return."""
        for changes in (plan.claims, plan.changes, plan.last):
            self._commit(tuple(_settled(_with_facts(change, facts)) for change in changes))

    def _commit(self, changes: tuple[Change, ...]) -> None:
        self._revision += 1
        self.replaced |= {c.key: at for c in changes if (at := self.real_revision(c.key)) != ABSENT}
        commit = make_commit(self, (), changes)
        for put in commit.put:
            self._change(put.key, Versioned(put.value, self._revision, self._revision))
        for key in commit.delete:
            self._change(key, None)

    def _change(self, key: str, item: Versioned | None) -> None:
        if key not in self._changed:
            insort(self._changed_keys, key)
        self._changed[key] = item
        self._history.append((self._revision, key))


def _with_facts(change: Change, facts: Sequence[Mapping[str, Any]]) -> Change:
    if (record := change.record) is None or change.facts_from < 0:
        return change
    if change.key.startswith(model.DEVICES):
        size = record.get("asked") or ASSUMED_DEVICE_BYTES
        record = {"size": size, "mounts": "/new-device", **record}
    return replace(change, record={**record, **facts[change.facts_from]})


def _settled(change: Change) -> Change:
    """Release the space of a removed brick at once, as its peer would a moment later."""
    leaving = change.key.startswith(model.SPACES) and (change.record or {}).get("leaving")
    return Change(change.key) if leaving else change


def view_after(view: model.View, plan: Plan) -> model.View:
    """Return the state as a plan would leave it, without the facts that its steps supply."""
    state = SimulatedState(view.reader)
    state.carry_out(plan, [{} for barrier in plan.before for _ in barrier])
    return model.View(state, here=view.here)
