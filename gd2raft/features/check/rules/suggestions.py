"""Suggests a choice for an open problem. Nothing follows it unless an administrator chooses."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gd2raft.features.check.rules.evidence import Evidence, File, SetEvidence
from gd2raft.features.check.rules.sites import Option

UNFILLED = "Self-heal had not finished filling the other bricks from {brick}."
RUNNING = (
    "A crash can undo the last changes on a brick, including deletions, and {brick} kept running."
)
LEFT_OVER = (
    "Self-heal has probably left this old name of a hard-linked file behind, which {brick} lacks."
)


class Suggestion(NamedTuple):
    """`reason` has a placeholder for the name of the brick. `removes` means that it lacks the name."""

    brick: int
    reason: str
    removes: bool


def suggest(evidence: Evidence, options: Sequence[Option]) -> Suggestion | None:
    by_choice = {option.choice.bricks: option for option in options}
    holders = []
    for set_index, found in enumerate(evidence.sets):
        if not all(file.is_pointer for file in found.files):
            holders.append((set_index, found))
    files = [file for _, found in holders for file in found.files]
    if len(holders) > 1 and not all(file.is_directory for file in files):
        return None  # Nothing within a set says which of two sets has the right file.
    if not holders:
        holders = list(enumerate(evidence.sets))
    for set_index, found in holders:
        for position, reason, may_give_up in _candidates(found):
            brick = set_index * evidence.width + position
            option = by_choice.get(frozenset({brick}))
            if option is None:
                continue
            gives_up = any(action.loss in ("name", "file") for action in option.actions)
            if may_give_up or not gives_up:
                only_removes = all(action.remedy == "remove" for action in option.actions)
                return Suggestion(brick, reason, only_removes)
    return None


def _candidates(found: SetEvidence) -> Iterator[tuple[int, str, bool]]:
    """Yield bricks with their reasons, and whether the reason suffices to give a name up."""
    filled = found.looks.keys() - found.unfilled
    running = found.witnesses & found.looks.keys()
    if found.unfilled and len(filled) == 1:
        yield min(filled), UNFILLED, False
    elif found.crashed and _agree(found, running):
        is_majority = len(running) >= found.shape.quorum()
        yield from (
            (position, RUNNING, is_majority) for position in sorted(running - {found.shape.arbiter})
        )
    if len(found.files) == 1 and _is_left_over(found, found.files[0]):
        yield min(found.looks.keys() - found.files[0].named), LEFT_OVER, True


def _agree(found: SetEvidence, bricks: frozenset[int]) -> bool:
    entries = (found.looks[position].entry for position in bricks)
    differing = (pair for file in found.files for pair in file.vote.differing)
    alike = len({e and (e.gfid, e.mode, e.attributes) for e in entries}) == 1
    return alike and not any(map(bricks.issuperset, differing))


def _is_left_over(found: SetEvidence, file: File) -> bool:
    """Return whether self-heal believes that it has removed this name of a hard-linked file.

    It removes a name by renaming it to the file's gfid in a hidden directory. For a second name of
    the same file, rename(2) then succeeds and does nothing. The brick still erases its record of
    the name. All other bricks must have the file under recorded names only.
    """
    others = [look for position, look in file.copies.items() if position not in file.named]
    return (
        not found.shape.is_dispersed
        and len(file.copies) == len(found.shape.clients) > len(file.named)
        and all(file.copies[position].unrecorded for position in file.named)
        and all(look.names and not look.unrecorded for look in others)
    )
