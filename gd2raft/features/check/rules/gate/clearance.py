"""Clears the actions at one path together. They number the bricks through the volume."""

from __future__ import annotations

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
    verdicts = [_if_online(evidence, each) for each in proposed]
    actions = [each for each in verdicts if each.remedy]
    left = _remaining(evidence, actions)
    for action in actions:
        if why := _objection(evidence, left, action):
            return tuple(replace(withheld(each), doubt=why) for each in verdicts)
    cleared: Clearance = "asked"
    if all(each.remedy for each in verdicts) and unasked.permits(evidence, left, actions):
        cleared = "unasked"
    return tuple(replace(each, cleared=cleared) if each.remedy else each for each in verdicts)


def clear_nameless(shape: SetShape, proposed: Verdict, *, is_file: bool) -> Verdict:
    """Clear an action on a gfid that has no name. What a majority still holds was not deleted."""
    lost = proposed.remedy == "remove" and is_file and len(proposed.bad) >= shape.quorum()
    if lost and not proposed.chosen:
        return replace(withheld(proposed), doubt=losses.ONLY_COPY)
    return replace(proposed, cleared="asked") if proposed.remedy else proposed


def _if_online(evidence: Evidence, verdict: Verdict) -> Verdict:
    if all(evidence.sets[brick // evidence.width].is_whole for brick in verdict.bad):
        return verdict
    return replace(withheld(verdict), doubt=OFFLINE, question="")


def _remaining(evidence: Evidence, actions: Sequence[Verdict]) -> dict[int, File]:
    """Return the file that the name leads to after the actions, by set."""
    removed = {brick for action in actions if action.remedy == "remove" for brick in action.bad}
    return {
        number: file
        for number, found in enumerate(evidence.sets)
        for file in found.files
        if not removed.issuperset(number * evidence.width + at for at in file.named)
    }


def _objection(evidence: Evidence, left: dict[int, File], action: Verdict) -> str:
    """Return why an action must not run, given what the other actions leave."""
    if action.remedy == "move":
        if action.paths[0].endswith("/.shard"):
            return SHARDS_STAY
        homes = (home.path for home in evidence.homes.get(action.gfid, {}).values())
        return "" if action.paths[-1] in homes else losses.NO_SOURCE
    if action.remedy == "promote" and not action.chosen:
        return losses.NO_SOURCE
    number, own = action.bad[0] // evidence.width, action.within_set(evidence.width)
    found = evidence.sets[number]
    if action.remedy != "remove":
        meant = (f for f in found.files if (f.gfid, f.is_directory) == (own.gfid, own.directory))
        return losses.objection(found, next(meant, left.get(number)), own)
    if evidence.ownerless:  # No brick has the file of this shard, so no client can reach it.
        return ""
    if any(not losses.objection(found, kept, own) for kept in left.values()):
        return ""  # A file that remains in some set makes this one dispensable.
    return losses.objection(found, None, own)
