"""Fits everything that `gd2` prints to the width of a terminal.

Commands print whole lines and need not think about the width. A pipe or a file receives those lines
unchanged, because its reader may search for a phrase or cut out a column.
"""

import contextlib
import os
import sys
from collections.abc import Iterator
from typing import Any, Literal, TextIO

from gd2cli.output.wrapping import COLUMNS, fitted

COLUMNS_MIN = 60


def columns_of(stream: TextIO | None) -> int | None:
    """Return the width of a terminal, or None if the stream is not one."""
    if stream is None or not stream.isatty():
        return None
    try:
        return max(COLUMNS_MIN, os.get_terminal_size(stream.fileno()).columns or COLUMNS)
    except OSError, ValueError:
        return COLUMNS


class _Fitting:
    """A terminal's stream that breaks wide lines."""

    def __init__(self, stream: TextIO, columns: int) -> None:
        self.stream = stream
        self._columns = columns

    def write(self, text: str) -> int:
        if not isinstance(text, str) or text.startswith("\r"):  # A progress line is redrawn.
            return self.stream.write(text)
        lines = (part for line in text.split("\n") for part in fitted(line, self._columns))
        self.stream.write("\n".join(lines))
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.stream, name)


@contextlib.contextmanager
def fitting(name: Literal["stdout", "stderr"]) -> Iterator[None]:
    """Break the wide lines that are printed to this stream, if it is a terminal."""
    stream = getattr(sys, name)
    if (columns := columns_of(stream)) is not None:
        setattr(sys, name, _Fitting(stream, columns))
    try:
        yield
    finally:
        setattr(sys, name, stream)


def verbatim() -> contextlib.AbstractContextManager[object]:
    """Print to standard output without breaking lines, for a document that a program will read."""
    return contextlib.redirect_stdout(
        sys.stdout.stream if isinstance(sys.stdout, _Fitting) else sys.stdout
    )
