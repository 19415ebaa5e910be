"""Imports libraries without their large unused parts. main.py imports this module first.

PyJWT loads cryptography (7 MB) for algorithms that we refuse, and pysyncobj loads it for a
transport that we do not use. structlog loads rich (5 MB), if it is installed, for coloured consoles.
aiohttp reads the system's CA certificates (2.5 MB), which only a request over HTTPS needs.
This module also makes the C library return freed memory.
"""

import importlib
import ssl
import sys
from typing import Any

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


def import_without_certificates(name: str) -> None:
    """Import a library whose TLS contexts then read the system's CAs at their first connection."""
    ssl.SSLContext.set_default_verify_paths = _load_later  # type: ignore[method-assign, assignment]
    try:
        importlib.import_module(name)
    finally:
        del ssl.SSLContext.set_default_verify_paths  # This uncovers the inherited method.


def _load_later(context: ssl.SSLContext) -> None:
    """Load the CAs when an event loop first uses the context. Until then, it trusts nobody."""

    def wrap_bio(*arguments: Any, **options: Any) -> ssl.SSLObject:
        context.set_default_verify_paths()
        vars(context).pop("wrap_bio", None)
        return context.wrap_bio(*arguments, **options)

    vars(context)["wrap_bio"] = wrap_bio


heap.limit_free_memory()
import_without("jwt", "cryptography")
import_without("pysyncobj", "cryptography")
import_without("structlog", "rich")
import_without_certificates("aiohttp")
