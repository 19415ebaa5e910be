"""Decides what the daemon may repair without being asked.

It may bring a crashed brick up to date from witnesses, which are the bricks that kept running and
had finished their first heal. It may also tidy GlusterFS's own records. It never takes a name away
from clients, never changes a file on a brick that kept running, and never spreads what no witness has.
"""

from collections.abc import Mapping, Sequence

from gd2raft.features.check.rules import comparisons
from gd2raft.features.check.rules.evidence import Evidence, File, SetEvidence
from gd2raft.features.check.rules.verdicts import Verdict

ADDING = ("create", "name", "link", "index")
REPLACING = ("data", "rebuild", "attributes", "label", "relink", "remove")


def permits(evidence: Evidence, left: Mapping[int, File], actions: Sequence[Verdict]) -> bool:
    """Return whether the daemon may carry out all of these actions on its own.

    `left` has the file that the name leads to after the actions, by set.
    """
    # New hash ranges change where clients look for every name in the directory, so an automatic
    # repair never consists only of them. `_permits` judges a lookup that follows other actions.
    if all(action.remedy == "spread" and action.directory for action in actions):
        return False
    if any(action.chosen or action.loss for action in actions):
        return False  # Only an administrator gives anything up.
    return all(_permits(evidence, left, action) for action in actions)


def _permits(evidence: Evidence, left: Mapping[int, File], action: Verdict) -> bool:
    if action.remedy == "recount":
        return True  # Quota's counts are derived from the files, and no file changes.
    targets = set()
    witnessed = []
    for set_index, file in left.items():
        if file.is_pointer:
            continue
        targets.add((evidence.subvolumes[set_index], file.gfid))
        if file.named & evidence.sets[set_index].witnesses:
            witnessed.append(file)
    if action.remedy == "spread":
        # This is a lookup, as any client makes. If only crashed bricks have the name, a client may
        # have deleted it, and the lookup would bring it back.
        return bool(witnessed)
    set_index = action.bad[0] // evidence.width
    own = action.within_set(evidence.width)
    found = evidence.sets[set_index]
    if action.remedy == "remove":
        removed = found.named_at(own.bad[0])
        if removed and _is_leftover(found, removed, targets, witnessed):
            return True
    return set_index in left and _follows_witnesses(found, left[set_index], own)


def _is_leftover(
    found: SetEvidence, file: File, targets: set[tuple[str, str]], witnessed: Sequence[File]
) -> bool:
    """Return whether the distribute layer has left an entry that has no data or use of its own."""
    if file.is_pointer:
        usable = file.points_to(targets) and len(file.named) >= found.shape.fragments
        return file.is_disused or not usable
    if any(look.sought for look in found.looks.values()):
        return False  # Clients look for the name in this set, so they may be using this copy.
    return any(
        kept.gfid == file.gfid and comparisons.same_data(found.shape, kept, file)
        for kept in witnessed
    )


def _follows_witnesses(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether an action gives crashed bricks only what all witnesses have."""
    shape = found.shape
    witnesses = found.witnesses
    if not found.crashed.issuperset(action.bad):  # A brick that kept running would change.
        return False
    if file.is_foreign:  # No client has created it.
        return False
    if not file.named.issuperset(witnesses):  # A client may have deleted it before the crash.
        return False
    sources = witnesses & comparisons.holders(shape, file).keys()
    if len(sources) < shape.fragments:  # The witnesses alone cannot supply the data.
        return False
    if action.good and not sources.issubset(action.good):  # A witness differs from the source.
        return False
    if shape.is_dispersed and file.vote.undecided:  # Nothing shows that the witnesses agree.
        return False
    if action.remedy in ADDING or _only_appends(file, action):
        return True  # Nothing that the crashed brick has is overwritten.
    # A client's write needs a quorum. If the witnesses are fewer, the crashed bricks alone may have
    # acknowledged one, and replacing their copies would lose it.
    return action.remedy in REPLACING and len(witnesses) >= shape.quorum()


def _only_appends(file: File, action: Verdict) -> bool:
    """Return whether the bad copies were compared, and lack only the end of the file."""
    if action.remedy != "data":
        return False
    if file.contents is None or not file.contents.compared.issuperset(action.bad):
        return False
    return not file.vote.conflicting
