"""Finds the processes that an earlier daemon, or glusterd, left running. This module blocks."""

from collections.abc import Iterator
from typing import NamedTuple

from gd2raft.process import members, procfs, programs
from gd2raft.process.command_line import CommandLine, Places
from gd2raft.process.handle import open_verified
from gd2raft.process.inherited import Inherited
from gd2raft.process.spawn import Spawned, adopted


class Found(NamedTuple):
    """A running process. `notes` lists its members if it is shared."""

    held: Spawned
    online: bool
    notes: members.Notes | None = None


def find_all(places: Places, inherited: Inherited, *, only_shared: bool) -> list[Found]:
    found = [] if only_shared else [Found(adopted(*p), True) for p in programs.find_all(places)]
    names = inherited.brick_names()
    for pid, line in _processes(places, inherited):
        is_shared = members.is_shared(places, line) or (
            inherited.taken_over and members.has_guests(pid, line)
        )
        if (is_shared or not only_shared) and (held := open_verified(pid, line.same_process)):
            online = not line.brick_name or procfs.listens(pid, line.port)
            notes = members.find(places, pid, line, names) if is_shared else None
            found.append(Found(adopted(pid, *held), online, notes))
    return found


def _processes(places: Places, inherited: Inherited) -> Iterator[tuple[int, CommandLine]]:
    yield from (each for each in procfs.running() if places.owns(each[1].pid_file))
    yield from inherited.processes()
