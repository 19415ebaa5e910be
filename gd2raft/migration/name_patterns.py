"""Hashes names as DHT does in this process, with the volume's patterns for temporary names.

DHT matches the patterns with the C library. Its result depends on the locale if a name is not valid
UTF-8, so Python's own regular expressions would place some names on another set.
"""

import contextlib
import ctypes
import locale
import os
from collections.abc import Mapping

from gd2raft.brick.name_hash import plain_hash

RSYNC_PATTERN = r"^\.(.+)\.[^.]+$"
_REG_EXTENDED = 1
_REGEX_BYTES = 256
"""This is more than the size of `regex_t`."""
_LIBC = ctypes.CDLL(None)


def adopt_glusterfs_locale() -> None:
    """Choose the locale that libgfapi will set for the whole process when its first graph starts."""
    for name in ("en_US.UTF-8", ""):
        with contextlib.suppress(locale.Error):
            locale.setlocale(locale.LC_ALL, name)
            return


class NameHasher:
    def __init__(self, options: Mapping[str, str]) -> None:
        self._patterns = []
        extra = options.get("cluster.extra-hash-regex", "none")
        rsync = options.get("cluster.rsync-hash-regex", RSYNC_PATTERN)
        for text in (extra, rsync):
            pattern = ctypes.create_string_buffer(_REGEX_BYTES)
            # DHT ignores a pattern that does not compile.
            if text != "none" and _LIBC.regcomp(pattern, os.fsencode(text), _REG_EXTENDED) == 0:
                self._patterns.append(pattern)

    def hash(self, name: bytes) -> int:
        """Hash the first group of the first pattern that matches, or else the whole name."""
        offsets = (ctypes.c_int * 4)()  # The start and end of the match, and of its first group.
        for pattern in self._patterns:
            is_match = _LIBC.regexec(pattern, name, ctypes.c_size_t(2), offsets, 0) == 0
            if is_match and offsets[2] >= 0:
                return plain_hash(name[offsets[2] : offsets[3]])
        return plain_hash(name)
