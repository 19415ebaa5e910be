"""Tells the rating of copies which bricks a check has found damaged. This module performs no I/O.

A run stores only its first problems, so it also stores a summary of all of them for each set. The
summary names the contents that the bricks had then. It stops applying to a brick that has been
replaced or emptied, and it passes to the bricks that self-heal may have filled from a damaged one.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, Protocol

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.check_results import CheckProblem
from gd2raft.core.findings import brick_name
from gd2raft.core.volumes.known_damage import Damage, DamageSource
from gd2raft.features.check import records
from gd2raft.features.check.damage_records import Contents, CutShort, DamageSummary, SetDamage
from gd2raft.features.check.records import Earlier, Run

SPREADING_KINDS = ("contents", "fragment")
"""Neither the brick nor self-heal can tell that such data is wrong."""
NAMING_KINDS = (
    *SPREADING_KINDS,
    *("missing", "gfid", "size", "bitrot", "unreadable", "split-brain", "unhealed"),
)
"""The `bricks` of a problem of these kinds may lack the file or its right data."""
PATH_CHARS_MAX = 100


class Listed(Protocol):
    """A line of a run's list of problems."""

    @property
    def problem(self) -> CheckProblem: ...

    @property
    def damaged(self) -> tuple[str, ...]: ...


class _Stored(NamedTuple):
    problem: CheckProblem
    damaged: tuple[str, ...] = ()


class _Sets:
    """The sets of a volume, with the contents that their bricks have at one moment."""

    def __init__(self, view: model.View, volume: model.Volume) -> None:
        self.contents = [tuple(_contents(view, b) for b in s.bricks) for s in volume.subvols]
        self._names = {brick_name(view, brick): brick.id for brick in volume.bricks()}
        self._of = {each.id: members for members in self.contents for each in members}

    def damaged_by(self, listed: Listed) -> tuple[str, ...]:
        """Return the ids of the damaged bricks. Release 0.9.0 recorded only names."""
        problem = listed.problem
        if listed.damaged:
            return listed.damaged
        named = tuple(self._names[name] for name in problem.bricks if name in self._names)
        if problem.kind == "foreign" and named:
            return tuple(each.id for each in self._of[named[0]] if each.id not in named)
        return named if problem.kind in NAMING_KINDS else ()

    def damage_of(self, listed: Listed, earlier: Iterable[SetDamage] = ()) -> Iterator[SetDamage]:
        """Describe one problem. If it was found `earlier`, it concerns the contents of that time."""
        if not (damaged := self.damaged_by(listed)):
            return
        kind = listed.problem.kind
        sets = [each.members for each in earlier if {*damaged} <= {*each.damaged}]
        if not sets and (present_members := self._of.get(damaged[0])):
            sets = [present_members]
        for members in dict.fromkeys(sets):
            yield SetDamage(
                members=members,
                damaged=damaged,
                spreading=damaged if kind in SPREADING_KINDS else (),
                holders=tuple(m.id for m in members if m.id not in damaged and kind == "foreign"),
                problems=1,
                path=listed.problem.path[:PATH_CHARS_MAX],
            )


def _contents(view: model.View, brick: model.Brick) -> Contents:
    claim = model.read(view.reader, model.brick_key(brick.peer_id, brick.path), model.BrickClaim)
    return Contents(id=brick.id, index=brick.index, emptied_at=claim.emptied_at if claim else 0.0)


def _merged(parts: Iterable[SetDamage]) -> tuple[SetDamage, ...]:
    found: dict[tuple[Contents, ...], SetDamage] = {}
    for part in parts:
        first = found.get(part.members) or replace(part, problems=0)
        found[part.members] = replace(
            first,
            damaged=tuple(sorted({*first.damaged, *part.damaged})),
            spreading=tuple(sorted({*first.spreading, *part.spreading})),
            holders=tuple(sorted({*first.holders, *part.holders})),
            problems=first.problems + part.problems,
        )
    return tuple(found.values())


def _recorded(sets: _Sets, run: Run | Earlier) -> tuple[SetDamage, ...]:
    """Return a run's damage. If an older daemon has stored the run, use the stored problems."""
    summary = records.summary_of(run)
    progress = run.progress
    if summary.problems == progress.problem_count:
        return summary.sets
    found = _merged(d for problem in progress.problems for d in sets.damage_of(_Stored(problem)))

    def before_end(member: Contents) -> Contents:
        return replace(member, emptied_at=0.0) if member.emptied_at > progress.ended > 0 else member

    return (*summary.sets, *(replace(d, members=tuple(map(before_end, d.members))) for d in found))


def cut_short(run: Run) -> Run:
    """Note that a check leaves files unexamined, because it has found too many problems."""
    cut = CutShort(run=run.id, deep=run.progress.deep)
    entry = SetDamage(members=(), damaged=(), cut_short=cut)
    return replace(run, damage=DamageSummary(run=run.id, sets=(entry,)))


