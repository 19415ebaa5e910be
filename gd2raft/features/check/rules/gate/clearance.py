"""Clears the actions at one path together. They number the bricks through the volume."""

from collections.abc import Sequence

from msgspec.structs import replace

from gd2raft.core.copies.entries import SetShape
from gd2raft.features.check.rules.evidence import Evidence, File
from gd2raft.features.check.rules.gate import losses, unasked
from gd2raft.features.check.rules.verdicts import Clearance, Verdict, withheld

OFFLINE = "Bring all bricks of its set online, and check again."
SHARDS_STAY = (
    "A client has mounted a subdirectory of this sharded volume, so large files can return wrong "
    "bytes. Unmount it, and then stop and start the volume. Both directories hold shards, so a "
    "repair moves neither. See /usr/share/doc/gd2raft/docs/operate/known-issues.md."
)


def clear(evidence: Evidence, proposed: Sequence[Verdict]) -> tuple[Verdict, ...]:
    """Return the verdicts, each action with its clearance or without its remedy."""
    verdicts = [_withhold_if_offline(evidence, each) for each in proposed]
    actions = [each for each in verdicts if each.remedy]
    left = _remaining(evidence, actions)
    for action in actions:
        if why := _objection(evidence, left, action):
            # The actions rely on each other. For example, a removal is harmless only because
            # another action creates the right copy. So one objection stops all of them.
            return tuple(replace(withheld(each), doubt=why) for each in verdicts)
    # A verdict without a remedy awaits a choice, which an automatic repair must not anticipate.
    is_settled = all(each.remedy for each in verdicts)
    cleared: Clearance = "asked"
    if is_settled and unasked.permits(evidence, left, actions):
        cleared = "unasked"
    return tuple(replace(each, cleared=cleared) if each.remedy else each for each in verdicts)


def clear_nameless(shape: SetShape, proposed: Verdict, *, is_file: bool) -> Verdict:
    """Clear an action on a gfid that has no name.

    A client's deletion succeeds only on a quorum. If a quorum still holds the file, it has lost its
    name in another way, so its removal needs a choice.
    """
    lost = proposed.remedy == "remove" and is_file and len(proposed.bad) >= shape.quorum()
    if lost and not proposed.chosen:
        return replace(withheld(proposed), doubt=losses.ONLY_COPY)
    # Without a name, nothing shows who needs the file, so the daemon never acts on its own.
    return replace(proposed, cleared="asked") if proposed.remedy else proposed


def _withhold_if_offline(evidence: Evidence, verdict: Verdict) -> Verdict:
    """Change no set that has an offline brick, because that brick may have the newest copy."""
    if all(evidence.sets[brick // evidence.width].is_whole for brick in verdict.bad):
        return verdict
    return replace(withheld(verdict), doubt=OFFLINE, question="")


def _remaining(evidence: Evidence, actions: Sequence[Verdict]) -> dict[int, File]:
    """Return the file that the name leads to after the actions, by set."""
    removed = set[int]()
    for action in actions:
        if action.remedy == "remove":
            removed.update(action.bad)
    left = {}
    for set_index, found in enumerate(evidence.sets):
        for file in found.files:
            bricks = {set_index * evidence.width + position for position in file.named}
            if bricks - removed:
                left[set_index] = file
    return left


def _objection(evidence: Evidence, left: dict[int, File], action: Verdict) -> str:
    """Return why an action must not run, given what the other actions leave."""
    if action.remedy == "move":
        return _objection_to_move(evidence, action)
    if action.remedy == "promote" and not action.chosen:
        return losses.NO_SOURCE  # A link file with data may be the half of an interrupted move.
    set_index = action.bad[0] // evidence.width
    own = action.within_set(evidence.width)
    found = evidence.sets[set_index]
    if action.remedy != "remove":
        # A set can have several files under one name. Judge the one that the action changes.
        for file in found.files:
            if file.gfid == own.gfid and file.is_directory == own.directory:
                return losses.objection(found, file, own)
        return losses.objection(found, left.get(set_index), own)
    if evidence.ownerless:  # No brick has the file of this shard, so no client can reach it.
        return ""
    if any(not losses.objection(found, kept, own) for kept in left.values()):
        return ""  # A file that remains in some set makes this one dispensable.
    return losses.objection(found, None, own)


def _objection_to_move(evidence: Evidence, action: Verdict) -> str:
    """Let a directory take only a name that some brick already gives it. A rename loses nothing."""
    if action.paths[0].endswith("/.shard"):
        return SHARDS_STAY
    homes = evidence.homes.get(action.gfid, {})
    is_known_name = any(home.path == action.paths[-1] for home in homes.values())
    return "" if is_known_name else losses.NO_SOURCE
