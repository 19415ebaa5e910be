"""Stores the attempts of a benchmark as lines of JSON, from which its results are generated.

Attempts are only ever appended. This file must not know what is measured.
"""

import argparse
import datetime
import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from pathlib import Path

import msgspec

from bench.common import report
from bench.rig.waiting import NotDone

QUOTED_MAX = 240


class Record(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The origin of an attempt. Each benchmark adds its own fields in a subclass."""

    commit: str
    seed: int | None = None
    began: str = ""
    machine: str = ""
    glusterfs: str = ""


def now() -> str:
    return datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds")


def published(name: str) -> Path:
    """Return the file from which the section `name` of the result pages is generated."""
    return report.RESULTS / f"{name}.jsonl"


def load[R: Record](path: Path, kind: type[R]) -> list[R]:
    try:
        return msgspec.json.Decoder(kind).decode_lines(path.read_bytes())
    except (OSError, msgspec.DecodeError) as error:
        raise NotDone(f"cannot read attempts from {path}: {error}") from None


def append(path: Path, attempts: Iterable[Record]) -> None:
    try:
        with path.open("ab") as file:
            file.write(msgspec.json.Encoder().encode_lines(list(attempts)))
    except OSError as error:
        raise NotDone(f"cannot store attempts in {path}: {error.strerror}") from None


def add_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that say where attempts are stored, including --write-docs."""
    add = parser.add_mutually_exclusive_group().add_argument
    add("--records", type=Path, metavar="FILE", help="store attempts there, and resume from it")
    add(
        "--write-docs",
        action="store_true",
        help="store attempts in bench/results, resume from them, and write their page",
    )
    add("--render", nargs="+", type=Path, metavar="FILE", help="only report stored attempts")


class Log[R: Record]:
    """The attempts that a command reports: those in the files that it names, and its own."""

    def __init__(self, name: str, kind: type[R], options: argparse.Namespace) -> None:
        self._path: Path | None = published(name) if options.write_docs else options.records
        self.attempts: list[R] = []
        self.add()  # A file that cannot be written must fail before the run.
        for path in [self._path] if self._path else options.render or ():
            self.attempts += load(path, kind)
        if options.render and not self.attempts:
            raise NotDone(f"{options.render[0]} contains no attempts")

    def add(self, *attempts: R) -> None:
        if self._path:
            append(self._path, attempts)
        self.attempts.extend(attempts)


def grouped[R: Record, K: Hashable](
    attempts: Iterable[R], key: Callable[[R], K]
) -> dict[K, list[R]]:
    """Group attempts in the order in which each key first appears."""
    groups: dict[K, list[R]] = {}
    for attempt in attempts:
        groups.setdefault(key(attempt), []).append(attempt)
    return groups


def origin(name: str, attempts: Sequence[Record]) -> list[str]:
    """Return sentences that say when and where the attempts ran."""
    days = sorted(each.began[:10] for each in attempts)
    period = " to ".join(dict.fromkeys([days[0], days[-1]]))
    machines = sorted({each.machine.partition(", Python")[0] for each in attempts if each.machine})
    return [
        f"{period}. [The stored attempts](results/{name}.jsonl) have every cell, with its commit and seed.",
        *(f"{machine}." for machine in machines),
    ]


def portable(text: str) -> str:
    """Remove the checkout's path, temporary directories and invalid characters from a message.

    >>> portable("cannot read /dev/shm/gd2-x1/brick/a")
    'cannot read .../brick/a'
    """
    text = re.sub(r"(/var/tmp|/tmp|/dev/shm)/[\w.-]+", "...", text.replace(f"{report.ROOT}/", ""))
    return text.encode(errors="backslashreplace").decode()


def quoted(text: str) -> str:
    """Return the beginning of a message as literal text for Markdown."""
    line = " ".join(text.replace("`", "'").split())
    return f"`{line[:QUOTED_MAX]}{'...' * (len(line) > QUOTED_MAX)}`"
