"""Recognizes the two known faults that can hit only a change of names that is in progress.

A snapshot can catch one change of each writer half done. A rename can be waiting for the quota
daemon when quota is disabled. Neither fault excuses an earlier or a later change.
"""

import itertools
from collections.abc import Collection, Sequence

from bench.admin import failures
from bench.admin.writers import Writers
from bench.integrity import model, workload
from bench.integrity.limits import Limit
from bench.integrity.model import Change
from bench.integrity.tree import Tree

_LABEL = " (its change was half done)"
HALF_DONE = Limit(failures.HALF_DONE, lambda fault: fault.endswith(_LABEL))
_STEP_CHARS = 60
"""A writer's error has only this much of the description of its step."""


def half_done(faults: Collection[str], found: Tree, history: Sequence[Tree]) -> set[str]:
    """Return the faults that one change explains, among the changes that fit the copy best."""
    changes = [Change(*pair) for pair in itertools.pairwise(history)]
    explained = [_lookup_errors(change).intersection(faults) for change in changes]
    if not any(explained):
        return set()
    distances = [len(model.differences(found, change)) for change in changes]
    nearest = min(distances)
    fitting = (own for own, far in zip(explained, distances, strict=True) if far == nearest)
    return max(fitting, key=len)


def _lookup_errors(change: Change) -> set[str]:
    """Only the first lookup of a changed name can fail, and never its contents."""
    before, after = change
    replaced = {
        name for name in before.keys() & after.keys() if before[name].inode != after[name].inode
    }
    names_by_error = {
        "Transport endpoint is not connected": (before.keys() ^ after.keys()) | replaced,
        "Input/output error": replaced,
    }
    return {
        f"{name!r} gave {error!r} before it was listed"
        for error, names in names_by_error.items()
        for name in names
    }


def quota_rename_errors(waiting: Change) -> set[str]:
    """Return the error that a waiting change may get when quota is disabled, if it is a rename."""
    before, after = waiting.trimmed()
    old = min(before.keys() - after.keys(), key=len, default=None)
    new = min(after, key=len, default=None)
    if old is None or new is None or before[old].inode != after[new].inode:
        return set()
    step = f"rename {old!r} to {new!r}"
    return {f"{step[:_STEP_CHARS]}: Invalid argument"}


class ObservedWriters(Writers):
    """They label the faults of a copy that a half-done change explains."""

    def inspect(
        self, root: str, recording: int | None = None, names: Collection[str] = ()
    ) -> tuple[Tree, list[str]]:
        found, faults = super().inspect(root, recording, names)
        if recording is None:
            return found, faults
        labelled = set[str]()
        histories = self._recordings[recording].histories
        for writer, history in zip(self._writers, histories, strict=True):
            top = writer.changes.top
            own = {path: entry for path, entry in found.items() if path.partition("/")[0] == top}
            labelled |= half_done(faults, own, history)
        return found, [fault + _LABEL if fault in labelled else fault for fault in faults]

    def errors_of_waiting_rename(self) -> set[str]:
        """Return what `quota_rename_errors` allows for the change that is in progress now."""
        position = self._mixed.synced_position()
        states = self._mixed.recorded_since(position)
        return quota_rename_errors(Change(*states[:2])) if len(states) > 1 else set()


def serve() -> None:
    workload.Workloads.register("Workload", ObservedWriters)
    workload.serve()
