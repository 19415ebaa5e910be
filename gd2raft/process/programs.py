"""Starts and adopts supervised programs other than glusterfs and glusterfsd.

The command line of such a program does not show which daemon started it, and the program may even
rewrite it. A note in the run directory therefore identifies the process by its pid and start time.
Every function here blocks briefly.
"""

import os
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec

from gd2raft.process.command_line import CommandLine, Launch, Places
from gd2raft.process.pidfd import pidfd_open

GATE = 'read -r _ && exec "$@" </dev/null'
"""Holds the program back until its note is written. If the daemon dies first, it never runs."""

Execute = Callable[[list[str], list[tuple[object, ...]]], int]
Held = tuple[int, int, CommandLine]
"""The pid of a running program, a pidfd that the caller must close, and how it was started."""


class Note(msgspec.Struct, frozen=True):
    pid: int
    started: str
    line: CommandLine


def start(launch: Launch, line: CommandLine, execute: Execute) -> Held:
    """Start the program of `line` with its output in the log file. Raises OSError."""
    note = Path(launch.pid_file)
    note.parent.mkdir(parents=True, exist_ok=True)
    reader, writer = os.pipe()
    with open(reader, "rb"), open(writer, "wb", buffering=0) as gate:
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
        files: list[tuple[object, ...]] = [
            (os.POSIX_SPAWN_DUP2, reader, 0),
            (os.POSIX_SPAWN_OPEN, 1, line.log_file, flags, 0o600),
            (os.POSIX_SPAWN_DUP2, 1, 2),
        ]
        pid = execute(["/bin/sh", "-c", GATE, launch.key, line.words[0], *line.words[2:]], files)
        try:
            note.touch(0o600)
            note.write_bytes(msgspec.json.encode(Note(pid, _start_time(pid), line)))
            pidfd = pidfd_open(pid)
        except OSError:
            gate.close()
            os.waitpid(pid, 0)
            raise
        gate.write(b"\n")
    return pid, pidfd, line


def find(note_file: str) -> Held | None:
    """Return the process that the note describes, or None if it no longer runs."""
    try:
        note = msgspec.json.decode(Path(note_file).read_bytes(), type=Note)
        pidfd = pidfd_open(note.pid)
    except OSError, msgspec.MsgspecError:
        return None
    if _start_time(note.pid) == note.started:  # Otherwise the pid has been reused.
        return note.pid, pidfd, note.line
    os.close(pidfd)
    return None


def find_all(places: Places) -> Iterator[Held]:
    """Yield the running programs that a daemon with this run directory started."""
    notes = sorted(Path(places.program_notes).glob("*.json"))
    return filter(None, (find(str(note)) for note in notes))


def _start_time(pid: int) -> str:
    """Return the boot id and the clock tick at which a process started, or "" if it has exited."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return ""
    return "" if fields[0] == b"Z" else f"{boot}/{fields[19].decode()}"
