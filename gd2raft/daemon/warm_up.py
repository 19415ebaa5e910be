"""Reads from the system disk what nearly every daemon needs sooner or later.

The daemon does this in a thread as soon as it answers, and before it starts bricks. Its start is
then not delayed, and the event loop does not wait for the disk later.
"""

import encodings.idna  # noqa: F401  (The first connection needs it at once.)
from importlib import import_module

from gd2volgen import render, tables

MODULES = ("difflib", "encodings.unicode_escape", "lzma", "psutil")


def warm_up() -> None:
    render.template()
    tables.graph_table()
    tables.option_table()
    for module in MODULES:
        import_module(module)
