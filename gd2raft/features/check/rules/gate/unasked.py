"""Decides what the daemon may repair without being asked.

It may bring a crashed brick up to date from witnesses, which are the bricks that kept running and
had finished their first heal. It may also tidy GlusterFS's own records. It never takes a name away
from clients, never changes a file on a brick that kept running, and never spreads what no witness has.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from gd2raft.features.check.rules import comparisons
from gd2raft.features.check.rules.evidence import Evidence, File, SetEvidence
from gd2raft.features.check.rules.verdicts import Verdict

ADDING = ("create", "name", "link", "index")
REPLACING = ("data", "rebuild", "attributes", "label", "relink", "remove")


def permits(evidence: Evidence, left: Mapping[int, File], actions: Sequence[Verdict]) -> bool:
    """`left` has the file that the name leads to after the actions, by set."""
    if all(action.remedy == "spread" and action.directory for action in actions):
        return False  # New hash ranges change where clients look for every name in the directory.
    if any(action.chosen or action.loss for action in actions):
        return False
    return all(_permits(evidence, left, action) for action in actions)


def _permits(evidence: Evidence, left: Mapping[int, File], action: Verdict) -> bool:
    if action.remedy == "recount":
        return True
    real = {number: file for number, file in left.items() if not file.is_pointer}
    witnessed = [file for n, file in real.items() if file.named & evidence.sets[n].witnesses]
    if action.remedy == "spread":  # This is a lookup, as any client makes.
        return bool(witnessed)
    number, own = action.bad[0] // evidence.width, action.within_set(evidence.width)
    found = evidence.sets[number]
    if action.remedy == "remove" and (removed := found.named_at(own.bad[0])):
        targets = {(evidence.subvolumes[n], file.gfid) for n, file in real.items()}
        if _is_leftover(found, removed, targets, witnessed):
            return True
    return number in left and _follows_witnesses(found, left[number], own)


def _is_leftover(
    found: SetEvidence, file: File, targets: set[tuple[str, str]], witnessed: Sequence[File]
) -> bool:
    """Return whether the distribute layer has left an entry that has no data or use of its own."""
    if file.is_pointer:
        usable = file.points_to(targets) and len(file.named) >= found.shape.fragments
        return file.is_disused or not usable
    if any(look.sought for look in found.looks.values()):
        return False
    return any(
        kept.gfid == file.gfid and comparisons.same_data(found.shape, kept, file)
        for kept in witnessed
    )


def _follows_witnesses(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether an action gives crashed bricks only what all witnesses have."""
    shape, witnesses = found.shape, found.witnesses
    if not found.crashed.issuperset(action.bad):  # A brick that kept running would change.
        return False
    if file.is_foreign or not file.named.issuperset(witnesses):
        return False
    sources = witnesses & comparisons.holders(shape, file).keys()
    if len(sources) < shape.fragments:  # The witnesses alone cannot supply the data.
        return False
    if action.good and not sources.issubset(action.good):  # A witness differs from the source.
        return False
    if shape.is_dispersed and file.vote.undecided:  # Nothing shows that the witnesses agree.
        return False
    if action.remedy in ADDING or _only_appends(file, action):
        return True
    return action.remedy in REPLACING and len(witnesses) >= shape.quorum()


def _only_appends(file: File, action: Verdict) -> bool:
    if action.remedy != "data":
        return False
    if file.contents is None or not file.contents.compared.issuperset(action.bad):
        return False
    return not file.vote.conflicting
