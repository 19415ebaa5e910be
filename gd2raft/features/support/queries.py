"""The queries with which a peer describes its software and returns the end of a log."""

import asyncio
import os
import platform
from pathlib import Path

import msgspec

import gd2raft
from gd2raft.feature_context import FeatureContext
from gd2raft.features.support.redaction import redact, volume_secrets
from gd2raft.gluster.diagnostics.query import PeerQuery, QueryFailed
from gd2raft.process import installed

LOGS_MAX = 500
TAIL_BYTES = 1 << 20


class System(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """A peer's software, and the names of its current logs with the most recent first."""

    gd2raft: str
    python: str
    kernel: str
    distribution: str
    glusterfs: str
    logs: list[str]


class LogName(msgspec.Struct, frozen=True):
    name: str


class LogTail(msgspec.Struct, frozen=True, kw_only=True):
    """The end of a log, without secrets. `complete` is false if earlier lines were left out."""

    text: str
    complete: bool


def _logs(context: FeatureContext) -> dict[str, Path]:
    """Find the logs by name. Rotated logs and symbolic links are left out."""
    directory = context.mounts.logdir
    found = []
    for path in directory.rglob("*.log"):
        try:
            if path.is_file() and not path.is_symlink():
                found.append((path.stat().st_mtime, path))
        except OSError:
            continue
    return {str(p.relative_to(directory)): p for _, p in sorted(found, reverse=True)[:LOGS_MAX]}


def _distribution() -> str:
    try:
        return platform.freedesktop_os_release().get("PRETTY_NAME", "")
    except OSError:
        return ""


async def _system(context: FeatureContext, arguments: object) -> System:
    return System(
        gd2raft=gd2raft.__version__,
        python=platform.python_version(),
        kernel=f"{platform.release()} {platform.machine()}",
        distribution=_distribution(),
        glusterfs=await asyncio.to_thread(installed.version),
        logs=list(await asyncio.to_thread(_logs, context)),
    )


async def _log(context: FeatureContext, asked: LogName) -> LogTail:
    return await asyncio.to_thread(_tail, context, asked.name, volume_secrets(context.view()))


def _tail(context: FeatureContext, name: str, secrets: set[str]) -> LogTail:
    if (path := _logs(context).get(name)) is None:
        raise QueryFailed(f"the peer has no log named {name[:200]}", "list the peer's logs again")
    try:
        with path.open("rb") as file:
            start = max(0, os.fstat(file.fileno()).st_size - TAIL_BYTES)
            file.seek(start)
            data = file.read(TAIL_BYTES)
    except OSError as error:
        raise QueryFailed(f"cannot read {path}: {error.strerror}", "check the log's disk") from None
    # A partial first line could hold a secret without the words by which it is recognized.
    data = data.partition(b"\n")[2] if start else data
    return LogTail(text=redact(data.decode(errors="replace"), secrets), complete=not start)


SYSTEM = PeerQuery("support-system", _system)
LOG = PeerQuery("support-log", _log, LogName)
