"""Imports libraries without their large unused parts. main.py imports this module first.

PyJWT loads cryptography (7 MB) for algorithms that we refuse, and pysyncobj loads it for a
transport that we do not use. structlog loads rich (5 MB), if it is installed, for coloured consoles.
aiohttp's client and PyJWT's client for key servers are imported lazily. Only webhooks and etcd need
the former, which also reads the system's CA certificates (2.5 MB).
This module also makes the C library return freed memory.
"""

import importlib
import sys

from gd2raft.daemon import heap, lean_annotations

LAZY_PARTS = ("aiohttp.", "jwt.jwks_client")


def import_without(name: str, unused: str) -> None:
    """Import a library as if its optional dependency `unused` were not installed."""
    if name in sys.modules or unused in sys.modules:
        return
    sys.modules[unused] = None  # type: ignore[assignment]
    try:
        importlib.import_module(name)
    finally:
        del sys.modules[unused]


def _is_lazy(importer: str | None, imported: str, names: object) -> bool:
    """Defer only what a package imports in order to offer it under the package's own name."""
    return imported.startswith(LAZY_PARTS) and importer == imported.partition(".")[0]


heap.limit_free_memory()
lean_annotations.install()
sys.set_lazy_imports_filter(_is_lazy)
sys.set_lazy_imports("all")
try:
    import_without("jwt", "cryptography")
    importlib.import_module("aiohttp")
finally:
    sys.set_lazy_imports("normal")
    sys.set_lazy_imports_filter(None)
import_without("pysyncobj", "cryptography")
import_without("structlog", "rich")
