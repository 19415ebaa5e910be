"""`gluster system:: copy file /PATH` copies a file in glusterd's directory to every peer."""

import asyncio
import stat
from pathlib import Path

import msgspec

from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.durable_files import write_durably
from gd2raft.feature_context import FeatureContext
from gd2raft.features.peer_helpers.broadcast import check_owns_workdir, on_online_peers
from gd2raft.gluster.diagnostics.query import Answer, PeerAction, QueryFailed
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.wire import Values

NUMBER = 37
COPY_S = 30.0
BYTES_MAX = 2 << 20
"""The encoded file must fit into one message of the peer RPC."""
OF_ONE_PEER = ("glusterd.info", "peers", "vols", "ss_brick")
"""Overwriting these with another peer's version would damage a brick or `takeover undo`."""


class File(msgspec.Struct, frozen=True):
    name: str
    content: bytes
    mode: int


async def copy_file(call: GlusterCall) -> Values:
    try:
        file = await asyncio.to_thread(_read, call.text("source"))
    except QueryFailed as error:
        raise Refusal(str(error)) from None
    await on_online_peers(call, STORE, file, COPY_S)
    return {}


def _read(name: str) -> File:
    try:
        path = _place(name)
        status = path.stat()
        if not stat.S_ISREG(status.st_mode):
            raise QueryFailed(f"Source file is not a regular file. Name a file in {WORKDIR}")
        if status.st_size > BYTES_MAX:
            raise QueryFailed(f"{path} is larger than {BYTES_MAX >> 20} MiB; copy it with scp")
        return File(name, path.read_bytes(), status.st_mode & 0o777)
    except FileNotFoundError:
        raise QueryFailed(
            f"Source file does not exist in {WORKDIR}. Give its path below that directory"
        ) from None
    except OSError as error:
        raise QueryFailed(f"cannot read {name[:200]} in {WORKDIR}: {error.strerror}") from error


async def _store(context: FeatureContext, file: File) -> Answer:
    check_owns_workdir(context)
    try:
        await asyncio.to_thread(_write, file)
    except OSError as error:
        raise QueryFailed(
            f"cannot write {file.name} in {WORKDIR}: {error.strerror}; check that disk, and "
            "repeat the command"
        ) from error
    return {}


def _write(file: File) -> None:
    path = _place(file.name)
    path.parent.mkdir(parents=True, exist_ok=True)
    # The source is among the destinations, and its owner and times should not change.
    if not (path.is_file() and path.read_bytes() == file.content):
        write_durably(path, file.content)
    path.chmod(file.mode & 0o777)


def _place(name: str) -> Path:
    workdir = Path(WORKDIR).resolve()
    path = (workdir / name.lstrip("/")).resolve()
    if workdir not in path.parents:
        raise QueryFailed(f"Source file is outside of {WORKDIR} directory. Name a file inside it")
    if path.relative_to(workdir).parts[0] in OF_ONE_PEER:
        raise QueryFailed(f"{path} is not copied, because every peer must keep its own version")
    return path


STORE = PeerAction("helper-store-file", _store, File)
PROCEDURE = Procedure(copy_file, changes=True)
