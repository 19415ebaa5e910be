"""The plan of a repair: which actions it performs, in which order, and what stays open.

The plan is a pure function of a check's list of sites and of the request, so the repair computes
the same one that was shown.
"""

import enum
import posixpath
from collections.abc import Iterable, Iterator, Sequence

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import is_within, position, readable
from gd2raft.features.check.rules.sites import Option, Site
from gd2raft.features.check.rules.verdicts import ADDITIVE, Choice, Verdict

NEEDS_DIRECTORY = ("adopt", "import", "name", "create", "spread")
ALONE = ("adopt", "import", "label", "unprotect")
"""These can affect other names, because they change a directory or a file whose gfid is unknown."""
AFTER_DIRECTORY = "Its directory must be repaired first."
AFTER_CONTENTS = "The problems in this directory must be repaired first."
AFTER_CHECK = (
    "A shard is removed only after a complete check of the whole volume, and when no other problem "
    "could hide its file."
)
NOT_PROVEN = "A schedule repairs only what is proven."
NO_EFFECT = "The chosen brick has no copy that could settle this."
NOT_NAMED = "The chosen brick lacks it. To give it up, name its own path."


class Rank(enum.IntEnum):
    """The groups of steps, in the order in which they run."""

    RENAME_DIRECTORY = 0
    RESTORE_DIRECTORY = 1
    ADD_FILE = 2
    REPLACE_FILE = 3
    FINISH_DIRECTORY = 4


class Wish(msgspec.Struct, frozen=True, kw_only=True):
    """The request. `whole` says whether the check has seen the whole volume.

    `unasked` means that the daemon has started the repair on its own.
    """

    paths: tuple[str, ...] = ()
    source: frozenset[int] = frozenset()
    proven_only: bool = False
    whole: bool = False
    unasked: bool = False

    def permits(self, actions: Sequence[Verdict]) -> bool:
        if self.unasked:
            return all(action.cleared == "unasked" for action in actions)
        return not self.proven_only or all(action.is_proven for action in actions)

    def includes(self, path: str, place: str) -> bool:
        names = (path, readable(place))
        return not self.paths or any(is_within(n, top) for n in names for top in self.paths)

    def names(self, site: Site) -> bool:
        return site.path in self.paths or readable(site.place) in self.paths


class Step(msgspec.Struct, frozen=True):
    site: Site
    actions: tuple[Verdict, ...]
    choice: Choice = Choice()

    def does(self, *remedies: str, directory: bool = False) -> bool:
        """Return whether any action has one of the remedies. `directory` requires a directory."""
        matching = [action for action in self.actions if action.remedy in remedies]
        return any(action.directory for action in matching) if directory else bool(matching)


class Plan(msgspec.Struct, frozen=True):
    """`postponed` says by place why something that could be repaired is not."""

    steps: list[Step]
    postponed: dict[str, str]


def make(sites: Sequence[Site], wish: Wish) -> Plan:
    wanted = [site for site in sites if wish.includes(site.path, site.place)]
    undecided = {site.path for site in sites if site.is_open}
    steps = dict[str, Step]()
    postponed = dict[str, str]()
    for site in sorted(wanted, key=lambda each: position(each.place)):
        above = steps.get(posixpath.dirname(site.place))
        emptied = above is not None and above.does("remove", directory=True)
        step, why = _step(site, wish, emptied=emptied, overrides=site.path not in undecided)
        if step.actions and not wish.permits(step.actions):
            postponed[site.place] = NOT_PROVEN
        elif step.actions:
            steps[site.place] = step
        if why:
            postponed[site.place] = why
    steps |= _directories_above(sites, steps, wish)
    for place, why in _waiting(sites, steps, wish):
        step = steps.pop(place)
        postponed[place] = why
        parts = _parts(step)
        if why == AFTER_CONTENTS and len(parts) > 1:
            steps[place] = parts[0]
    all_parts = [part for step in steps.values() for part in _parts(step)]
    return Plan(_sort_steps(all_parts), postponed)


def _parts(step: Step) -> list[Step]:
    """Split a step. Self-heal may follow a directory's marks only after its files are repaired."""
    last = tuple(action for action in step.actions if is_deferred(action))
    first = tuple(action for action in step.actions if action not in last)
    return [replace(step, actions=actions) for actions in (first, last) if actions]


def is_deferred(action: Verdict) -> bool:
    return action.directory and action.remedy == "index"


