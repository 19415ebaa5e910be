"""What a check stores about a path with problems: its actions for every possible choice."""

from __future__ import annotations

import itertools
import math
from collections.abc import Collection, Iterable, Iterator

import msgspec
from msgspec.structs import replace

from gd2raft.features.check.rules.evidence import Evidence
from gd2raft.features.check.rules.judge import judge
from gd2raft.features.check.rules.verdicts import ADDITIVE, Choice, Verdict

CHOICES_MAX = 20
MERGED = "files with different names do not conflict"


class Option(msgspec.Struct, frozen=True):
    choice: Choice
    actions: tuple[Verdict, ...]

    @property
    def is_additive(self) -> bool:
        return all(action.remedy in ADDITIVE for action in self.actions)


class Site(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A path with problems. `place` is the path on the bricks, and `path` is the user's file.

    actions: What a repair does without a choice. `is_open` means that this leaves a problem.
    options: What it does with each choice that makes a difference.
    gfids: Those of the files that the bricks have at this path.
    unproven: What the next check must know about the data (see data.unproven).
    crashed: The ids of the peers whose crashes may explain the problems.
    looks_deleted: Whether the check suggests removing the name.
    hides_shards: Whether this may be a sharded file that cannot be found by its gfid.
    small: Whether it is a small file, which can be repaired together with others.
    failed: Whether a repair has already tried it in vain, or skipped it.
    """

    place: str
    path: str
    actions: tuple[Verdict, ...] = ()
    is_open: bool = False
    options: tuple[Option, ...] = ()
    gfids: tuple[str, ...] = ()
    unproven: tuple[str, ...] = ()
    crashed: tuple[str, ...] = ()
    looks_deleted: bool = False
    hides_shards: bool = False
    small: bool = False
    failed: bool = False

    @property
    def merges(self) -> bool:
        return any(action.remedy == "merge" for action in self.actions)

    def kept(self) -> Site:
        """Return the site with the option that keeps everything, as in a merged directory."""
        option = next((each for each in self.options if each.is_additive), None)
        if not self.is_open or option is None:
            return self
        actions = tuple(replace(a, proof=MERGED) if a.chosen else a for a in option.actions)
        return replace(self, actions=actions, is_open=False, options=())


def options_of(evidence: Evidence) -> tuple[Option, ...]:
    """Judge a path with every possible choice, and return those that change the actions."""
    plain, options = judge(evidence), []
    for bricks in _choices(evidence, plain.verdicts):
        choice = Choice(bricks, overrides=not plain.is_open)
        chosen, first = judge(evidence, choice), min(bricks) // evidence.width * evidence.width
        own = range(first, first + evidence.width)
        settles = not any(not v.remedy and v.bad and v.bad[0] in own for v in chosen.verdicts)
        if settles and _effect(chosen.actions) != _effect(plain.actions):
            options.append(Option(choice, chosen.actions))
    return tuple(options)


def _choices(evidence: Evidence, verdicts: Collection[Verdict]) -> Iterator[frozenset[int]]:
    width, shape = evidence.width, evidence.sets[0].shape
    undecided = any(not v.remedy and v.question == "data" for v in verdicts)
    anywhere = any(v.question == "sets" for v in verdicts) and len(evidence.looks) <= CHOICES_MAX
    for number, found in enumerate(evidence.sets):
        bricks = (
            range(number * width, (number + 1) * width) if found.files or anywhere else range(0)
        )
        yield from (frozenset({brick}) for brick in bricks)
        if shape.is_dispersed and undecided and math.comb(width, shape.fragments) <= CHOICES_MAX:
            yield from map(frozenset, itertools.combinations(bricks, shape.fragments))


def _effect(actions: Iterable[Verdict]) -> set[tuple[str, tuple[int, ...]]]:
    return {(action.remedy, action.bad) for action in actions}
