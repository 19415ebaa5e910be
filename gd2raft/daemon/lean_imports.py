"""Imports libraries without their large unused parts. main.py imports this module first.

PyJWT loads cryptography (7 MB) for algorithms that we refuse, and pysyncobj loads it for a
transport that we do not use. structlog loads rich (5 MB) for coloured consoles. aiohttp loads its
client, which reads all of the system's certificate authorities (2 MB). Together they add 60 ms to
each start. This module also makes the C library return freed memory.
"""

from __future__ import annotations

import importlib
import importlib.util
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


def import_parts_of(name: str, *parts: str) -> None:
    """Import submodules without running their package's `__init__`.

    The `__init__` runs later, when a name is first looked up in the package.
    """
    spec = None if name in sys.modules else importlib.util.find_spec(name)
    if spec is None or spec.loader is None:
        return
    package, loader = importlib.util.module_from_spec(spec), spec.loader

    def complete(wanted: str) -> object:
        if wanted.startswith("__"):  # Lookups by the import system.
            raise AttributeError(f"module {name!r} has no attribute {wanted!r}")
        del package.__dict__["__getattr__"]
        loader.exec_module(package)
        return getattr(package, wanted)

    package.__dict__["__version__"] = ""  # The submodules import this name.
    sys.modules[name] = package
    for part in parts:
        importlib.import_module(f"{name}.{part}")
    package.__dict__["__getattr__"] = complete


heap.limit_free_memory()
import_without("jwt", "cryptography")
import_without("pysyncobj", "cryptography")
import_without("structlog", "rich")
import_parts_of("aiohttp", "web")
