"""Carries out the restores that are assigned to this peer.

A restore that the daemon's end has interrupted starts again from the beginning.
"""

import asyncio
import contextlib
import sys
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core import events, model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.kv import Expect
from gd2raft.core.plan import NotFound
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.kept import catalog, queries, records
from gd2raft.features.kept.commands import is_on
from gd2raft.features.kept.items import Piece
from gd2raft.features.kept.records import Restore
from gd2raft.features.kept.sources import Interrupted
from gd2raft.features.kept.worker import Job, Message
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.observe.events import journal
from gd2raft.process.mount import UNCACHED, MountFailed
from gd2raft.store.interface import StoreError

MOUNT_S = 30.0
COMMIT_S = 10.0
PROGRESS_S = 3.0
STOP_S = 5.0
RETRY_S = 2.0
STALL_S = 300.0
"""The longest time for one call to the mount, such as flushing a large file."""
NOTES_MAX = 20
TEXT_CHARS_MAX = 1500
# GlusterFS treats a client according to its pid.
ORDINARY = 0
SHARDS_APART = -1  # This client sees shards as files.
UNSQUASHED = -4  # This client is exempt from root squashing.
WRITE_THROUGH = "--xlator-option=*-write-behind.pass-through=true"
"""Makes a write to a full brick fail at once."""


async def _reconcile(context: FeatureContext) -> float | None:
    waiting = model.read_all(context.view().reader, records.RESTORES, Restore)
    own = [each for each in waiting if each.peer_id == context.peer_id and not each.ended]
    for restore in sorted(own, key=lambda each: each.started):
        try:
            restore = await _restore(context, restore)
        except (Interrupted, MountFailed, NotFound) as error:
            restore = replace(restore, error=str(error)[:TEXT_CHARS_MAX])
        except OSError as error:
            restore = replace(restore, error=error.strerror or str(error))
        restore = replace(restore, ended=time.time())
        pause_s = 0.01
        while not await _save(context, restore):
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, RETRY_S)
    return None


def _volume(context: FeatureContext, restore: Restore) -> model.Volume:
    """Return the volume of a restore that should continue. Raises Interrupted."""
    view = context.view()
    volume = view.volume(restore.volume)
    stored = records.restore_of(view, restore.volume)
    if volume is None or volume.state is not model.VolumeState.STARTED:
        raise Interrupted("the volume was stopped")
    if stored is None or stored.id != restore.id:
        raise Interrupted("another restore has replaced it")
    return volume


async def _restore(context: FeatureContext, restore: Restore) -> Restore:
    volume = _volume(context, restore)
    found = await catalog.gather(context, volume)
    item = found.find(context.view(), volume, restore.item)
    shards: dict[str, list[Piece]] = {}
    for piece in (p for each in found.items.values() for p in each.pieces):
        if piece.block and piece.kind in ("file", "fragment"):
            shards.setdefault(piece.gfid, []).append(piece)
    names = {brick.id: brick_name(context.view(), brick) for brick in volume.bricks()}
    async with _mounted(context, volume) as (root, current), _worker() as process:
        job = Job(
            volume=volume,
            names=names,
            item=item,
            shards=shards,
            root=str(root),
            current=str(current),
            to=restore.to,
            preferred=restore.source,
        )
        result = await _serve(context, restore, job, process)
    gaps = (f"{gap}; it may hold more of this item" for gap in found.gaps(context.view(), volume))
    notes = tuple(note[:TEXT_CHARS_MAX] for note in (*result.notes, *gaps)[:NOTES_MAX])
    restore = replace(restore, done=result.done, size=result.size, notes=notes)
    return replace(restore, restored=result.restored, error=result.error[:TEXT_CHARS_MAX])


@contextlib.asynccontextmanager
async def _worker() -> AsyncIterator[asyncio.subprocess.Process]:
    """Start a worker. If it hangs in the mount, the end of the mount's client releases it."""
    pipe = asyncio.subprocess.PIPE
    command = (sys.executable, "-P", "-m", "gd2raft.features.kept.worker")
    process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, limit=1 << 22)
    try:
        yield process
    finally:
        assert process.stdin is not None
        process.stdin.close()
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(process.wait(), STOP_S)