def _unexamined(run: Run, before: Iterable[SetDamage]) -> list[SetDamage]:
    """Keep the note of a check that was cut short, until one as deep has seen every file."""
    notes = {d.cut_short: d for d in (*before, *records.summary_of(run).sets) if d.cut_short}
    progress = run.progress
    is_whole = progress.action == "check" and not (run.paths or run.absent)
    if is_whole and run.stage == "earlier" and all(cut.run != run.id for cut in notes):
        notes = {cut: entry for cut, entry in notes.items() if cut.deep > progress.deep}
    latest = {cut.deep: entry for cut, entry in notes.items()}
    return list(latest.values())


class Tally:
    """Summarizes the findings of a run that this peer carries out."""

    def __init__(
        self, view: model.View, volume: model.Volume, run: Run, earlier: Sequence[Listed]
    ) -> None:
        self._sets = _Sets(view, volume)
        self._before = _recorded(self._sets, run.earlier) if run.earlier else ()
        self._earlier = {id(finding): finding for finding in earlier}
        listed = Counter(d.members for f in earlier for d in self._sets.damage_of(f, self._before))
        # The full list is a file on another peer, which may be offline.
        self._unlisted = [d for d in _merged(self._before) if listed[d.members] < d.problems]

    def summarized(self, run: Run, findings: Sequence[Listed]) -> Run:
        """Return the run with the summary of its findings."""
        progress = run.progress
        parts: list[SetDamage] = []
        for finding in findings[: progress.problem_count]:
            is_earlier = id(finding) in self._earlier
            parts += self._sets.damage_of(finding, self._before if is_earlier else ())
        compared_all = progress.deep and progress.ended and run.checked == progress.ended
        if not compared_all:  # Earlier damage stays on record until every file has been compared.
            parts += self._unlisted
        sets = (*_merged(parts), *_unexamined(run, self._before))
        summary = DamageSummary(run=run.id, problems=progress.problem_count, sets=sets)
        return replace(run, damage=summary if summary.problems or summary.sets else None)


def _affected(damage: SetDamage, sets: _Sets) -> tuple[list[str], list[str]]:
    """Return the bricks that still have the damage, and those that may have been filled from them.

    The new bricks are sound if the only damaged brick was the first to be replaced or emptied.
    """
    places = {member.index for member in damage.members}
    ids = {member.id for member in damage.members}
    members = next((s for s in sets.contents if any(m.id in ids for m in s)), None)
    if not members:  # Every brick has been replaced, and only their indices identify the set.
        members = next((s for s in sets.contents if {m.index for m in s} == places), ())
    damaged = [m.id for m in members if m in damage.members and m.id in damage.damaged]
    new = sorted((m for m in members if m not in damage.members), key=lambda m: m.emptied_at)
    bad_places = [member.index for member in damage.members if member.id in damage.damaged]
    went_first = not damaged and [m.index for m in new[:1]] == bad_places
    return damaged, [] if went_first else [member.id for member in new]


def find(view: model.View, volume: model.Volume) -> Iterator[Damage]:
    """Yield the damage that the latest run has found, or has yet to examine again."""
    run = records.run_of(view, volume.name)
    if run is None or not (run.standing.counts or run.damage or run.earlier):
        return
    sets = _Sets(view, volume)
    name = volume.name
    check = f"gd2 volume check {name} --deep --wait"
    repair = f"`gd2 volume repair {name} --wait`" if run.standing.counts else f"`{check}`"
    damages = list(_recorded(sets, run))
    if run.earlier:
        damages += _recorded(sets, run.earlier)
    for damage in damages:
        damaged, filled = _affected(damage, sets)
        example = repr(damage.path)
        if damage.problems > 1:
            example += " and more"
        for brick in damaged:
            why = f"may have damaged or missing files, as a check has found ({example})"
            yield Damage(brick, why, f"run {repair}", brick in damage.spreading, damage.holders)
        for brick in filled:
            why = f"may have been filled from a damaged brick since the last check ({example})"
            yield Damage(brick, why, f"run `{check}`")
        if cut := damage.cut_short:
            why = "may have damaged files, as a check has ended at its limit of problems"
            again = check if cut.deep else f"gd2 volume check {name} --wait"
            do = f"run {repair} and then `{again}`" if run.standing.counts else f"run `{again}`"
            yield from (Damage(brick.id, why, do) for brick in volume.bricks())


def problem_count(view: model.View, run: Run) -> int:
    """Return the number of known problems, or 0 if they have all left with their bricks."""
    count = run.standing.problem_count
    volume = view.volume(run.volume)
    if not count or volume is None or volume.kind == "distribute":
        return count
    sets = _Sets(view, volume)
    standing: Run | Earlier = run
    if run.earlier and run.standing is not run.progress:
        standing = run.earlier
    found = _recorded(sets, standing)
    gone = sum(damage.problems for damage in found) == count
    return 0 if gone and not any(any(_affected(damage, sets)) for damage in found) else count


def _doubts(view: model.View, volume: model.Volume) -> bool:
    """Return whether a run is under way, or has found short or missing fragments that remain."""
    if (run := records.run_of(view, volume.name)) is None:
        return False
    short = {"size", "missing"}.intersection(run.standing.counts)
    return run.is_running or bool(short and problem_count(view, run))


SOURCE = DamageSource(find, _doubts)
