"""Finds the processes that glusterd started before the takeover, so that they can keep running.

They are found through glusterd's pid files. Their command lines differ from ours and cannot be
compared with a spec. The spec that applies when a process is first seen is saved instead, and the
process is replaced with our own once the spec changes.

The directory of these notes, inside rundir, shows that there was a takeover. Like the processes, it
disappears at reboot. This module only reads and writes small files.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec

from gd2raft.process import procfs
from gd2raft.process.command_line import CommandLine, Launch, Places, option_of

DIRECTORY = "from-glusterd"
ELSEWHERE = "elsewhere"
"""The note that lists the volumes without a brick on this peer."""


def begin(rundir: Path, elsewhere: Iterable[str]) -> None:
    """Mark the processes that glusterd left running as inherited."""
    (rundir / DIRECTORY).mkdir(parents=True, exist_ok=True)
    (rundir / DIRECTORY / ELSEWHERE).write_text("\n".join(elsewhere))


def replace(rundir: Path, key: str) -> None:
    """Mark an inherited process for replacement, whatever its spec is."""
    (rundir / DIRECTORY / _note_of(key)).write_text("replace")


def _note_of(key: str) -> str:
    return hashlib.sha256(key.encode()).hexdigest()[:32]


class Inherited:
    """The processes inherited from glusterd. There are none if the notes directory is missing."""

    def __init__(self, places: Places) -> None:
        self._places = places
        self._notes = Path(places.rundir) / DIRECTORY
        note = self._notes / ELSEWHERE
        self.taken_over = note.exists()
        """Whether this peer was taken over since the machine booted."""
        self.elsewhere = tuple(note.read_text().split()) if self.taken_over else ()
        """Volumes for which glusterd ran services on this peer although it had none of their
        bricks.
        """

    def processes(self) -> Iterator[tuple[int, CommandLine]]:
        """Yield each inherited process with the pid file through which it was found.

        A self-heal daemon that serves several volumes is yielded once for each volume's pid file.
        """
        if not self._notes.is_dir():
            return
        shared: dict[int, list[Path]] = {}
        for path in Path(self._places.glusterd_run).glob("shd/*/*-shd.pid"):
            shared.setdefault(procfs.read_pid_file(str(path)), []).append(path)
        for pid, line in procfs.running():
            if not self._places.inherits(line.pid_file):
                continue
            if pid not in shared:
                yield pid, line
            for path in shared.get(pid, ()):
                served = f"shd/{path.parent.name}"
                yield pid, msgspec.structs.replace(line, pid_file=str(path), volfile_id=served)

    def is_as(self, line: CommandLine, launch: Launch) -> bool:
        """Return whether the process matches the launch, as far as that can be determined."""
        if line.brick_name and not self._is_brick(line, launch):
            return False
        digest = hashlib.sha256(repr(launch.identity).encode()).hexdigest()
        note = self._notes / _note_of(launch.key)
        try:
            return note.read_text() == digest
        except FileNotFoundError:
            note.write_text(digest)
            return True

    def _is_brick(self, line: CommandLine, launch: Launch) -> bool:
        peer = option_of(line.words, "*-posix.glusterd-uuid=")
        return line.volfile_id in launch.volfile_ids and peer == launch.identity[-1]