async def _serve(
    context: FeatureContext, restore: Restore, job: Job, process: asyncio.subprocess.Process
) -> Message:
    """Answer the worker's queries and store its progress until it reports its result."""
    assert process.stdin is not None and process.stdout is not None
    reply: object = job
    saved_at = time.monotonic()
    while True:
        if reply is not None and not process.stdin.is_closing():
            process.stdin.write(msgspec.json.encode(reply) + b"\n")
        try:
            line = await asyncio.wait_for(process.stdout.readline(), STALL_S)
        except TimeoutError:
            raise Interrupted(f"the volume has not responded for {STALL_S:g} seconds") from None
        if not line.endswith(b"\n"):
            raise Interrupted("the process that writes it has exited; see the daemon's log")
        if (message := msgspec.json.decode(line, type=Message)).restored or message.error:
            return message
        if time.monotonic() > saved_at + PROGRESS_S:
            _volume(context, restore)
            await _save(context, replace(restore, done=message.done, size=message.size))
            saved_at = time.monotonic()
        reply = await _reply(context, job, message)


async def _reply(context: FeatureContext, job: Job, message: Message) -> object:
    if (wanted := message.walk or message.read) is None:
        return None
    query: Query[Any, Any] = queries.WALK if message.walk else queries.READ
    peer = next(brick.peer_id for brick in job.volume.bricks() if brick.id == wanted.brick)
    timeout_s = queries.READ_S + STOP_S
    replies = await query.send(context, job.volume, wanted, peers=[peer], timeout_s=timeout_s)
    if failure := replies.failures.get(peer):
        raise Interrupted(f"brick {job.names[wanted.brick]}: {failure.error}")
    return replies.values[peer]


@contextlib.asynccontextmanager
async def _mounted(
    context: FeatureContext, volume: model.Volume
) -> AsyncIterator[tuple[Path, Path]]:
    """Yield a mount to write to, and one in which to read the blocks of current files."""

    def mount(pid: int) -> contextlib.AbstractAsyncContextManager[Path]:
        options = ("--acl", *UNCACHED, WRITE_THROUGH)
        return context.mounts.mounted(
            volume.name, client_pid=pid, timeout_s=MOUNT_S, options=options
        )

    squashes = is_on(volume, "server.root-squash") or is_on(volume, "server.all-squash")
    async with mount(UNSQUASHED if squashes else ORDINARY) as root:
        sharded = is_on(volume, "features.shard")
        async with mount(SHARDS_APART) if sharded else contextlib.nullcontext(root) as current:
            yield root, current


async def _save(context: FeatureContext, restore: Restore) -> bool:
    """Store a restore's progress or its end, and return False if that must be retried."""
    view = context.view()
    key = records.RESTORES + restore.volume
    item = view.reader.get(key)
    stored = records.restore_of(view, restore.volume)
    if (
        item is None
        or stored is None
        or stored.id != restore.id
        or stored.ended
        or stored == restore
    ):
        return True
    change = plan.put(view, key, restore)
    commit = plan.make_commit(view.reader, (Expect(key, item.modified),), (change,))
    if restore.ended:
        commit = replace(commit, put=(*commit.put, journal.put(_event(restore))))
    with contextlib.suppress(StoreError):
        await context.store.commit(commit, timeout_s=COMMIT_S)
    return False


def _event(restore: Restore) -> events.Event:
    return events.Event(
        name="KEPT_RESTORE_FAILED" if restore.error else "KEPT_RESTORED",
        at=restore.ended,
        peer_id=restore.peer_id,
        volume=restore.volume,
        severity=events.Severity.WARNING if restore.error else events.Severity.INFO,
        data={"volume": restore.volume, "path": restore.path}
        | ({"error": restore.error} if restore.error else {"to": restore.restored}),
    )


CONTROLLER = Controller(
    name="restores of kept copies", reconcile=_reconcile, watches=(records.RESTORES,)
)
