"""Tells whether clients look for a name on a brick.

The distribute layer hashes each name with the TEA cipher in Davies-Meyer mode. A directory records
on each brick the range of hashes that belongs there.

GlusterFS reads the last one to three bytes of most names as C's `char`. That type is signed on x86.
On ARM it is signed only from GlusterFS 10.4 and 11.1 on, so names that end outside ASCII have two
possible hashes. This module computes the one of the installed GlusterFS, unless asked for the other.
"""

import ctypes
import functools
import platform
import re
import struct
from collections.abc import Sequence

MASK, DELTA = 0xFFFFFFFF, 0x9E3779B9
START = 0x9464A485, 0x542E1A94
BLOCK_ROUNDS, LAST_ROUNDS = 6, 10
RSYNC_TEMPORARY = re.compile(rb"\.(.+)\.[^.]+", re.DOTALL)
"""Such a name is placed like the name that it is about to get."""


@functools.cache
def char_is_signed() -> bool:
    """Return how the installed GlusterFS was compiled. Raises OSError if it is not installed."""
    if platform.machine() in ("x86_64", "i686"):
        return True
    theirs = ctypes.CDLL("libglusterfs.so.0").gf_dm_hashfn
    theirs.restype = ctypes.c_uint32
    return bool(theirs(b"\xff", 1) == _hash(b"\xff", is_signed=True))


def is_elsewhere(name: bytes, layout: bytes, *, other_char: bool = False) -> bool:
    """Return whether a directory with this layout attribute assigns the name to another set."""
    if len(layout) != 16:
        return False
    first, last = struct.unpack(">8xII", layout)
    return not first <= hash_of(name, other_char=other_char) <= last


def hash_of(name: bytes, *, other_char: bool = False) -> int:
    if match := RSYNC_TEMPORARY.fullmatch(name):
        name = match[1]
    return _hash(name, is_signed=char_is_signed() != other_char)


def plain_hash(name: bytes) -> int:
    """Hash a name or a path as it is, without applying a pattern for temporary names."""
    return _hash(name, is_signed=char_is_signed())


def _hash(name: bytes, *, is_signed: bool) -> int:
    whole = len(name) // 4
    words = list(struct.unpack_from(f"={whole}I", name))
    padding = len(name) | len(name) << 8  # From 256 bytes on, the two overlap.
    padding = (padding | padding << 16) & MASK
    rest = padding
    for byte in memoryview(name[4 * whole :]).cast("b" if is_signed else "B"):
        rest = (rest << 8 | byte) & MASK
    words += [rest, *[padding] * (3 - whole % 4)]
    state = START
    for at in range(0, len(words), 4):
        rounds = LAST_ROUNDS if at + 4 == len(words) else BLOCK_ROUNDS
        state = _mixed(state, words[at : at + 4], rounds)
    return state[0] ^ state[1]


def _mixed(state: tuple[int, int], key: Sequence[int], rounds: int) -> tuple[int, int]:
    left, right = state
    for total in range(DELTA, DELTA * rounds + 1, DELTA):
        left = left + ((right << 4) + key[0] ^ right + total ^ (right >> 5) + key[1]) & MASK
        right = right + ((left << 4) + key[2] ^ left + total ^ (left >> 5) + key[3]) & MASK
    return state[0] + left & MASK, state[1] + right & MASK
