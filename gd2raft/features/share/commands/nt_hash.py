"""The NT hash of a password, which is all that Samba needs to store.

It is MD4 (RFC 1320) of the password in UTF-16. OpenSSL 3 no longer offers MD4 to Python.
A library would cost every daemon 3 MiB, because a plan is pure and cannot wait for a late import.
"""

import struct
from collections.abc import Callable

_MASK = 0xFFFFFFFF
_ROUNDS: tuple[tuple[Callable[[int, int, int], int], int, str, tuple[int, ...]], ...] = (
    (lambda x, y, z: x & y | ~x & z, 0, "0123456789abcdef", (3, 7, 11, 19)),
    (lambda x, y, z: x & y | x & z | y & z, 0x5A827999, "048c159d26ae37bf", (3, 5, 9, 13)),
    (lambda x, y, z: x ^ y ^ z, 0x6ED9EBA1, "084c2a6e195d3b7f", (3, 9, 11, 15)),
)
"""For each round: its function, its constant, the order of a block's words, and the rotations."""


def nt_hash(password: str) -> str:
    """
    >>> nt_hash("password")
    '8846F7EAEE8FB117AD06BDD830B7586C'
    """
    return md4(password.encode("utf-16-le")).hex().upper()


def md4(data: bytes) -> bytes:
    padded = data + b"\x80" + bytes((55 - len(data)) % 64) + struct.pack("<Q", 8 * len(data))
    state = [0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476]
    for block in struct.iter_unpack("<16I", padded):
        a, b, c, d = state
        for mix, constant, order, rotations in _ROUNDS:
            for index, bits in zip(order, rotations * 4, strict=True):
                total = (a + mix(b, c, d) + block[int(index, 16)] + constant) & _MASK
                a, b, c, d = d, (total << bits | total >> 32 - bits) & _MASK, b, c
        state = [(old + new) & _MASK for old, new in zip(state, (a, b, c, d), strict=True)]
    return struct.pack("<4I", *state)
