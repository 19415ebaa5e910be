"""What an examination has found at one place, and the lines that this adds to a run's list."""

from collections.abc import Iterable, Iterator

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.check_results import CheckProblem, FileCopy
from gd2raft.features.check import explanations
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.file_exam import FileExam, is_small
from gd2raft.features.check.rules import data
from gd2raft.features.check.rules.evidence import Evidence
from gd2raft.features.check.rules.judge import Judgement
from gd2raft.features.check.rules.sites import Option, Site, is_endangered, majority_of, options_of
from gd2raft.features.check.rules.suggestions import suggest
from gd2raft.features.check.rules.verdicts import ADDITIVE, Verdict

UNPROVEN_MAX = 12
HARMLESS = (
    *("metadata", "orphan", "gfid-link", "immutable", "shard", "layout", "directory"),
    *("link-file", "lost", "duplicate", "renamed", "usage", "mode"),
)
"""With these problems, no brick lacks data that another brick of its set has."""


class Case(msgspec.Struct, kw_only=True):
    """The verdicts about a path or a gfid. Only a path has `evidence`, from one exam for each set.

    `stamp` stays the same for as long as the same files have the same damage. `options` are those
    of a gfid.
    """

    place: str
    judgement: Judgement
    stamp: str
    evidence: Evidence | None = None
    exams: list[FileExam] = []
    options: tuple[Option, ...] = ()

    @property
    def healing(self) -> bool:
        return self.judgement.healing

    @property
    def is_directory(self) -> bool:
        return any(file.is_directory for exam in self.exams for file in exam.found.files)

    @property
    def is_small(self) -> bool:
        copies = (k for exam in self.exams for f in exam.found.files for k in f.copies.values())
        return self.evidence is not None and is_small(copies)

    @property
    def is_implied(self) -> bool:
        """Whether the copies are sound, and lacking only because their directory is lacking."""
        if self.evidence is None or self.healing or self.judgement.is_open:
            return False
        looks = self.evidence.looks
        actions = self.judgement.actions
        return all(
            action.remedy in ("create", "spread") and not action.chosen and not looks[brick].parent
            for action in actions
            for brick in action.bad
        )


class Finding(msgspec.Struct, frozen=True):
    """A line of a run's list. `place` is the path on the bricks, or <gfid:GFID>.

    `damaged` has the ids of the bricks that may lack the file or its right data. The first line of
    a place has its `site`, unless a release before 1.0.0 wrote it.
    """

    place: str
    problem: CheckProblem
    stamp: str = ""
    damaged: tuple[str, ...] = ()
    site: Site | None = None


def findings(
    bricks: Bricks, case: Case, path: str, prefix: str = "", *, merged: bool = False
) -> Iterator[Finding]:
    """Describe a case. `path` is the user's file, and `prefix` says which of its shards is meant.

    `merged` means that it is in a directory that is merged, so that every name there is kept.
    """
    site = _site(case, path, bricks.crashed_at(case.place))
    verdicts = case.judgement.verdicts
    if merged and not (site := site.kept()).is_open:
        verdicts = site.actions
    likely = suggest(case.evidence, site.options) if case.evidence and site.is_open else None
    site = replace(site, looks_deleted=bool(likely and likely.removes)).identified(bricks.ids)
    groups: dict[str, list[Verdict]] = {}
    for verdict in verdicts:
        groups.setdefault(verdict.kind, []).append(verdict)
    for number, (kind, group) in enumerate(groups.items()):
        repairable = all(verdict.remedy for verdict in group)
        names = bricks.names
        plans = (explanations.describe_action(verdict, names) for verdict in group)
        problem = CheckProblem(
            kind=explanations.public_kind(kind),
            path=path,
            bricks=tuple(names[brick] for brick in _concerned(group, bricks.width)),
            repairable=repairable,
            detail=prefix + group[0].detail,
            plan=" ".join([*dict.fromkeys(plans), *_sizes(bricks, case)])
            if repairable
            else explanations.advice(bricks.volume.name, site, verdicts, names, likely),
            copies=() if repairable else tuple(_copies(bricks, case)),
        )
        damaged = tuple(bricks.all[brick].id for brick in _damaged(case, kind, group, bricks.width))
        yield Finding(case.place, problem, case.stamp, damaged, None if number else site)


