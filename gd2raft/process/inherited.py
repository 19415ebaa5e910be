"""Finds the processes that glusterd started before the takeover, so that they can keep running.

They are found through glusterd's pid files. Their command lines differ from ours and cannot be
compared with a spec. The spec that applies when a process is first seen is saved instead, and the
process is replaced with our own once the spec changes.

The directory of these notes, inside rundir, shows that there was a takeover. Like the processes, it
disappears at reboot. This module only reads and writes small files.
"""

import hashlib
import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from gd2raft.process import procfs
from gd2raft.process.command_line import CommandLine, Launch, Places, option_of

DIRECTORY = "from-glusterd"
ELSEWHERE = "elsewhere"
"""The note that lists the volumes without a brick on this peer."""
BRICKS = "bricks"
"""The note that lists the paths of this peer's bricks."""


def begin(rundir: Path, elsewhere: Iterable[str], bricks: Iterable[str] = ()) -> None:
    """Mark the processes that glusterd left running as inherited."""
    (rundir / DIRECTORY).mkdir(parents=True, exist_ok=True)
    (rundir / DIRECTORY / BRICKS).write_bytes(os.fsencode("\0".join(bricks)))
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
        if self._notes.is_dir():
            yield from (
                each for each in procfs.running() if self._places.inherits(each[1].pid_file)
            )

    def brick_names(self) -> dict[str, str]:
        """Map the directory of each brick, with symbolic links resolved, to the brick's path."""
        try:
            paths = os.fsdecode((self._notes / BRICKS).read_bytes()).split("\0")
        except FileNotFoundError:
            return {}
        return {os.path.realpath(path): path for path in paths if path}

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
