"""Makes the logs available under glusterd's names, and writes cmd_history.log."""

import contextlib
import datetime
import glob
import os
from collections.abc import Iterator
from pathlib import Path

DAEMON_LOG, HISTORY = "glusterd.log", "cmd_history.log"
FORMER = ".before-gd2raft"
"""The suffix for a log that a process of glusterd wrote before one of ours took its place."""
_PATTERNS = ("*.log", "bricks/*.log", "snaps/*/*.log")


def link(own: Path, daemon_log: str, theirs: Path) -> None:
    """Link each log in our directory into glusterd's. Raises OSError."""
    with contextlib.suppress(FileNotFoundError):
        if own.samefile(theirs):
            return
    for name in _logs(own):
        place = f"{theirs}/{DAEMON_LOG if name == daemon_log else name}"
        if not os.path.islink(place):
            _link(own / name, Path(place))


def unlink(own: Path, theirs: Path) -> None:
    """Remove our links, so that a returning glusterd does not write through them."""
    for place in map(theirs.joinpath, _logs(theirs)):
        if place.is_symlink() and place.readlink().is_relative_to(own):
            place.unlink()


def _logs(directory: Path) -> Iterator[str]:
    for pattern in _PATTERNS:
        yield from glob.glob(pattern, root_dir=directory, include_hidden=True)


def _link(file: Path, place: Path) -> None:
    if place.exists():
        former = place.with_name(place.name + FORMER)
        # A process that was inherited from glusterd may still write to the file.
        if former.exists() or place.stat().st_mtime >= file.stat().st_mtime:
            return
        place.rename(former)
    place.parent.mkdir(parents=True, exist_ok=True)
    place.symlink_to(file)


def history_line(now: datetime.datetime, command: str, failure: str | None) -> str:
    """Format a line of cmd_history.log as glusterd does.

    >>> now = datetime.datetime(2024, 5, 6, 7, 8, 9, tzinfo=datetime.UTC)
    >>> history_line(now, "volume start v", "Volume v\\ndoes not exist")
    '[2024-05-06 07:08:09.000000 +0000]  : volume start v : FAILED : Volume v does not exist\\n'
    """
    outcome = "SUCCESS" if failure is None else f"FAILED : {failure}".removesuffix(" : ")
    text = " ".join(f"{command} : {outcome}".splitlines())
    return f"[{now:%Y-%m-%d %H:%M:%S.%f %z}]  : {text}\n"


def append_history(directory: Path, line: str) -> None:
    """Append a line. The file is reopened each time, so logrotate needs no signal. Raises OSError."""
    directory.mkdir(parents=True, exist_ok=True)
    flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC
    with os.fdopen(os.open(directory / HISTORY, flags, 0o600), "wb") as file:
        file.write(line.encode(errors="backslashreplace"))
