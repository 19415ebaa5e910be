"""Format aligned tables and coloured text.

This module performs no I/O. The caller decides whether to use colour.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from gd2cli.problems import clean

STYLES = {"good": "32", "bad": "31", "warn": "33", "head": "1"}
GAP = "  "
ALIGNED_MAX = 100
"""A cell wider than this shifts the rest of its own row instead of widening the column."""


class Paint:
    """Applies a named style to text if colour is on.

    >>> Paint(False)("bad", "down"), Paint(True)("head", "x") == chr(27) + "[1mx" + chr(27) + "[0m"
    ('down', True)
    """

    def __init__(self, on: bool) -> None:
        self.on = on

    def __call__(self, style: str, text: str) -> str:
        code = STYLES.get(style)
        return f"\x1b[{code}m{text}\x1b[0m" if self.on and code and text else text


class Cell(str):
    """A string with a display style."""

    style: str

    def __new__(cls, text: str, style: str = "") -> Cell:
        cell = super().__new__(cls, text)
        cell.style = style
        return cell


def counted(number: int, noun: str) -> str:
    """Format a number with its noun in the singular or plural.

    >>> counted(1, "peer"), counted(0, "volume")
    ('1 peer', '0 volumes')
    """
    return f"{number} {noun}" + ("" if number == 1 else "s")


def table(heads: Sequence[str], rows: Iterable[Sequence[Any]], paint: Paint) -> str:
    """Format rows as a table with aligned columns.

    >>> print(table(["Name", "Pid"], [["a", 1]], Paint(False)))
    Name  Pid
    a     1
    >>> table(["What", "Since"], [["x" * 300, "1 h"], ["y", "2 h"]], Paint(False)).splitlines()[2]
    'y     2 h'
    """
    body = [[cell if isinstance(cell, Cell) else Cell(shown(cell)) for cell in row] for row in rows]
    lines = [[Cell(h, "head") for h in heads], *body]
    columns = ([width(clean(line[i])) for line in lines] for i in range(len(heads)))
    widths = [max(each for each in column if each <= ALIGNED_MAX) for column in columns]
    return "\n".join(_line(line, widths, paint) for line in lines)


def _line(cells: Sequence[Cell], widths: Sequence[int], paint: Paint) -> str:
    last = len(cells) - 1
    parts = []
    for i, cell in enumerate(cells):
        text = clean(cell)
        padding = "" if i == last else " " * (widths[i] - width(text))
        parts.append(paint(cell.style, text) + padding)
    return GAP.join(parts).rstrip()


def shown(value: Any) -> str:
    if isinstance(value, bool):
        return "Y" if value else "N"
    return "" if value is None else str(value)


def width(text: str) -> int:
    """Return the number of terminal columns that the text occupies."""
    if text.isascii():
        return len(text)
    from unicodedata import combining, east_asian_width

    return sum(0 if combining(c) else 2 if east_asian_width(c) in "WF" else 1 for c in text)


def size(number: Any) -> str:
    """Format a number of bytes with a binary unit.

    >>> size(0), size(1536), size(5 << 30)
    ('0 B', '1.5 KiB', '5.0 GiB')
    """
    value = float(number) if isinstance(number, int | float) else 0.0
    for unit in ("B", "KiB", "MiB", "GiB", "TiB"):
        if value < 1024:
            return f"{value:.0f} B" if unit == "B" else f"{value:.1f} {unit}"
        value /= 1024
    return f"{value:.1f} PiB"
