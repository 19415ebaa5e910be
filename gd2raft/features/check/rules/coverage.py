"""Decides whether a plan covers the actions that the current evidence about a path leads to."""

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
    for action in actions:
        creates_link_file = action.remedy == "spread" and action.kind == "link-file"
        if action.remedy == "recount" or creates_link_file:
            continue  # These belong to every change of a directory's contents.
        for brick in action.bad:
            if not any(brick in shown.bad and _includes(shown, action) for shown in planned):
                return False
    return True


def _includes(shown: Verdict, action: Verdict) -> bool:
    """Return whether accepting the action that was shown also meant accepting this one."""
    same_loss = action.loss == shown.loss and action.basis.startswith(shown.basis)
    if action.loss and not same_loss:
        return False  # It gives up something else, such as a file that was written since.
    has_new_doubt = action.doubt and action.doubt != shown.doubt
    if has_new_doubt and not shown.chosen:
        return False
    if shown.remedy != action.remedy:
        return action.remedy in CONTINUATIONS.get(shown.remedy, ())
    if shown.good and action.good and set(shown.good).isdisjoint(action.good):
        return False  # It copies from other bricks than the plan said.
    same_file = not shown.gfid or shown.gfid == action.gfid
    return same_file and shown.target == action.target
