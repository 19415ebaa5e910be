"""Keeps clients from learning a brick's port until it is safe for them to connect."""

import asyncio
import contextlib

from gd2raft.core import model
from gd2raft.core.volumes import second_set
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks.exchange import AskPeer
from gd2raft.healing import missed_writes, new_replicas, shard_directories

RECORD_S = 8.0
"""A new mount fails if it has reached no brick after ten seconds."""
LAST_S = 1.5
"""The head start of a volume's old set (core/volumes/second_set.py)."""


class PortHold:
    def __init__(self, context: FeatureContext, ask_peer: AskPeer) -> None:
        self._context = context
        self._ask_peer = ask_peer
        self._running: dict[str, asyncio.Task[None]] = {}
        self._seen: dict[str, float] = {}
        """The time at which each brick came online, by path, once it has been prepared."""

    async def until_prepared(self, path: str) -> None:
        """Wait until clients may learn the port of a brick. Those that overlap share the work."""
        if not self._context.processes.status(path).online:
            return
        if path not in self._running:
            task = asyncio.create_task(self._prepare(path))
            self._running[path] = task
            task.add_done_callback(lambda _: self._running.pop(path))
        await asyncio.shield(self._running[path])
        volume = self._volume_of(path)
        if volume and second_set.answers_last(volume, self._context.peer_id, path):
            await asyncio.sleep(LAST_S)

    def _volume_of(self, path: str) -> model.Volume | None:
        view = self._context.view()
        claim = view.brick_claims(self._context.peer_id).get(path)
        return view.volume(claim.volume) if claim else None

    async def _prepare(self, path: str) -> None:
        context = self._context
        status = self._context.processes.status
        volume = self._volume_of(path)
        if volume is None or volume.kind == "distribute":
            return
        is_first = self._seen.get(path) != status(path).since
        if is_first:
            self._seen = {p: since for p, since in self._seen.items() if status(p).pid}
            self._seen[path] = status(path).since
        for brick in context.bricks(volume):
            if brick.path != path:
                continue
            is_replica = volume.kind == "replicate"
            if is_first and is_replica:
                await new_replicas.prepare(context, volume, brick)  # It needs the empty root.
            if is_first:
                await shard_directories.prepare(context, volume, brick)
            if not is_replica:
                continue
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RECORD_S):
                    await missed_writes.record(context, self._ask_peer, volume, brick)
