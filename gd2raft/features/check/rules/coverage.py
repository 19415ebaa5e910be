"""Decides whether a plan covers the actions that the current evidence about a path leads to."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from gd2raft.features.check.rules.verdicts import Verdict

CONTINUATIONS = {
    "create": ("name", "link", "attributes", "data", "index"),
    "rebuild": ("create", "name", "link", "attributes", "data", "index"),
    "name": ("create",),
    "data": ("index",),
    "attributes": ("index",),
    "align": ("index",),
    "adopt": ("link", "merge"),
    "merge": ("link",),
    "label": ("link",),
}
"""What can remain to be done on a brick after an action that was interrupted."""


def covers(planned: Collection[Verdict], actions: Iterable[Verdict]) -> bool:
    """Return whether the actions do nothing that the plan did not show."""
    return all(
        any(brick in shown.bad and _includes(shown, action) for shown in planned)
        for action in actions
        for brick in action.bad
        # Quota's counts and link files belong to every change of a directory's contents.
        if action.remedy != "recount" and (action.remedy, action.kind) != ("spread", "link-file")
    )


def _includes(shown: Verdict, action: Verdict) -> bool:
    if action.loss and not (action.loss == shown.loss and action.basis.startswith(shown.basis)):
        return False
    if shown.doubt != action.doubt and action.doubt and not shown.chosen:
        return False
    if shown.remedy == action.remedy:
        sources = set(shown.good), set(action.good)
        same_source = not all(sources) or bool(set.intersection(*sources))
        same_file = not shown.gfid or shown.gfid == action.gfid
        return same_source and same_file and shown.target == action.target
    return action.remedy in CONTINUATIONS.get(shown.remedy, ())
