"""What glusterd started on this peer before gd2raft took it over: found by glusterd's pid files, and
left running.

Its command lines aren't ours, so they can't be compared with what is wanted. What is wanted when a
process is first met is noted instead; once that is something else, the process is replaced by one
of ours. The folder of these notes, below rundir, says that there was a takeover: like the processes
themselves it is gone after a boot. Reads and writes small files; starts and ends nothing.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec

from gd2raft.process import procfs
from gd2raft.process.command_line import CommandLine, Launch, Places, option_of

FOLDER = "from-glusterd"
ELSEWHERE = "elsewhere"
"""The note with the volumes that had no brick on this peer."""


def begin(rundir: Path, elsewhere: Iterable[str]) -> None:
    """From now on what glusterd has left is inherited."""
    (rundir / FOLDER).mkdir(parents=True, exist_ok=True)
    (rundir / FOLDER / ELSEWHERE).write_text("\n".join(elsewhere))


def replace(rundir: Path, key: str) -> None:
    """This process of glusterd's is not as wanted, whatever is wanted."""
    (rundir / FOLDER / _note_of(key)).write_text("replace")


def _note_of(key: str) -> str:
    return hashlib.sha256(key.encode()).hexdigest()[:32]


class Inherited:
    """Without the folder of notes nothing is inherited."""

    def __init__(self, places: Places) -> None:
        self._places = places
        self._notes = Path(places.rundir) / FOLDER
        note = self._notes / ELSEWHERE
        self.taken_over = note.exists()
        """Since this machine was started."""
        self.elsewhere = tuple(note.read_text().split()) if self.taken_over else ()
        """Volumes that glusterd ran services for on this peer, which had no brick of them."""

    def processes(self) -> Iterator[tuple[int, CommandLine]]:
        """Each with the pid file that it was found by.

        One self-heal daemon may serve several volumes; each has a pid file that names it.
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
        """Does the process do what is wanted, as far as it can be told?"""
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
