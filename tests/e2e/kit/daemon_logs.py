"""Finds internal errors in the logs of the daemons that tests have started.

A daemon survives most of its bugs: it logs the exception, and restarts the task or refuses the
request. A test that retries would never notice. tests/conftest.py therefore calls `check` after each
test, and so does each pool and rig when it closes.
"""

import os
import re
from dataclasses import dataclass
from pathlib import Path

# OpenSSL calls one of the alerts that a client can send "internal error".
SIGNS = re.compile(r"Traceback \(most recent call last\)|(?<!alert )internal error|report this bug")
RIG_LOGS = ("*/gd2raft.log", "*/log/gd2raft/gd2raft.log")
SHOWN_MAX = 3
RAW_TRACEBACK_LINES = 40
"""Python itself prints the exception of a thread, on as many lines as it needs."""


class InternalErrorLogged(AssertionError):
    """A daemon has logged an exception or an internal error that the test did not plant."""


@dataclass
class _Log:
    planted: str = ""
    read_bytes: int = 0


_watched: dict[Path, _Log] = {}


def watch(file: Path, planted: str = "") -> None:
    """Examine this log from now on. Errors that contain the text `planted` are expected."""
    log = _watched.setdefault(file, _Log())
    log.planted = planted


def check() -> None:
    """Raise InternalErrorLogged if a watched log has gained an error since the last call."""
    found = []
    for file, log in list(_watched.items()):
        try:
            text = _new_lines(file, log)
        except FileNotFoundError:
            del _watched[file]
            continue
        found += [f"{error}\nin {file}" for error in errors_in(text, log.planted)]
    if found:
        raise InternalErrorLogged("\n\n".join(found[:SHOWN_MAX]))


def check_rig(directory: Path) -> None:
    """Check the daemons of a rig that a driver in bench/ has used, before their logs are removed."""
    for pattern in RIG_LOGS:
        for file in directory.glob(pattern):
            watch(file)
    check()


def errors_in(text: str, planted: str = "") -> list[str]:
    """Return the internal errors in a part of a log, each with its traceback."""
    errors = []
    lines = text.splitlines()
    for number, line in enumerate(lines):
        if not SIGNS.search(line):
            continue
        if line.startswith("Traceback"):
            error = "\n".join(lines[number : number + RAW_TRACEBACK_LINES])
        else:
            error = line.replace("\\n", "\n")
        if not (planted and planted in error):
            errors.append(error)
    return errors


def _new_lines(file: Path, log: _Log) -> str:
    """Return the complete lines that have not been read yet."""
    with file.open("rb") as opened:
        if os.fstat(opened.fileno()).st_size < log.read_bytes:  # A test has replaced the file.
            log.read_bytes = 0
        opened.seek(log.read_bytes)
        data = opened.read()
    complete = data[: data.rfind(b"\n") + 1]
    log.read_bytes += len(complete)
    return complete.decode(errors="replace")
