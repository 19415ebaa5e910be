"""The files through which the daemon and gsyncd's processes on the primary inform each other.

They are in the directory of gsyncd.conf. The daemon describes the session in launch.json
(monitors.Launch). Each worker reports in worker_BRICK.json (WorkerNotes) and lists what it
gave up on in skipped_BRICK. In a replica or disperse set, it obeys turn_BRICK.json (turns.Turn).
"""

from __future__ import annotations

import json
import logging
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus

from .brick_files import Brick
from .changelog_files import read_mark

UNSUPPORTED_FILE = "unsupported"
UNFINISHED_NOTES = ("removed", "rewrite")
LASTING_NOTES = ("added", "swap", "failed_ns", "failed_mark", "finished", *UNFINISHED_NOTES)
"""The notes about unfinished work, which outlast a pause and a reboot."""
CLEAN_UP = """
read -r _
for mount in "$1"/gsyncd-aux-mount-*; do umount -l "$mount"; rmdir "$mount"; done
rm -rf "$1"/gsyncd-aux-ssh-*
rmdir "$1"
"""


def option(name: str) -> str:
    return sys.argv[sys.argv.index(name) + 1]


def session_file(kind: str, brick: str, suffix: str = "") -> Path:
    return Path(option("-c")).with_name(f"{kind}_{quote_plus(brick)}{suffix}")


def read_json(path: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(path.read_text()))
    except (OSError, ValueError):
        return {}


def launch() -> dict[str, Any]:
    return read_json(Path(option("-c")).with_name("launch.json"))


def note_unsupported(text: str) -> None:
    path = Path(option("-c")).with_name(UNSUPPORTED_FILE)
    if text:
        path.write_text(text)
    else:
        path.unlink(missing_ok=True)


def write_json(path: Path, values: dict[str, Any]) -> None:
    draft = path.with_suffix(".new")
    draft.write_text(json.dumps(values))
    draft.replace(path)


def reset_notes(brick: str) -> None:
    """Forget the process and the faults of a brick's earlier worker."""
    notes = read_json(path := session_file("worker", brick, ".json"))
    write_json(path, {name: notes[name] for name in LASTING_NOTES if name in notes})


@dataclass(frozen=True)
class WorkerNotes:
    """What a worker records about itself.

    `registered` is when the worker began to read the brick's changelogs. `attempts` is above 1
    from a restart until the worker makes progress. `cause` is more exact than `error`, if it is known.
    `unlogged` is the end of the last period with changes that no changelog has recorded. The
    worker has yet to search for such changes from `unsearched` on, unless that is 0.
    `swap` has the gfids and the names of two directories that are being exchanged (names.py).
    The notes from `failed_ns` on are those of status.Unfinished.
    """

    pid: int = 0
    host: str = ""
    registered: int = 0
    attempts: int = 0
    error: str = ""
    cause: str = ""
    cause_is_older: bool = False
    unlogged: int = 0
    unsearched: int = 0
    added: bool = False
    covered_job: str = ""
    swap: tuple[str, ...] = ()
    failed_ns: int = 0
    failed_mark: int = 0
    rewrite: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()
    finished: tuple[int, ...] = ()

    def why_exited(self) -> str:
        """Return the latest failure. The cause that an earlier worker found must not hide it."""
        if self.cause and self.cause_is_older:
            return f"{self.error}; before that: {self.cause}"
        return self.cause or self.error or "without an error message"


class Notes(logging.Handler):
    """Records what gsyncd reports only in its log."""

    def __init__(self, brick: Brick) -> None:
        super().__init__()
        self.brick, self._has_explained = brick, False
        self.path = session_file("worker", brick.path, ".json")
        known = {field.name for field in fields(WorkerNotes)}
        stored: Any = {name: value for name, value in read_json(self.path).items() if name in known}
        self.state, self._lock = WorkerNotes(**stored), threading.RLock()
        host = option("--resource-remote").rpartition("@")[2]
        attempts = max(self.state.attempts, 1) + 1 if self.state.pid else 1
        self.update(pid=os.getpid(), host=host, registered=0, attempts=attempts)

    def update(self, **values: Any) -> None:
        with self._lock:
            self.state = replace(self.state, **values)
            write_json(self.path, vars(self.state))

    def add_unfinished(self, note: str, gfids: Iterable[str]) -> None:
        """Add files to one of the UNFINISHED_NOTES, and record the time and the progress mark."""
        known = set(getattr(self.state, note))
        if new := set(gfids) - known:
            mark = read_mark(self.brick.path, launch()["xattr_prefix"])
            self.update(**{note: sorted(known | new)}, failed_ns=time.time_ns(), failed_mark=mark)

    def explain(self, cause: str) -> None:
        """Record why this worker is about to exit, which gsyncd's own error would not say."""
        self._has_explained = True
        self.update(cause=cause, cause_is_older=False)

    def progressed(self) -> None:
        """Record that the worker has done its work, which alone ends an earlier fault."""
        if self.state.attempts or self.state.error:
            self.update(attempts=0, error="", cause="")

    def skip(self, path: str = "", reason: str = "") -> None:
        """Record that a change was given up on."""
        what = f" {json.dumps(printable(f'{path} ({reason})'))}" if path else ""
        with session_file("skipped", self.brick.path).open("a") as file:
            file.write(f"{int(time.time())}{what}\n")

    def emit(self, record: logging.LogRecord) -> None:
        if record.levelno < logging.ERROR:
            return
        text = record.getMessage()
        if text.startswith("command returned error"):  # Its command line would hide the cause.
            program, code = text.partition("cmd=")[2].split(" ")[0], text.rpartition("error=")[2]
            text = f"{program} exited with code {code.rstrip('}]')}"
        error = record.exc_info[1] if record.exc_info else None
        text = f"{type(error).__name__}: {error}" if error else text
        text = printable(self.brick.with_paths(text))
        self.update(error=text, cause_is_older=not self._has_explained)


def printable(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()[:500]


def use_private_directory() -> None:
    """Put gsyncd's mount and ssh socket in a directory that is removed even after a SIGKILL."""
    tempfile.tempdir = tempfile.mkdtemp(prefix="gd2geo-", dir="/run")  # Socket paths are limited.
    reader, _open_until_exit = os.pipe()
    subprocess.Popen(
        ["sh", "-c", CLEAN_UP, "clean-up", tempfile.tempdir],
        stdin=reader,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        start_new_session=True,
    )
    os.close(reader)
