"""Takes statedumps. A GlusterFS process writes its internal state to a file on SIGUSR1."""

import asyncio
import contextlib
import os
import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.machine_notices import unwritable
from gd2raft.queries.built_in import Dump, Dumps, DumpWanted

DIRECTORY = "/var/run/gluster"
"""The compiled-in directory from which a process reads its dump options.

Dumps are written there too, unless server.statedump-path is set.
"""
PATH_OPTION = "server.statedump-path"
OPTIONS_READ_S, DUMP_S, POLL_S = 1.0, 5.0, 0.02


async def dump(context: FeatureContext, volume: model.Volume, arguments: DumpWanted) -> Dumps:
    """Make the selected processes write a dump, of all sections unless some are named."""
    sections = arguments.get("sections", [])
    directory = volume.options.get(PATH_OPTION) or DIRECTORY
    await asyncio.to_thread(_check, directory)
    dumped: list[Dump] = []
    for key in _keys(context, volume, arguments["what"]):
        status = context.processes.status(key)
        if not status.pid:
            continue
        if any(each["pid"] == status.pid for each in dumped):  # One dump covers a shared process.
            dumped.append({"key": key, "pid": status.pid})
            continue
        options = _options_of(status.pid)
        await asyncio.to_thread(_write, options, sections)
        if context.processes.signal(key, signal.SIGUSR1):
            dumped.append({"key": key, "pid": status.pid})
        if sections:
            # The process does not signal when it has read the options.
            await asyncio.sleep(OPTIONS_READ_S)
            options.unlink(missing_ok=True)
    return {"dumps": dumped, "folder": directory}


class _Turn(asyncio.Lock):
    """A process has one file of options, even if it serves several bricks."""

    def __init__(self, _: FeatureContext) -> None:
        super().__init__()


async def read(context: FeatureContext, key: str, section: str) -> str:
    """Return one section of a process's dump, and leave no file behind. Raises OSError."""
    options = _options_of(context.processes.status(key).pid)
    async with context.instance(_Turn), asyncio.timeout(DUMP_S):
        if not context.processes.can_dump(key):
            raise ConnectionError("a statedump could crash the brick's shared process")
        os.makedirs(DIRECTORY, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=DIRECTORY, ignore_cleanup_errors=True) as directory:
            try:
                options.write_text(f"path={directory}\n{section}=yes\n")
                context.processes.signal(key, signal.SIGUSR1)
                while not (text := await context.disks.run(DIRECTORY, _finished_dump, directory)):  # noqa: ASYNC110
                    await asyncio.sleep(POLL_S)
            finally:
                options.unlink(missing_ok=True)
    return text


def _finished_dump(directory: str) -> str:
    dumps = (file.read_bytes() for file in Path(directory).iterdir())
    with contextlib.suppress(FileNotFoundError):  # The process renames the file at its end.
        return os.fsdecode(next((dump for dump in dumps if b"\nDUMP-END-TIME" in dump), b""))
    return ""


def _options_of(pid: int) -> Path:
    return Path(DIRECTORY) / f"glusterdump.{pid}.options"


def _check(directory: str) -> None:
    """Raise QueryFailed if the directory is unusable, because a failed dump is not reported."""
    other = f"or set the option {PATH_OPTION} to another directory"
    if directory != DIRECTORY and not os.path.isdir(directory):
        raise QueryFailed(
            f"the statedump path {directory} is not a directory", f"create it, {other}"
        )
    if trouble := unwritable(directory):
        raise QueryFailed(
            f"the disk of the statedump path {directory} {trouble}", f"fix that, {other}"
        )


def _keys(context: FeatureContext, volume: model.Volume, what: list[str]) -> Iterator[str]:
    if "bricks" in what:
        yield from (b.path for b in context.bricks(volume))
    if "shd" in what:
        yield f"shd/{volume.name}"
    yield from (s.key_for(volume) for s in context.services if s.process_name in what)


def _write(options: Path, sections: list[str]) -> None:
    os.makedirs(options.parent, exist_ok=True)  # Dumps are written there too.
    if sections:
        options.write_text("".join(f"{section}=yes\n" for section in sections))
