"""Asks the workers of a session to send files again, and waits until they have (programs/resend.py)."""

import asyncio
import itertools
import json
import os
import uuid
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote_plus

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import status, tools
from gd2raft.features.georep.commands.common import UUID
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.status import Which
from gd2raft.features.georep.workers import monitor_of
from gd2raft.gluster.diagnostics.query import QueryFailed, VolumeAction

BATCH_PATHS_MAX, POLL_S = 500, 1.0


class Request(Which, frozen=True):
    """Without any Work, it only asks whether the request `id` is done. Paths are in hexadecimal."""

    id: str
    bricks: list[str]
    paths: list[str] = []
    since: int = 0


class Work(msgspec.Struct, frozen=True):
    """The files to send, and the time since which to send every hidden change, or 0."""

    paths: list[str]
    since: int


class Pending(msgspec.Struct, frozen=True):
    count: int


def _hand_to_workers(monitor: Monitor, request: Request) -> Pending:
    paths = [os.fsdecode(bytes.fromhex(each)) for each in request.paths]
    own = (brick.path for brick in monitor.bricks if brick.id in request.bricks)
    files = [Path(monitor.directory, f"resend_{quote_plus(b)}", f"{request.id}.json") for b in own]
    for file in files if paths or request.since else ():
        file.parent.mkdir(exist_ok=True)
        for abandoned in file.parent.glob("*.json"):
            abandoned.unlink(missing_ok=True)
        tools.keep_file(file, json.dumps(msgspec.structs.asdict(Work(paths, request.since))))
    return Pending(sum(file.exists() for file in files))


async def _answer(context: FeatureContext, volume: model.Volume, request: Request) -> Pending:
    if not UUID.fullmatch(request.id):
        raise QueryFailed("the id of the request is not a UUID")
    return await asyncio.to_thread(_hand_to_workers, monitor_of(context, volume, request), request)


async def send(monitor: Monitor, paths: Sequence[str]) -> None:
    """Make the secondary's files equal these files of the primary, in order. Raises QueryFailed."""
    for some in itertools.batched(paths, BATCH_PATHS_MAX, strict=False):
        batch = [os.fsencode(path).hex() for path in some]
        await _perform(monitor, paths=batch)


async def send_hidden_changes(monitor: Monitor) -> None:
    """Send the changes that a quick check cannot find (programs/unlogged.py). Raises QueryFailed.

    The search goes back to the last deep check that found the sites equal, or to the last failover.
    """
    position = monitor.session.position
    since = max(int(monitor.verified_at), position.time if position else 0, 1)
    await _perform(monitor, since=since)


async def _perform(monitor: Monitor, **work: object) -> None:
    bricks = await _active_bricks(monitor)
    request = Request(monitor.session.secondary_id, str(uuid.uuid4()), [b.id for b in bricks])
    await _pending(monitor, bricks, msgspec.structs.replace(request, **work))
    while await _pending(monitor, bricks, request):
        await asyncio.sleep(POLL_S)
        if await _active_bricks(monitor) != bricks:
            raise QueryFailed("another brick has become active while files were being sent again")


async def _active_bricks(monitor: Monitor) -> list[model.Brick]:
    context = monitor.context
    found = await status.gather(context, context.view(), monitor.session)
    if waiting := found.not_sending():
        raise QueryFailed(waiting)
    return [each.brick for each in found.leading]


async def _pending(monitor: Monitor, bricks: list[model.Brick], request: Request) -> int:
    context, peers = monitor.context, sorted({brick.peer_id for brick in bricks})
    replies = await QUERY.send(
        context, monitor.volume, request, peers=peers, timeout_s=status.QUERY_S
    )
    if failed := next(iter(replies.errors.values()), ""):
        raise QueryFailed(failed)
    return sum(each.count for each in replies.values.values())


QUERY = VolumeAction("georep-resend", _answer, arguments=Request)
