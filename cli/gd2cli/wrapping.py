"""Makes text safe for a terminal and wraps it. Commands are never broken, so they can be copied."""

from __future__ import annotations

import re
from typing import TextIO

COLUMNS = 100
_UNBROKEN = re.compile(r"(?:`[^`]*`|(?<=[:;] )gd2 [^;]*|\S)+")
"""A word, text in backticks, or a command that follows a colon or a semicolon."""


def clean(text: str) -> str:
    """Replace control characters, so that untrusted text cannot control the terminal.

    >>> clean("a\\x1b[31mb")
    'a?[31mb'
    """
    return "".join(c if c.isprintable() else " " if c in "\n\t\r" else "?" for c in text)


def columns_of(stream: TextIO | None) -> int | None:
    """Return the width for a terminal, or None for a pipe, whose reader may search for a phrase."""
    return COLUMNS if stream is not None and stream.isatty() else None


def wrapped(text: str, first: str = "", rest: str = "", columns: int | None = COLUMNS) -> list[str]:
    """Return the lines of the cleaned text. `first` and `rest` are their prefixes.

    >>> wrapped("Then run `gd2 volume list` again.", "- ", "  ", 22)
    ['- Then run', '  `gd2 volume list`', '  again.']
    """
    if columns is None:
        return [first + clean(text)]
    head, *words = _UNBROKEN.findall(clean(text)) or [""]
    lines = [first + head]
    for word in words:
        if len(lines[-1]) + 1 + len(word) > columns:
            lines.append(rest + word)
        else:
            lines[-1] += f" {word}"
    return lines
