"""Decides whether a new volume has the shape in which the files on its bricks were written.

It relies only on what GlusterFS itself stores, so it also applies to bricks of glusterd. Whether
the copies of a set are current is decided in copy_comparison.py. This module performs no I/O.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies import parity
from gd2raft.core.plan import Refused
from gd2raft.core.volumes.stored_format import Traces, format_of, former_encoding

ORDERS_MAX = 720
"""The most orders that are tried to find the former one. It covers sets of up to six bricks."""
AS_BEFORE = "create the volume with the former type and counts, and its bricks in the former order"


class Reused(NamedTuple):
    brick: model.Brick
    name: str
    traces: Traces

    @property
    def filled(self) -> set[str]:
        return {gfid for gfid, file in self.traces.files.items() if file.size}


def judge(volume: model.Volume, sets: Sequence[Sequence[Reused]]) -> list[str]:
    """Raise Refused for a proven difference, and return warnings about what is unknown."""
    for each in itertools.chain(*sets):
        if former := former_encoding(each.traces, format_of(volume).encoding):
            raise misfit(f"brick {each.name} holds {former}")
    _check_sets(sets)
    warnings = list(_of_hashes(sets))
    for members in sets:
        _check_marks(volume, members)
        of_set = _of_order(volume, members) if volume.kind == "disperse" else _of_arbiter(members)
        warnings += of_set
    return warnings


def misfit(what: str, hint: str = AS_BEFORE) -> Refused:
    return Refused(
        f"{what}, so clients would not read the files as they were stored",
        hint=f"{hint}; force does not skip this check",
        code="format-mismatch",
    )


def _check_sets(sets: Sequence[Sequence[Reused]]) -> None:
    """Refuse former copies of each other in different sets, and different sets in one."""
    placed = [(at, each) for at, members in enumerate(sets) for each in members]
    known = [(at, each) for at, each in placed if each.traces.hashes and each.traces.has_names]
    for (at, one), (other_at, other) in itertools.combinations(known, 2):
        same_range = one.traces.hashes == other.traces.hashes
        if same_range == (at == other_at):
            continue
        if same_range == bool(one.traces.files.keys() & other.traces.files.keys()):
            former = "one set" if same_range else "different sets"
            raise misfit(f"bricks {one.name} and {other.name} belonged to {former}")


def _of_hashes(sets: Sequence[Sequence[Reused]]) -> Iterator[str]:
    """Only warn about a missing set, because the files of the others must remain usable."""
    known = ([each.traces.hashes for each in members if each.traces.hashes] for members in sets)
    ranges = sorted(each[0] for each in known if each)
    if ranges and [*(r[0] for r in ranges), 1 << 32] != [0, *(r[1] + 1 for r in ranges)]:
        yield (
            "these are not exactly the sets of one former volume, so files can be missing, and a "
            "sharded file reads zeros in place of a missing shard; if that is not intended, delete "
            "the volume before you start it"
        )


def _check_marks(volume: model.Volume, members: Sequence[Reused]) -> None:
    """Refuse a new name while heals are pending, because their marks contain the volume's name."""
    for source, behind in itertools.permutations(members, 2):
        for client in source.traces.accused if behind.traces.has_names else ():
            former, _, index = client.rpartition("-client-")
            if former != volume.name and index == str(behind.brick.index):
                raise misfit(
                    f"brick {behind.name} holds a stale copy, which self-heal repairs only under "
                    f"the former volume name {former}",
                    "use that name until self-heal has finished, or move that brick's directory away",
                )


def _of_arbiter(members: Sequence[Reused]) -> Iterator[str]:
    for each in members:
        if each.brick.type is model.BrickType.ARBITER or each.filled or not each.traces.files:
            continue
        sources = [other for other in members if other.filled & each.traces.files.keys()]
        if not sources:
            yield (
                f"the examined files on brick {each.name} are all empty, and it is unknown whether "
                "it was an arbiter"
            )
        elif not any(source.traces.accused for source in sources):  # Or else it was being filled.
            raise misfit(
                f"brick {each.name} has names but no data, like an arbiter or a stale copy",
                "make it the arbiter again, or move its directory away so that self-heal fills it",
            )


def _of_order(volume: model.Volume, members: Sequence[Reused]) -> Iterator[str]:
    """Verify the order by parity, because a fragment does not record its position."""
    needed, given = volume.subvols[0].data_count, range(len(members))
    files = list(_comparable(members, needed))
    which = f"the former order of the set of brick {members[0].name}"
    advice = "read a known file before you write any"

    def fits(order: Sequence[int]) -> bool:
        moved = ({at: sums[n] for at, n in enumerate(order) if n in sums} for sums in files)
        return any(parity.fit(list(sums), sums, needed) for sums in moved)

    if files and fits(given):
        if fits(given[::-1]):
            yield f"it is unknown whether this is {which} or its exact reverse; {advice}"
        return
    orders = itertools.islice(itertools.permutations(given), ORDERS_MAX if files else 0)
    former = [" ".join(members[n].name for n in order) for order in orders if fits(order)]
    if former or len(files) > 1:  # A single file may be damaged instead.
        hint = f"list the set as {' or as '.join(former)}" if 0 < len(former) <= 2 else AS_BEFORE
        raise misfit(f"the fragments show that this is not {which}", hint)
    if any(each.filled for each in members):
        yield f"{which} is unknown, and another order returns wrong bytes; {advice}"


def _comparable(members: Sequence[Reused], needed: int) -> Iterator[dict[int, int]]:
    """Yield the sums by position of a few files whose fragments are current and all different."""
    found = []
    for gfid in sorted({gfid for each in members for gfid in each.filled}):
        copies = {at: m.traces.files[gfid] for at, m in enumerate(members) if gfid in m.filled}
        sums = {at: int(file.sums, 16) for at, file in copies.items() if file.sums}
        is_current = len({file.state for file in copies.values()}) == 1
        if is_current and len(set(sums.values())) == len(sums) > needed:
            found.append(sums)
    most = max(map(len, found), default=0)
    return itertools.islice((sums for sums in found if len(sums) == most), 4)
