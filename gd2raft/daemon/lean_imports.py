"""Imports libraries without their large unused parts. main.py imports this module first.

PyJWT loads cryptography (7 MB) for algorithms that we refuse, and pysyncobj loads it for a
transport that we do not use. structlog loads rich (5 MB), if it is installed, for coloured consoles.
This module also makes the C library return freed memory.
"""

from __future__ import annotations

import importlib
import sys

from gd2raft.daemon import heap


def import_without(name: str, unused: str) -> None:
    """Import a library as if its optional dependency `unused` were not installed."""
    if name in sys.modules or unused in sys.modules:
        return
    sys.modules[unused] = None  # type: ignore[assignment]
    try:
        importlib.import_module(name)
    finally:
        del sys.modules[unused]


heap.limit_free_memory()
import_without("jwt", "cryptography")
import_without("pysyncobj", "cryptography")
import_without("structlog", "rich")
