"""Computes the layout of a directory, which gives each set a range of the names' hashes.

During a shrink, GlusterFS's process writes every layout again, without protecting the clients. That
is harmless only if it arrives at the same ranges, so we choose a layout that its rules reproduce.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence

from gd2raft.brick.name_hash import hash_of

ATTRIBUTE = "trusted.glusterfs.dht"
HASHES = 1 << 32
UNSETTLED = 1 << 31
"""No volume has this commit hash, so even a client with lookup-optimize searches all sets."""
NONE = range(0)
_STORED = struct.Struct(">4I")


def decode(stored: bytes) -> range:
    _, _, first, last = _STORED.unpack(stored) if len(stored) == _STORED.size else (0, 0, 0, 0)
    return range(first, last + 1) if first < last else NONE


def encode(hashes: range) -> bytes:
    return _STORED.pack(UNSETTLED, 0, hashes.start, max(hashes.stop - 1, 0))


def is_pinned(stored: bytes) -> bool:
    """Return whether an administrator has set this layout by hand. GlusterFS never changes it."""
    return any(stored[4:8])


def choose(
    key: bytes, old: Sequence[range], sizes_mib: Sequence[int], leaving: Sequence[bool], spread: int
) -> list[range]:
    """Divide the hashes among up to `spread` sets by their sizes. `key` decides which comes first.

    >>> choose(b"/", [range(HASHES), NONE], [100, 300], [False, False], 2)
    [range(0, 1073741823), range(1073741823, 4294967296)]
    """
    staying = [at for at, is_leaving in enumerate(leaving) if not is_leaving]
    first, unit = (
        hash_of(key) % len(old),
        (HASHES - 1) / sum(sizes_mib[n] for n in staying[:spread]),
    )
    *others, last = sorted(staying, key=lambda at: (at - first) % len(old))[:spread]
    fresh, start = [NONE] * len(old), 0
    for at in others:
        fresh[at] = range(start, start := min(start + int(unit * sizes_mib[at]), HASHES))
    fresh[last] = range(start, HASHES) or NONE
    if len(set(sizes_mib)) == 1:
        for _ in range(len(old) + 1):
            if (closer := _closer_to(old, fresh, staying)) == old:
                return closer
            old = closer
    return fresh


def _closer_to(old: Sequence[range], fresh: Sequence[range], staying: Sequence[int]) -> list[range]:
    """Let each set in turn trade its range with the later set that saves the most moves."""
    new = list(fresh)

    def kept(at: int, source: int) -> int:
        return len(
            range(max(old[at].start, new[source].start), min(old[at].stop, new[source].stop))
        )

    for done, at in enumerate(staying):
        gains = {n: kept(at, n) + kept(n, at) - kept(at, at) - kept(n, n) for n in staying[done:]}
        best = max(gains, key=gains.__getitem__)
        new[at], new[best] = new[best], new[at]
    return new
