"""The events of a run as text, and the search for those of them that matter for a failure."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.admin import events
from bench.admin.events import Event, Kind
from bench.rig.waiting import NotDone


class Trace(NamedTuple):
    """The seed determines what the writers do."""

    seed: int
    events: tuple[Event, ...]

    def lines(self) -> list[str]:
        return [f"seed {self.seed}", *map(str, self.events)]

    def save(self, path: Path) -> None:
        path.write_text("".join(f"{line}\n" for line in self.lines()))


def parse(lines: Iterable[str], origin: str) -> Trace:
    """Raises NotDone. Empty lines and comments are skipped."""
    seed = None
    found = []
    for number, line in enumerate(lines, 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        try:
            if seed is None:
                seed = int(line.removeprefix("seed "))
            else:
                found.append(events.parse(line))
        except ValueError as error:
            wanted = "seed NUMBER" if seed is None else "SERVER EVENT [ARGUMENTS]"
            raise NotDone(f"line {number} of {origin} is not `{wanted}`: {error}") from None
    if seed is None:
        raise NotDone(f"{origin} is empty; a trace begins with `seed NUMBER`")
    return Trace(seed, tuple(found))


def load(path: Path) -> Trace:
    try:
        return parse(path.read_text("utf-8-sig", "replace").splitlines(), str(path))
    except OSError as error:
        raise NotDone(f"cannot read the trace {path}: {error.strerror}") from None


Groups = list[list[Event]]


def _flat(groups: Groups) -> list[Event]:
    return [event for group in groups for event in group]


def _related(groups: Groups, subject: str) -> Groups:
    """Leave out what concerns only volumes that are neither the subject nor its origins."""
    wanted = {subject}
    for _ in groups:
        named = [event.names() for event in _flat(groups) if event.names() & wanted]
        if (found := wanted.union(*named)) == wanted:
            break
        wanted = found
    return [g for g in groups if any(not e.names() or e.names() & wanted for e in g)]


def cut(
    whole: Sequence[Event], subject: str, still_fails: Callable[[list[Event]], bool], replays: int
) -> list[Event]:
    """Return the shortest part of a failing trace that was found with this many replays.

    A replay takes minutes, so the likeliest large cuts come first: other volumes, then the events
    that name no volume. After that, ever smaller runs of events are left out.
    """
    groups = events.grouped(whole)
    tried = {tuple(whole)}

    def attempt(candidate: Groups) -> bool:
        nonlocal groups
        shorter = _flat(candidate)
        if len(tried) > replays or tuple(shorter) in tried:
            return False
        tried.add(tuple(shorter))
        if fails := still_fails(shorter):
            groups = candidate
        return fails

    if subject:
        attempt(_related(groups, subject))
    attempt([g for g in groups if any(e.names() or e.command == "device add" for e in g)])
    attempt([g for g in groups if g[0].kind is not Kind.JUDGE])
    size = len(groups) // 2
    while size:
        end = len(groups)
        while end > 0:
            start = max(0, end - size)
            attempt(groups[:start] + groups[end:])
            end = start
        size //= 2
    return _flat(groups)
