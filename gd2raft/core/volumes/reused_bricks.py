"""Decides whether a new volume has the shape in which the files on its bricks were written.

It relies only on what GlusterFS itself stores, so it also applies to bricks of glusterd. Whether
the copies of a set are current is decided in copy_comparison.py. This module performs no I/O.
"""

import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies import parity
from gd2raft.core.plan import Refused
from gd2raft.core.volumes.stored_format import Traces, format_of, former_encoding

ORDERS_MAX = 720
"""The most orders that are tried to find the former one. It covers sets of up to six bricks."""
FILES_MAX = 4
"""The most files whose parity is tested in each order."""
HASHES = 1 << 32
"""DHT divides this many hash values among the sets of a volume."""
AS_BEFORE = "create the volume with the former type and counts, and its bricks in the former order"

Sums = dict[int, int]
"""The parity sums of a file's fragments, by the index of their brick in the set."""


class Reused(NamedTuple):
    """A brick of the new volume, with the traces that a former volume has left on it."""

    brick: model.Brick
    name: str
    traces: Traces

    @property
    def filled(self) -> set[str]:
        """Return the gfids of the sampled files that are not empty."""
        return {gfid for gfid, file in self.traces.files.items() if file.size}


def judge(volume: model.Volume, sets: Sequence[Sequence[Reused]]) -> list[str]:
    """Raise Refused for a proven difference, and return warnings about what is unknown."""
    for each in itertools.chain(*sets):
        if former := former_encoding(each.traces, format_of(volume).encoding):
            raise misfit(f"brick {each.name} holds {former}")
    _check_sets(sets)
    warnings = list(_warn_of_missing_sets(sets))
    for members in sets:
        _check_marks(volume, members)
        if volume.kind == "disperse":
            warnings += _check_order(volume, members)
        else:
            warnings += _check_former_arbiter(members)
    return warnings


def misfit(what: str, hint: str = AS_BEFORE) -> Refused:
    return Refused(
        f"{what}, so clients would not read the files as they were stored",
        hint=f"{hint}; force does not skip this check",
        code="format-mismatch",
    )


def _check_sets(sets: Sequence[Sequence[Reused]]) -> None:
    """Refuse former copies of each other in different sets, and different sets in one."""
    used = []
    for set_index, members in enumerate(sets):
        for each in members:
            if each.traces.hashes and each.traces.has_names:
                used.append((set_index, each))
    for (one_set, one), (other_set, other) in itertools.combinations(used, 2):
        same_set = one_set == other_set
        same_range = one.traces.hashes == other.traces.hashes
        share_files = bool(one.traces.files.keys() & other.traces.files.keys())
        # Replicas have one hash range and the same files. Refuse only if both signs agree.
        were_replicas = same_range and share_files
        were_apart = not same_range and not share_files
        if were_replicas and not same_set:
            raise misfit(f"bricks {one.name} and {other.name} belonged to one set")
        if were_apart and same_set:
            raise misfit(f"bricks {one.name} and {other.name} belonged to different sets")


def _warn_of_missing_sets(sets: Sequence[Sequence[Reused]]) -> Iterator[str]:
    """Only warn about a missing set, because the files of the others must remain usable."""
    ranges = []
    for members in sets:
        known = [each.traces.hashes for each in members if each.traces.hashes]
        if known:
            ranges.append(known[0])
    if ranges and not cover_all_hashes(ranges):
        yield (
            "these are not exactly the sets of one former volume, so files can be missing, and a "
            "sharded file reads zeros in place of a missing shard; if that is not intended, delete "
            "the volume before you start it"
        )


def cover_all_hashes(ranges: Sequence[tuple[int, int]]) -> bool:
    """Return whether the inclusive ranges have neither a gap nor an overlap."""
    expected = 0
    for first, last in sorted(ranges):
        if first != expected:
            return False
        expected = last + 1
    return expected == HASHES


def _check_marks(volume: model.Volume, members: Sequence[Reused]) -> None:
    """Refuse a new name while heals are pending, because their marks contain the volume's name."""
    for source, behind in itertools.permutations(members, 2):
        if not behind.traces.has_names:
            continue  # An empty brick has no stale data that could pass for current.
        for client in source.traces.accused:
            former, _, index = client.rpartition("-client-")
            if former != volume.name and index == str(behind.brick.index):
                raise misfit(
                    f"brick {behind.name} holds a stale copy, which self-heal repairs only under "
                    f"the former volume name {former}",
                    "use that name until self-heal has finished, or move that brick's directory away",
                )


def _check_former_arbiter(members: Sequence[Reused]) -> Iterator[str]:
    """Refuse a former arbiter as a data brick, because clients would read its empty files."""
    for each in members:
        has_only_empty_files = each.traces.files and not each.filled
        if each.brick.type is model.BrickType.ARBITER or not has_only_empty_files:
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


def _check_order(volume: model.Volume, members: Sequence[Reused]) -> Iterator[str]:
    """Verify the order by parity, because a fragment does not record its position.

    An order lists, for each position in the set, the index of the member that takes it.
    """
    needed = volume.subvols[0].data_count
    given = range(len(members))
    files = _comparable_files(members, needed)
    which = f"the former order of the set of brick {members[0].name}"
    advice = "read a known file before you write any"
    if _fits(given, files, needed):
        if _fits(given[::-1], files, needed):
            yield f"it is unknown whether this is {which} or its exact reverse; {advice}"
        return
    fitting = []
    for order in itertools.islice(itertools.permutations(given), ORDERS_MAX):
        if _fits(order, files, needed):
            fitting.append(" ".join(members[index].name for index in order))
    if fitting or len(files) > 1:  # A single file may be damaged instead.
        hint = AS_BEFORE
        if len(fitting) in (1, 2):
            hint = f"list the set as {' or as '.join(fitting)}"
        raise misfit(f"the fragments show that this is not {which}", hint)
    if any(each.filled for each in members):
        yield f"{which} is unknown, and another order returns wrong bytes; {advice}"


def _fits(order: Sequence[int], files: Sequence[Sums], needed: int) -> bool:
    """Return whether the parity of any file is right in this order. The others may be damaged."""
    for sums in files:
        by_position = {}
        for position, index in enumerate(order):
            if index in sums:
                by_position[position] = sums[index]
        if parity.fit(list(by_position), by_position, needed):
            return True
    return False


def _comparable_files(members: Sequence[Reused], needed: int) -> list[Sums]:
    """Return a few files whose fragments can prove an order. Prefer those with most fragments."""
    found = []
    for gfid in sorted({gfid for each in members for gfid in each.filled}):
        sums = {}
        states = set()
        for index, member in enumerate(members):
            if gfid not in member.filled:
                continue
            fragment = member.traces.files[gfid]
            states.add(fragment.state)
            if fragment.sums:
                sums[index] = int(fragment.sums, 16)
        is_current = len(states) == 1
        # Equal fragments can swap their places, and without a spare one every order fits.
        all_differ = len(set(sums.values())) == len(sums)
        if is_current and all_differ and len(sums) > needed:
            found.append(sums)
    most = max(map(len, found), default=0)
    return [sums for sums in found if len(sums) == most][:FILES_MAX]