def _site(case: Case, path: str, crashed: tuple[str, ...]) -> Site:
    looks = case.evidence.looks.values() if case.evidence else ()
    return Site(
        place=case.place,
        path=path,
        actions=case.judgement.actions,
        is_open=case.judgement.is_open,
        options=options_of(case.evidence) if case.evidence else case.options,
        gfids=tuple(
            sorted({g for k in looks if k.entry for g in (k.entry.gfid, k.former_gfid) if g})
        ),
        unproven=tuple(dict.fromkeys(u for e in case.exams for u in data.unproven(e.found)))[
            -UNPROVEN_MAX:
        ],
        crashed=crashed,
        small=case.is_small,
        majority=majority_of(case.evidence, case.judgement.actions) if case.evidence else None,
        endangered=case.evidence is not None and is_endangered(case.evidence),
        hides_shards=any(
            k.shards and k.entry and (k.entry.fault or not k.entry.gfid) for k in looks
        ),
    )


def _concerned(group: list[Verdict], width: int) -> list[int]:
    """Return the bricks that a problem names. The first verdict in each set describes it."""
    first = {verdict.bad[0] // width: verdict for verdict in reversed(group)}
    return sorted({brick for verdict in first.values() for brick in verdict.bad})


def _damaged(case: Case, kind: str, group: Iterable[Verdict], width: int) -> list[int]:
    bad = {brick for v in group for brick in v.bad if v.remedy not in ("label", "merge", "spread")}
    if kind in HARMLESS or case.evidence is None:
        return []
    if kind == "foreign":
        looks = case.evidence.looks
        sets = {brick // width for brick in bad}
        return [b for b, look in looks.items() if b // width in sets and look.entry is None]
    return sorted(bad)


def _sizes(bricks: Bricks, case: Case) -> Iterator[str]:
    """List the sizes of the copies if they differ."""
    if all(action.remedy in ADDITIVE for action in case.judgement.actions):
        return
    for exam in case.exams:
        sizes = {
            bricks.name(exam.subvol.bricks[at]): look.entry.size
            for at, look in exam.found.looks.items()
            if look.entry and at != exam.subvol.shape.arbiter
        }
        if len(set(sizes.values())) > 1:
            yield f"The sizes in bytes are {', '.join(f'{n} on {name}' for name, n in sizes.items())}."


def _copies(bricks: Bricks, case: Case) -> Iterator[FileCopy]:
    for exam in case.exams:
        if not exam.found.files:
            continue
        for at, look in exam.found.looks.items():
            name = bricks.name(exam.subvol.bricks[at])
            file = exam.found.named_at(at)
            if look.entry is None or file is None:
                yield FileCopy(brick=name, exists=False)
                continue
            summed = file.sums.get(at)
            notes = (
                "arbiter, without data" if at == exam.subvol.shape.arbiter else "",
                "directory" if look.entry.is_directory else "",
                "link file" if look.entry.is_link_file else "",
                f"{look.length} bytes with its shards" if look.shards else "",
                "matches its bitrot signature" if summed and summed.matches else "",
                look.owner,
                f"gfid {look.entry.gfid or 'missing'}",
            )
            yield FileCopy(
                brick=name,
                size=look.entry.size,
                modified=look.modified,
                digest=summed.digest if summed else "",
                note=", ".join(filter(None, notes)),
            )


def as_failed(finding: Finding, why: str) -> Finding:
    """Record on what is left of a problem that a repair did not resolve it, and why."""
    problem = finding.problem
    site = finding.site and replace(finding.site, failed=True)
    return replace(finding, site=site, problem=replace(problem, detail=f"{problem.detail}; {why}"))
