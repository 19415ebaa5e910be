"""Finds out what a shared process serves, and stores what /proc cannot tell.

The command line of a shared process names only its first member, which may have left long ago. Its
open files are always right: a brick keeps its directory open, and a self-heal daemon keeps one pid
file open for each volume. Our notes add the key and the spec with which each member was attached.
These functions block.
"""

import contextlib
import hashlib
import os
import re
import shutil
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import msgspec

from gd2raft.durable_files import write_atomically
from gd2raft.process import procfs
from gd2raft.process.command_line import BRICK_MUX, SELF_HEAL, CommandLine, Launch, Places

_FIRST_HANDLES = "/.glusterfs/00"
"""A brick keeps this directory open, which distinguishes it from other open directories."""
_HEAL_PID_FILE = re.compile(r"/shd/([^/]+)/\1-shd\.pid$")


class Note(msgspec.Struct, frozen=True, kw_only=True):
    """One member. `held` is the file that the process keeps open for it.

    The other fields are empty for a member that glusterd attached, until it is first wanted.
    """

    held: str
    pid_file: str = ""
    volfile_id: str = ""
    identity: str = ""
    settings: str = ""


class Notes(msgspec.Struct, kw_only=True):
    """The members of one process, by key.

    `settings` are those with which the process started. `stuck` lists the files of former members
    that the process never closed. `first_has_left` is about the brick with which it started.
    """

    settings: str | None = None
    members: dict[str, Note] = {}
    stuck: list[str] = []
    first_has_left: bool = False


def note_of(launch: Launch, held: str, pid_file: str) -> Note:
    return Note(
        held=held,
        pid_file=pid_file,
        volfile_id=launch.volfile_ids[0] if launch.volfile_ids else launch.key,
        identity=identity_of(launch),
        settings=launch.sharing.settings if launch.sharing else "",
    )


def identity_of(launch: Launch) -> str:
    generation = launch.sharing.generation if launch.sharing else ""
    return hashlib.sha256(repr((launch.identity, generation)).encode()).hexdigest()[:32]


def notes_file(places: Places, pid: int, line: CommandLine) -> Path:
    digest = hashlib.sha256(os.fsencode(repr(line.words[1:]))).hexdigest()[:12]
    return Path(places.shared, "notes", f"{pid}-{digest}.json")


def save(path: Path, notes: Notes) -> None:
    write_atomically(path, msgspec.json.encode(notes))


def load(path: Path) -> Notes | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=Notes)
    except OSError, msgspec.DecodeError:
        return None


def forget_all(rundir: str) -> None:
    """Remove all notes, because another daemon attaches and detaches members from now on."""
    shutil.rmtree(Path(rundir, "shared", "notes"), ignore_errors=True)


def is_shared(places: Places, line: CommandLine) -> bool:
    """Return whether the process was started to serve several bricks or volumes."""
    if BRICK_MUX in line.words or line.pid_file.startswith(f"{places.shared}/"):
        return True
    return SELF_HEAL in line.words and places.inherits(line.pid_file)


def has_guests(pid: int, line: CommandLine) -> bool:
    """Return whether glusterd attached bricks to a process that was started for a single one."""
    return line.key.startswith("/") and bool(bricks_in(pid) - {os.path.realpath(line.key)})


def bricks_in(pid: int) -> set[str]:
    """Return the directories of the bricks that a process serves, with symbolic links resolved."""
    files = set(procfs.open_files(pid).values())
    return {path for path in files if path + _FIRST_HANDLES in files}


def bricks_of(pid: int, line: CommandLine, paths: Iterable[str]) -> set[str]:
    """Return those of `paths` that a brick process serves."""
    if BRICK_MUX not in line.words and not has_guests(pid, line):
        return {line.brick_name}.intersection(paths)
    served = bricks_in(pid)
    return {path for path in paths if os.path.realpath(path) in served}


def find(places: Places, pid: int, line: CommandLine, names: Mapping[str, str]) -> Notes:
    """Return the notes of a running process, corrected by what it serves now."""
    notes = load(notes_file(places, pid, line)) or Notes()
    noted = {note.held: (key, note) for key, note in notes.members.items()}
    found = _held_by_bricks(pid, names) if line.brick_name else _held_by_healer(pid, places)
    notes.members = dict(
        noted.get(note.held, (key, note)) for key, note in found if note.held not in notes.stuck
    )
    return notes


def _held_by_bricks(pid: int, names: Mapping[str, str]) -> Iterator[tuple[str, Note]]:
    return ((names.get(path, path), Note(held=path)) for path in sorted(bricks_in(pid)))


def _held_by_healer(pid: int, places: Places) -> Iterator[tuple[str, Note]]:
    resolved = f"{os.path.realpath(places.glusterd_run)}/shd/"  # /var/run is a link.
    for path in sorted(set(procfs.open_files(pid).values())):
        if found := _HEAL_PID_FILE.search(path):
            key = f"shd/{found[1]}"
            pid_file = path.replace(resolved, f"{places.glusterd_run}/shd/")
            yield key, Note(held=path, pid_file=pid_file, volfile_id=key)


def running_bricks(places: Places) -> Iterator[tuple[int, CommandLine]]:
    """Yield every brick on this machine with its process, whichever daemon started it."""
    for pid, line in procfs.bricks():
        notes = load(notes_file(places, pid, line))
        if notes is not None:
            ids = {key: note.volfile_id for key, note in notes.members.items()}
        elif BRICK_MUX in line.words:
            ids = dict.fromkeys(bricks_in(pid), "a shared process")
        else:
            ids = {line.brick_name: line.volfile_id}
        for path, volfile_id in ids.items():
            yield pid, msgspec.structs.replace(line, brick_name=path, volfile_id=volfile_id)


def write_pid_file(path: str, pid: int) -> None:
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(f"{pid}\n")


def remove_pid_file(path: str, pid: int) -> None:
    """Remove a pid file unless it names another process by now."""
    if path and procfs.read_pid_file(path) in (0, pid):
        with contextlib.suppress(OSError):
            os.unlink(path)
