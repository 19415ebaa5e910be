"""What a check stores about a path with problems: its actions for every possible choice."""

import itertools
import math
from collections.abc import Collection, Iterable, Iterator, Sequence

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import readable
from gd2raft.features.check.rules import marks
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


class Majority(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The first range in which the replicas of a file differ, and the vote on it.

    brick: One of the bricks whose data a repair spreads. Its range has the `digest`.
    outvoted: The digests of the other copies that self-heal could take as its source.
    kept: Whether the check has saved all differing ranges of `brick`.
    """

    gfid: str
    offset: int
    brick: int
    digest: str
    outvoted: tuple[str, ...]
    kept: bool = False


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
    majority: What the result of a repair is verified against.
    endangered: Whether the next pass of self-heal would guess which replica is the right one.
    brick_ids: The id of each brick that the site names by its number (see brick_numbers.py).
    outdated: Whether one of those bricks has left the volume, so that the site has no plan.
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
    majority: Majority | None = None
    endangered: bool = False
    brick_ids: tuple[tuple[int, str], ...] = ()
    outdated: bool = False

    @property
    def numbers(self) -> set[int]:
        """The numbers of the bricks that the site names."""
        numbers = {self.majority.brick} if self.majority and not self.outdated else set()
        actions = list(self.actions)
        for option in self.options:
            numbers |= option.choice.bricks
            actions += option.actions
        return numbers.union(*(action.bad + action.good for action in actions))

    @property
    def is_watched(self) -> bool:
        """Whether the site has a majority that no run has yet reported as overwritten."""
        return self.majority is not None and (bool(self.actions) or not self.failed)

    def identified(self, ids: Sequence[str]) -> Site:
        """Return the site with the ids of its bricks. `ids` has those of the volume in order."""
        return replace(self, brick_ids=tuple((at, ids[at]) for at in sorted(self.numbers)))

    @property
    def owner(self) -> str:
        """The user's file if the place is one of its shards, or else ""."""
        return "" if self.path == readable(self.place) else self.path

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


def majority_of(evidence: Evidence, actions: Iterable[Verdict]) -> Majority | None:
    """Return the vote behind an action that overwrites the data of replicas."""
    for action in actions:
        if action.remedy != "data":
            continue
        set_index, source = divmod(action.good[0], evidence.width)
        found = evidence.sets[set_index]
        file = next((each for each in found.files if each.gfid == action.gfid), None)
        if found.shape.is_dispersed or file is None or file.contents is None:
            continue
        digests = file.contents.digests
        if source not in digests:
            continue
        outvoted = []
        for position, digest in digests.items():
            # Self-heal prefers the longest copy, so it never spreads a shorter one.
            is_long_enough = file.entries[position].size >= file.entries[source].size
            if is_long_enough and digest != digests[source]:
                outvoted.append(digest)
        if outvoted:
            return Majority(
                gfid=action.gfid,
                offset=file.contents.offset,
                brick=action.good[0],
                digest=digests[source],
                outvoted=tuple(outvoted),
            )
    return None


def is_endangered(evidence: Evidence) -> bool:
    """Return whether self-heal has a file on its list, and no mark tells it which copy is stale."""
    for found in evidence.sets:
        for file in found.files:
            is_replica = not found.shape.is_dispersed and not file.is_directory
            if is_replica and marks.is_dirty(file) and marks.is_listed(file):
                return True
    return False


def options_of(evidence: Evidence) -> tuple[Option, ...]:
    """Judge a path with every possible choice, and return those that change the actions."""
    plain = judge(evidence)
    options = []
    for bricks in _choices(evidence, plain.verdicts):
        choice = Choice(bricks, overrides=not plain.is_open)
        chosen = judge(evidence, choice)
        first = min(bricks) // evidence.width * evidence.width
        own = range(first, first + evidence.width)
        settles = not any(not v.remedy and v.bad and v.bad[0] in own for v in chosen.verdicts)
        if settles and _effect(chosen.actions) != _effect(plain.actions):
            options.append(Option(choice, chosen.actions))
    return tuple(options)


def _choices(evidence: Evidence, verdicts: Collection[Verdict]) -> Iterator[frozenset[int]]:
    width = evidence.width
    shape = evidence.sets[0].shape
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
