"""Guards the data of a majority of replicas from the check that finds it until its repair ends.

A client that leaves in the middle of a change marks a file as dirty without accusing any copy.
Every unmount does that to the shards that were written last. Self-heal then copies the replica
that changed last, even over two others that agree. The copies are equal afterwards, so only what
the check has recorded can show that they are wrong.

The daemon does not undo such a heal. The outvoted copy may have held the last write of that client,
and programs may have read it since.
"""

import contextlib
from collections.abc import Sequence

from msgspec.structs import replace

from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.features.check import explanations
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.cases import Case, Finding
from gd2raft.features.check.rules.sites import Majority, Site
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.requests import Busy, Impossible

FREE_SPACE_FACTOR = 10
"""A file's ranges are kept only on a brick that has this many times their size free."""


async def keep(bricks: Bricks, case: Case, site: Site) -> Site:
    """Save the majority's differing ranges if self-heal may overwrite them, and record that."""
    majority = site.majority
    if majority is None or not site.endangered:
        return site
    exam = case.exams[majority.brick // bricks.width]
    offsets = {offset for ranges in exam.offsets.values() for offset in ranges}
    change = requests.Change(
        action="keep-range",
        kept=bricks.kept_directory,
        path=site.place,
        gfid=majority.gfid,
        owner=site.owner,
    )
    with contextlib.suppress(Busy, Impossible):  # A full disk must not stop the check.
        # Nobody has asked for this copy, so it must not take the space that clients write to.
        needed_bytes = FREE_SPACE_FACTOR * len(offsets) * RANGE_BYTES
        if not await bricks.have_room([majority.brick], needed_bytes):
            return site
        for offset in sorted(offsets):
            await bricks.ask(bricks.all[majority.brick], replace(change, offset=offset), list[str])
        if await _digest_on(bricks, majority.brick, site, majority) == majority.digest:
            return replace(site, majority=replace(majority, kept=True))
    return site


async def overwritten(bricks: Bricks, group: Sequence[Finding]) -> list[Finding]:
    """Return what remains of the earlier problems of a place whose copies are now equal."""
    finding = group[0]
    site = finding.site
    if site is None or site.majority is None:
        return []
    try:
        brick = await _holder(bricks, site) if site.outdated else site.majority.brick
        if brick is None:
            return []
        digest = await _digest_on(bricks, brick, site, site.majority)
    except Busy, Impossible:  # A client has deleted or replaced the file.
        return []
    if digest not in site.majority.outvoted:
        return []
    problem = replace(
        finding.problem,
        kind="contents",
        bricks=(),
        repairable=False,
        detail=explanations.OVERWRITTEN,
        plan=explanations.advise_on_overwritten(bricks.volume.name, site.path, site.majority.kept),
    )
    without_plan = replace(site, actions=(), options=(), failed=True)
    return [Finding(finding.place, problem, finding.stamp, site=without_plan)]


async def _holder(bricks: Bricks, site: Site) -> int | None:
    """Return the number of a brick that has the file's data."""
    for subvol in bricks.sets:
        for at, look in (await bricks.look(subvol, site.place, deep=False)).items():
            if look.entry and not look.entry.is_link_file and at != subvol.shape.arbiter:
                return subvol.number * bricks.width + at
    return None


async def _digest_on(bricks: Bricks, brick: int, site: Site, majority: Majority) -> str:
    request = requests.Digest(gfid=majority.gfid, path=site.place, offset=majority.offset)
    answer = await bricks.ask(bricks.all[brick], request, requests.Digests)
    return answer.values[0]
