"""Keeps stored findings right when a volume's bricks change. This module performs no I/O.

The rules number the bricks in the order of the volume, and that order changes when bricks are added
or removed. A site therefore stores the id of each brick that it names, and is renumbered when it is
loaded. A site whose brick has left the volume loses its plan, and its problem is examined again.
"""

from collections.abc import Iterable, Mapping, Sequence

from msgspec.structs import replace

from gd2raft.features.check.cases import Finding
from gd2raft.features.check.rules.sites import Option, Site
from gd2raft.features.check.rules.verdicts import Verdict

OUTDATED = "Check the volume again, because its bricks have changed since this problem was found."


def for_present_bricks(bricks: Mapping[str, str], findings: Iterable[Finding]) -> list[Finding]:
    """Return stored findings with the numbers that their bricks have now.

    `bricks` has the names of the volume's bricks by id, in order.
    """
    ids = list(bricks)
    names = list(bricks.values())
    present = {brick: number for number, brick in enumerate(ids)}
    outdated = set()
    result = []
    for finding in findings:
        if (site := finding.site) is not None:
            if not site.brick_ids and _fits(site, finding.problem.bricks, names):
                site = site.identified(ids)
            numbers = {old: present[brick] for old, brick in site.brick_ids if brick in present}
            if site.numbers <= numbers.keys():
                site = _renumbered(site, numbers).identified(ids)
            else:
                site = _without_plan(site)
                outdated.add(finding.place)
        problem = finding.problem
        if finding.place in outdated:
            problem = replace(problem, repairable=False, plan=OUTDATED)
        result.append(replace(finding, problem=problem, site=site))
    return result


def _fits(site: Site, named: Iterable[str], names: Sequence[str]) -> bool:
    """Return whether a site without ids, as release 1.4 has stored it, still numbers its bricks right."""
    if any(number >= len(names) for number in site.numbers):
        return False
    return {names[number] for number in site.numbers}.issuperset(named)


def _renumbered(site: Site, numbers: Mapping[int, int]) -> Site:
    if all(old == new for old, new in numbers.items()):
        return site

    def actions(old: Iterable[Verdict]) -> tuple[Verdict, ...]:
        return tuple(replace(a, bad=moved(a.bad), good=moved(a.good)) for a in old)

    def moved(bricks: Iterable[int]) -> tuple[int, ...]:
        return tuple(sorted(numbers[brick] for brick in bricks))

    options = []
    for option in site.options:
        choice = replace(option.choice, bricks=frozenset(moved(option.choice.bricks)))
        options.append(Option(choice, actions(option.actions)))
    majority = site.majority and replace(site.majority, brick=numbers[site.majority.brick])
    return replace(site, actions=actions(site.actions), options=tuple(options), majority=majority)


def _without_plan(site: Site) -> Site:
    """Keep the vote, because self-heal may have spread the outvoted data before the brick left."""
    return replace(
        site,
        actions=(),
        is_open=True,
        options=(),
        majority=site.majority if site.is_watched else None,
        endangered=False,
        failed=False,
        brick_ids=(),
        outdated=True,
    )
