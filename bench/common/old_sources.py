"""Lets the unpacked sources of an earlier release run on the Python that this release carries."""

from pathlib import Path

_MEMFD_CREATE = """
import ctypes as _ctypes
import os as _os

if not hasattr(_os, "memfd_create"):
    _os.memfd_create = lambda name: _ctypes.CDLL(None).memfd_create(name.encode(), 1)
"""


def adapt(sources: Path) -> None:
    """Supply os.memfd_create, without which the mover of 1.2.0 and 1.3.0 moves nothing."""
    with (sources / "gd2raft" / "__init__.py").open("a") as package:
        package.write(_MEMFD_CREATE)
