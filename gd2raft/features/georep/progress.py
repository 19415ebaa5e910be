"""Reads how far a brick has been replicated, from the brick itself. Every function here blocks.

A brick closes a changelog every few seconds and names it CHANGELOG.N after that moment. It keeps
only those that contain changes. After sending one, gsyncd sets the brick's `stime` to N-1. While
the brick is idle, programs/changelog_reader.py moves that mark to just before the latest rollover.
"""

import contextlib
import json
import os
import shutil
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote_plus

import msgspec

from gd2raft.core.volumes.schedules import DAY_S
from gd2raft.features.georep import index_expiry
from gd2raft.features.georep.programs.changelog_files import CHANGELOGS, Index, index_paths

PATHS_MAX = 3


class WorkerStatus(msgspec.Struct):
    """The status file that gsyncd keeps for a brick. A count is "N/A" until it is known."""

    worker_status: str = ""
    crawl_status: str = ""
    entry: int | str = 0
    data: int | str = 0
    meta: int | str = 0
    failures: int | str = 0


class Journal(msgspec.Struct, frozen=True):
    """The times of the first and the latest rollover since changelogs were enabled, or 0."""

    first: int = 0
    latest: int = 0


def read_file[T](directory: Path, kind: str, brick: str, suffix: str, type_: type[T]) -> T:
    try:
        text = (directory / f"{kind}_{quote_plus(brick)}{suffix}").read_bytes()
        return msgspec.json.decode(text, type=type_)
    except OSError, msgspec.MsgspecError:
        return type_()


def skipped(directory: Path, brick: str, since: float) -> tuple[int, tuple[str, ...]]:
    """Return how often the worker has given up since a time, and the first files concerned."""
    count = 0
    paths: list[str] = []
    with (
        contextlib.suppress(OSError, ValueError),
        (directory / f"skipped_{quote_plus(brick)}").open() as file,
    ):
        for moment, _, path in (line.strip().partition(" ") for line in file):
            if int(moment) >= int(since):
                count += 1
                paths += [json.loads(path)] if path and len(paths) < PATHS_MAX else []
    return count, tuple(paths)


def was_passive(directory: Path, brick: str) -> bool:
    """Return whether the brick was passive when its worker last ran."""
    return (directory / f"passive_{quote_plus(brick)}").exists()


def is_worker(pid: int, conf: Path) -> bool:
    try:
        words = Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
    except OSError:
        return False
    return b"worker" in words and bytes(conf) in words


def applied_position(brick: str, xattr: str) -> str:
    try:
        return os.getxattr(brick, xattr).decode(errors="replace")
    except OSError:
        return ""


def journal(brick: str) -> Journal:
    """Read the ends of the brick's newest index, which lists every rollover, even an empty one."""
    try:
        index = Index(index_paths(brick)[-1])
        return Journal(index.first(), index.latest())
    except OSError, ValueError, IndexError:
        return Journal()


def rollover_before(brick: str, moment: int) -> int:
    """Return the time of the brick's last rollover before a moment, or 0."""
    paths = index_paths(brick)
    return Index(paths[-1]).latest_before(moment) if paths else 0


def _days(brick: str) -> list[Path]:
    return sorted(Path(brick, CHANGELOGS).glob("[0-9][0-9][0-9][0-9]/*/*"))


def _day_of(moment: float) -> tuple[str, ...]:
    return tuple(time.strftime("%Y %m %d", time.gmtime(moment)).split())


def unsent(brick: str, sent_until: int) -> Iterator[tuple[int, Path]]:
    """Yield the time and path of each changelog that has not been sent, oldest first."""
    for day in _days(brick):
        if day.parts[-3:] >= _day_of(sent_until):
            names = (name.removeprefix("CHANGELOG.") for name in os.listdir(day))
            times = sorted(int(name) for name in names if name.isdigit())
            yield from ((n, day / f"CHANGELOG.{n}") for n in times if n - 1 > sent_until)


def remove_changelogs(brick: str, before: float) -> list[str]:
    """Remove the changelogs and index entries of all days that ended before this time.

    Return what was removed.
    """
    old = [day for day in _days(brick) if day.parts[-3:] < _day_of(before)]
    for day in old:
        shutil.rmtree(day, ignore_errors=True)
    days = [str(day) for day in old if not os.path.lexists(day)]
    if len(days) < len(old):
        return days
    return days + index_expiry.expire(brick, int(before // DAY_S * DAY_S))


def remove_archives(directory: Path, before: float) -> list[Path]:
    """Remove gsyncd's monthly archives of processed changelogs, which nothing reads."""
    removed = []
    for archive in directory.rglob("archive_*.tar"):
        with contextlib.suppress(OSError):
            if archive.stat().st_mtime < before:
                archive.unlink()
                removed.append(archive)
    return removed
