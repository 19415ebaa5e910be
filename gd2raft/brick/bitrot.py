"""Reads what bitrot detection has recorded on a file. The functions raise OSError."""

import struct

from gd2raft.brick.tree import attribute

BAD_FILE = "trusted.bit-rot.bad-file"
VERSION = "trusted.bit-rot.version"
SIGNATURE = struct.Struct("=bQ32s")
"""trusted.bit-rot.signature: the algorithm, the signed version and the SHA-256."""


def signature(file: int | str) -> bytes | None:
    """Return the SHA-256 that a file must have, or None if it has changed since it was signed."""
    try:
        _, signed, digest = SIGNATURE.unpack_from(attribute(file, "trusted.bit-rot.signature"))
        (current,) = struct.unpack_from("=Q", attribute(file, VERSION))
    except struct.error:
        return None
    return bytes(digest) if signed == current else None
