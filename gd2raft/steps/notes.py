"""Undo notes, which save the previous state to disk before a step changes anything.

Each step of a transaction has one note, named after the transaction, in undo/ in the daemon's state
directory. An undo restores what the note records and then removes it, regardless of who requests
the undo or when. If there is no note, nothing was changed and the undo does nothing. The daemon
removes the notes of finished transactions (see transaction/undo_worker.py).
"""

import asyncio
import hashlib
import os
from collections.abc import Sequence
from pathlib import Path

import msgspec

from gd2raft.durable_files import create_durably
from gd2raft.steps.step import StepContext, StepFailed

DIRECTORY = "undo"


def write(context: StepContext, what: str, note: msgspec.Struct) -> None:
    """Save `note` for the undo, or raise StepFailed.

    `what` distinguishes this step from the others in its transaction. An existing note is kept,
    because the step is then running a second time and would record its own changes.
    """
    # A partly written note is ignored, because nothing was changed after it.
    try:
        if read(context, what, type(note)) is None:
            create_durably(path_of(context, what), msgspec.json.encode(note))
    except OSError as error:
        raise StepFailed(
            f"cannot record how to undo this command, because {context.localstatedir / DIRECTORY} "
            f"cannot be written: {error.strerror}",
            hint="free space on that disk, or mount it writable",
        ) from error


def read[N: msgspec.Struct](context: StepContext, what: str, type_: type[N]) -> N | None:
    """Return the step's note, or None if it is missing or incomplete and so nothing was changed."""
    try:
        data = path_of(context, what).read_bytes()
        return msgspec.json.decode(data, type=type_)
    except FileNotFoundError, NotADirectoryError, msgspec.MsgspecError:
        return None


def remove(context: StepContext, what: str) -> None:
    path_of(context, what).unlink(missing_ok=True)


def path_of(context: StepContext, what: str) -> Path:
    name = hashlib.sha256(what.encode()).hexdigest()[:24]
    return context.localstatedir / DIRECTORY / f"{context.transaction}-{name}.json"


class NotesOnDisk:
    """Access to all of this peer's notes, for cleaning up old ones.

    Notes are removed in a thread, because unlinking a file that was fsynced may block on the disk.
    """

    def __init__(self, localstatedir: Path) -> None:
        self._directory = localstatedir / DIRECTORY

    def list(self) -> Sequence[str]:
        try:
            return os.listdir(self._directory)
        except FileNotFoundError, NotADirectoryError:
            return []

    async def remove(self, names: Sequence[str]) -> None:
        def work() -> None:
            for name in names:
                (self._directory / name).unlink(missing_ok=True)

        await asyncio.to_thread(work)