def _step(site: Site, wish: Wish, *, emptied: bool, overrides: bool) -> tuple[Step, str]:
    """Apply the choice to a site.

    It overrides a proof only for a file that is named and has no problem that needs a choice.
    """
    plain = Step(site, site.actions)
    fitting = [option for option in site.options if option.choice.bricks <= wish.source]
    option = max(fitting, key=lambda each: len(each.choice.bricks), default=None)
    choice_applies = site.is_open or emptied or (overrides and wish.names(site))
    if option is None or not choice_applies:
        is_in_vain = site.is_open and wish.source and not site.actions
        return plain, NO_EFFECT if is_in_vain else ""
    # Choosing a brick for a whole tree must not remove every file that this brick has missed.
    may_give_up = emptied or site.looks_deleted or wish.names(site)
    if _gives_up_for_absence(option) and not may_give_up:
        kept = site.kept()  # Files with different names do not conflict.
        return Step(site, kept.actions), NOT_NAMED if kept.is_open else ""
    return Step(site, option.actions, option.choice), ""


def _directories_above(
    sites: Sequence[Site], steps: dict[str, Step], wish: Wish
) -> dict[str, Step]:
    """Return the steps that restore the directories which lead to the named paths."""
    needed = set[str]()
    for step in steps.values():
        if step.does(*NEEDS_DIRECTORY):
            needed.update(ancestors(step.site.place))
    above = {}
    for site in sites:
        if site.place not in needed or wish.includes(site.path, site.place):
            continue
        chosen = any(o.is_additive and o.choice.bricks <= wish.source for o in site.options)
        step = Step(site, site.kept().actions if chosen else site.actions)
        if step.does("create", "adopt", "merge", "move") and not wish.proven_only:
            above[site.place] = step
    return above


def _gives_up_for_absence(option: Option) -> bool:
    """Return whether a choice removes a file only because the chosen brick lacks it."""
    lost = (action for action in option.actions if action.loss in ("name", "file"))
    return any(not action.good and action.kind != "duplicate" for action in lost)


def _waiting(
    sites: Sequence[Site], steps: dict[str, Step], wish: Wish
) -> Iterator[tuple[str, str]]:
    """Yield the steps that depend on something that this plan does not do. Remove each at once."""
    moved = set[str]()
    for step in steps.values():
        for action in step.actions:
            if action.remedy == "move":
                moved.update(action.paths)
    left = {site.place: site for site in sites if not _settles(steps.get(site.place), site)}
    # A shard looks ownerless if the check has not seen its file.
    hidden = not wish.whole or any(site.hides_shards for site in sites)
    lacking = {place for place, site in left.items() if _is_lacking(site)}
    for place, step in list(steps.items()):
        above = set(ancestors(place))
        in_moved = not step.does("move") and (place in moved or above & moved)
        if in_moved or (above & lacking and step.does(*NEEDS_DIRECTORY)):
            yield place, AFTER_DIRECTORY
        elif hidden and any(action.kind == "shard" for action in step.actions):
            yield place, AFTER_CHECK
    # Removing or healing a directory would also decide the open problems inside it.
    unrepaired = set[str]()
    for site in sites:
        if not _settles(steps.get(site.place), site):
            unrepaired.update(ancestors(site.place))
    for place, step in list(steps.items()):
        if place in unrepaired and step.does("index", "remove", directory=True):
            yield place, AFTER_CONTENTS


def _settles(step: Step | None, site: Site) -> bool:
    return step is not None and (not site.is_open or step.actions != site.actions)


def _is_lacking(site: Site) -> bool:
    """Return whether a site is a directory that some bricks lack or have with another gfid."""
    actions = (*site.actions, *(action for option in site.options for action in option.actions))
    restoring = any(a.directory and a.remedy in ("create", "adopt", "merge") for a in actions)
    return restoring and not (site.merges and site.is_open)  # A merge waits for no choice.


def ancestors(place: str) -> Iterator[str]:
    while place.startswith("/") and place != "/":
        place = posixpath.dirname(place)
        yield place


def together(steps: Sequence[Step]) -> int:
    """Return how many of the first steps can run at once, because they concern different files."""
    files: set[str] = set()
    for count, step in enumerate(steps):
        own = {*step.site.gfids, *(action.gfid for action in step.actions)} - {""}
        alone = not step.site.small or step.does(*ALONE) or _rank(step) != _rank(steps[0])
        if alone or own & files:
            return max(1, count)
        files |= own
    return len(steps)


def _rank(step: Step) -> Rank:
    if step.does("move"):
        return Rank.RENAME_DIRECTORY
    if step.does("remove", "index", directory=True):
        return Rank.FINISH_DIRECTORY
    if any(action.directory for action in step.actions):
        return Rank.RESTORE_DIRECTORY
    if all(action.remedy in ADDITIVE for action in step.actions):
        return Rank.ADD_FILE
    return Rank.REPLACE_FILE


def _sort_steps(steps: Iterable[Step]) -> list[Step]:
    """Order steps so that nothing is replaced before everything has been added.

    Directories are created from the top, and emptied from the bottom.
    """
    ordered = sorted(steps, key=_rank)
    top_down = [step for step in ordered if _rank(step) is not Rank.FINISH_DIRECTORY]
    bottom_up = [step for step in reversed(ordered) if _rank(step) is Rank.FINISH_DIRECTORY]
    return top_down + bottom_up
