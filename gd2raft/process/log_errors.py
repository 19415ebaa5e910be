"""Checks that a GlusterFS process can open its log, and extracts from it why the process died.

The first errors of a run are the cause, and later ones are consequences. This module depends only
on the log format.
"""

import contextlib
import os
import re
import time
from datetime import datetime
from pathlib import Path

_BYTES_MAX = 64 * 1024
_LINES_MAX = 3
_TEXT_MAX = 600
_LINE = re.compile(r"^\[[^\]]*\] [EC] (?:\[MSGID: \d+\] )?\[[^\]]*\] \S+: (.*)$", re.MULTILINE)
_HUNG_UP = "SSL routines::unexpected eof"
"""GlusterFS logs this as an error whenever a client of a TLS brick disconnects."""
_FOLLOWS = ("Initialization of volume failed", "initializing translator failed", "init failed")
_FAILED_XLATOR = re.compile(r"\] \d+-(\S+): (?:validation failed|initializing translator failed)")


def can_log(path: str) -> bool:
    """Return whether GlusterFS can open this log file. It does not start otherwise."""
    try:
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        os.close(os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600))
        return True
    except OSError:
        return False


def size_of(path: str) -> int:
    """Return the size of the log, or 0 if it does not exist."""
    try:
        return Path(path).stat().st_size
    except OSError:
        return 0


def errors_since(path: str, offset: int) -> str:
    """Return the first distinct errors after `offset`, joined by '; ', or "" if there are none."""
    return first_errors(_text_since(path, offset if offset <= size_of(path) else 0))


def failed_xlator_since(path: str, offset: int) -> str:
    """Return the name of the xlator that has kept the graph from starting, or ""."""
    found = _FAILED_XLATOR.search(tail_since(path, offset))
    return found[1] if found else ""


def last_line_since(path: str, offset: int) -> str:
    """Return the last line after `offset` of a log whose format is unknown."""
    return tail_since(path, offset).strip().rpartition("\n")[2][:_TEXT_MAX]


def ages_of(pattern: str, path: str, offset: int) -> list[float]:
    """Return the age in seconds of each matching line after `offset`, near the end of the log."""
    return [time.time() - at for at in times_in(tail_since(path, offset), pattern)]


def times_in(text: str, pattern: str) -> list[float]:
    """Return when each matching line of a log was written, in epoch seconds."""
    times = []
    for stamp in re.findall(rf"^\[([^]]+)\] .*{pattern}", text, re.MULTILINE):
        with contextlib.suppress(ValueError):
            times.append(datetime.strptime(stamp, "%Y-%m-%d %H:%M:%S.%f %z").timestamp())
    return times


def tail_since(path: str, offset: int) -> str:
    size = size_of(path)
    return _text_since(path, max(offset if offset <= size else 0, size - _BYTES_MAX))


def text_before(path: str, end: int, bytes_max: int) -> str:
    return _text_since(path, max(0, end - bytes_max), min(end, bytes_max))


def _text_since(path: str, offset: int, bytes_max: int = _BYTES_MAX) -> str:
    try:
        with Path(path).open("rb") as file:
            file.seek(offset)
            return file.read(bytes_max).decode(errors="replace")
    except OSError:
        return ""


def first_errors(text: str) -> str:
    """
    >>> first_errors("[2024-01-01 00:00:00.1 +0000] E [index.c:2427:init] 0-v-index: Failed to find parent dir [No such file or directory]")
    'Failed to find parent dir [No such file or directory]'
    >>> first_errors("[2024-01-01] E [socket.c:1:f] 0-v: error:0A000126:SSL routines::unexpected eof")
    ''
    """
    lines = (line for line in _LINE.findall(text) if _HUNG_UP not in line)
    messages = dict.fromkeys(message.strip().rstrip(".") for message in lines)
    causes = [message for message in messages if not message.startswith(_FOLLOWS)] or list(messages)
    return "; ".join(causes[:_LINES_MAX])[:_TEXT_MAX]
