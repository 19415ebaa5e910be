"""Tells whether clients look for a name on a brick.

The distribute layer hashes each name with the TEA cipher in Davies-Meyer mode. A directory records
on each brick the range of hashes that belongs there.
"""

from __future__ import annotations

import platform
import re
import struct
from collections.abc import Sequence

MASK, DELTA = 0xFFFFFFFF, 0x9E3779B9
START = 0x9464A485, 0x542E1A94
BLOCK_ROUNDS, LAST_ROUNDS = 6, 10
RSYNC_TEMPORARY = re.compile(rb"\.(.+)\.[^.]+", re.DOTALL)
"""Such a name is placed like the name that it is about to get."""
CHAR_IS_SIGNED = platform.machine() in ("x86_64", "i686")


def is_elsewhere(name: bytes, layout: bytes) -> bool:
    """Return whether a directory with this layout attribute assigns the name to another set."""
    if len(layout) != 16:
        return False
    first, last = struct.unpack(">8xII", layout)
    return not first <= hash_of(name) <= last


def hash_of(name: bytes) -> int:
    if match := RSYNC_TEMPORARY.fullmatch(name):
        name = match[1]
    return plain_hash(name)


def plain_hash(name: bytes) -> int:
    """Hash a name or a path as it is, without applying a pattern for temporary names."""
    whole = len(name) // 4
    words = list(struct.unpack_from(f"={whole}I", name))
    padding = len(name) | len(name) << 8  # From 256 bytes on, the two overlap.
    padding = (padding | padding << 16) & MASK
    rest = padding
    for byte in memoryview(name[4 * whole :]).cast("b" if CHAR_IS_SIGNED else "B"):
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
