"""Computes the layout of a directory, which gives each set a range of the names' hashes.

A rebalance keeps every layout that GlusterFS's process would keep, because each change endangers
the programs that work in that directory.

During a shrink, GlusterFS's process writes every layout again, without protecting the clients. That
is harmless only if it arrives at the same ranges, so we choose a layout that its rules reproduce.
"""

import struct
from collections.abc import Sequence

ATTRIBUTE = "trusted.glusterfs.dht"
HASHES = 1 << 32
UNSETTLED = 1 << 31
"""No volume has this commit hash, so even a client with lookup-optimize searches all sets."""
NONE = range(0)
_STORED = struct.Struct(">4I")


def decode(stored: bytes) -> range:
    if len(stored) != _STORED.size:
        return NONE
    _, _, first, last = _STORED.unpack(stored)
    return range(first, last + 1) if first < last else NONE


def encode(hashes: range) -> bytes:
    return _STORED.pack(UNSETTLED, 0, hashes.start, max(hashes.stop - 1, 0))


def is_pinned(stored: bytes) -> bool:
    """Return whether an administrator has set this layout by hand. GlusterFS never changes it."""
    return any(stored[4:8])


def is_kept(old: Sequence[range], new: Sequence[range], leaving: Sequence[bool]) -> bool:
    """Return whether GlusterFS's process would keep the layout `old` instead of writing `new`.

    It does not compare the ranges, so the order that a renamed directory had before stays.
    """
    if any(leaving) or not all(old):
        return False
    in_order = sorted(old, key=lambda hashes: hashes.start)
    next_hash = 0
    for hashes in in_order:
        if hashes.start != next_hash:
            return False
        next_hash = hashes.stop
    return next_hash == HASHES and _is_weighted(in_order) == _is_weighted(new)


def _is_weighted(layout: Sequence[range]) -> bool:
    """Return whether the ranges differ in length by more than rounding explains."""
    lengths = [len(hashes) for hashes in layout if hashes]
    return any(abs(length - lengths[0]) > len(layout) for length in lengths)


def choose(
    key_hash: int,
    old: Sequence[range],
    sizes_mib: Sequence[int],
    leaving: Sequence[bool],
    spread: int,
) -> list[range]:
    """Divide the hashes among up to `spread` sets by their sizes. `key_hash` picks the first set.

    >>> choose(0, [range(HASHES), NONE], [100, 300], [False, False], 2)
    [range(0, 1073741823), range(1073741823, 4294967296)]
    """
    staying = [set_index for set_index, is_leaving in enumerate(leaving) if not is_leaving]
    fresh = _divide(key_hash % len(old), sizes_mib, staying, spread)
    have_equal_sizes = len(set(sizes_mib)) == 1
    if not have_equal_sizes:
        return fresh
    # GlusterFS trades ranges once for each run. Repeat that until another run would change nothing.
    current = list(old)
    for _ in range(len(old) + 1):
        traded = _trade_ranges(current, fresh, staying)
        if traded == current:
            return traded
        current = traded
    return fresh


def _divide(
    first_set: int, sizes_mib: Sequence[int], staying: Sequence[int], spread: int
) -> list[range]:
    """Return the layout of a new directory."""
    set_count = len(sizes_mib)
    hashes_per_mib = (HASHES - 1) / sum(sizes_mib[set_index] for set_index in staying[:spread])
    in_turn = sorted(staying, key=lambda set_index: (set_index - first_set) % set_count)[:spread]
    layout = [NONE] * set_count
    start = 0
    for set_index in in_turn[:-1]:
        stop = min(start + int(hashes_per_mib * sizes_mib[set_index]), HASHES)
        layout[set_index] = range(start, stop)
        start = stop
    layout[in_turn[-1]] = range(start, HASHES) or NONE
    return layout


def _trade_ranges(
    old: Sequence[range], fresh: Sequence[range], staying: Sequence[int]
) -> list[range]:
    """Let each set in turn trade its range with the later set that saves the most moves."""
    new = list(fresh)
    for position, own in enumerate(staying):
        best_partner = own
        best_gain = 0
        for other in staying[position + 1 :]:
            kept_now = _overlap(old[own], new[own]) + _overlap(old[other], new[other])
            kept_after_trade = _overlap(old[own], new[other]) + _overlap(old[other], new[own])
            if kept_after_trade - kept_now > best_gain:
                best_partner = other
                best_gain = kept_after_trade - kept_now
        new[own], new[best_partner] = new[best_partner], new[own]
    return new


def _overlap(one: range, other: range) -> int:
    return max(0, min(one.stop, other.stop) - max(one.start, other.start))
