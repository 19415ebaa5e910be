"""Format aligned tables and coloured text.

This module performs no I/O. The caller decides whether to use colour, and knows the terminal's width.
"""

from collections.abc import Iterable, Sequence
from typing import Any

lazy from humanize import naturalsize

from gd2cli.output.wrapping import COLUMNS, clean, fitted
from gd2cli.output.wrapping import width as width

STYLES = {"good": "32", "bad": "31", "warn": "33", "head": "1"}
GAP = INDENT = "  "
WRAPPED_MIN = 30
"""The last column is wrapped only if this much room is left for it."""
ALIGNED_MAX = 100
"""A cell wider than this shifts the rest of its own row instead of widening the column."""


class Paint:
    """Applies a named style to text if colour is on. `columns` is None for a pipe.

    >>> Paint(False)("bad", "down"), Paint(True)("head", "x") == chr(27) + "[1mx" + chr(27) + "[0m"
    ('down', True)
    """

    def __init__(self, on: bool, columns: int | None = None) -> None:
        self.on = on
        self.columns = columns

    @property
    def prose_columns(self) -> int:
        """Return the width for paragraphs that are wrapped even in a pipe."""
        return min(COLUMNS, self.columns or COLUMNS)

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


Rows = Sequence[Sequence[Cell]]


def counted(number: int, noun: str) -> str:
    """Format a number with its noun in the singular or plural.

    >>> counted(1, "peer"), counted(0, "volume")
    ('1 peer', '0 volumes')
    """
    return f"{number} {noun}" + ("" if number == 1 else "s")


def table(heads: Sequence[str], rows: Iterable[Sequence[Any]], paint: Paint, title: int = 0) -> str:
    """Format rows as a table with aligned columns.

    If the table is wider than the terminal, its last column is wrapped. If that is not enough, the
    column `title` gets lines of its own. As a last resort, every cell gets a line.

    >>> print(table(["Name", "Pid"], [["a", 1]], Paint(False)))
    Name  Pid
    a     1
    >>> table(["What", "Since"], [["x" * 300, "1 h"], ["y", "2 h"]], Paint(False)).splitlines()[2]
    'y     2 h'
    """
    body = [[cell if isinstance(cell, Cell) else Cell(shown(cell)) for cell in row] for row in rows]
    lines = [[Cell(h, "head") for h in heads], *body]
    if paint.columns is None or len(heads) == 1:
        return "\n".join(_aligned(lines, paint))
    return "\n".join(
        _within(lines, paint, paint.columns)
        or _under_titles(lines, paint, paint.columns, title)
        or _records(lines, paint)
    )


def _widths(lines: Rows) -> list[int]:
    columns = ([width(clean(line[i])) for line in lines] for i in range(len(lines[0])))
    return [max((each for each in column if each <= ALIGNED_MAX), default=0) for column in columns]


def _aligned(lines: Rows, paint: Paint) -> list[str]:
    widths = _widths(lines)
    return [_line(line, widths, paint) for line in lines]


def _within(lines: Rows, paint: Paint, columns: int, indent: str = "") -> list[str]:
    """Return one text for each row, with the last column wrapped, or none if that does not fit."""
    rest = indent + " " * sum(each + len(GAP) for each in _widths(lines)[:-1])
    rows = [indent + row for row in _aligned(lines, paint)]
    if columns - len(rest) >= WRAPPED_MIN:
        rows = ["\n".join(fitted(row, columns, rest)) for row in rows]
    overlong = any(width(clean(cell)) > ALIGNED_MAX for line in lines for cell in line[:-1])
    fits = all(width(part) <= columns for row in rows for part in row.split("\n"))
    return rows if fits and not overlong else []


def _under_titles(lines: Rows, paint: Paint, columns: int, title: int) -> list[str]:
    """Put the other columns under the title. Consecutive rows with the same title share it."""
    others = [[*line[:title], *line[title + 1 :]] for line in lines]
    found, previous = [], None
    for line, row in zip(lines, _within(others, paint, columns, INDENT), strict=False):
        if line[title] != previous:
            found.append(paint(line[title].style, clean(line[title])))
        found.append(row)
        previous = line[title]
    return found


def _records(lines: Rows, paint: Paint) -> list[str]:
    heads, *body = lines
    labels = [Cell(f"{head}:" if head else "", "head") for head in heads]
    records = ([pair for pair in zip(labels, row, strict=False) if pair[1]] for row in body)
    return ["\n\n".join("\n".join(_aligned(pairs, paint)) for pairs in records if pairs)]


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


def size(number: Any) -> str:
    """Format a number of bytes with a binary unit.

    >>> size(0), size(1536), size(5 << 30)
    ('0 Bytes', '1.5 KiB', '5.0 GiB')
    """
    return naturalsize(number if isinstance(number, int | float) else 0, binary=True)
