"""Keeps clients from learning a replica's port until it is safe for them to connect."""

from __future__ import annotations

import asyncio
import contextlib

from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.generations.exchange import AskPeer
from gd2raft.healing import missed_writes, new_replicas

RECORD_S = 8.0
"""A new mount fails if it has reached no brick after ten seconds."""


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

    async def _prepare(self, path: str) -> None:
        context = self._context
        status = self._context.processes.status
        claim = context.view().brick_claims(context.peer_id).get(path)
        volume = context.view().volume(claim.volume) if claim else None
        if volume is None or volume.kind != "replicate":
            return
        is_first = self._seen.get(path) != status(path).since
        if is_first:
            self._seen = {p: since for p, since in self._seen.items() if status(p).pid}
            self._seen[path] = status(path).since
        for brick in context.bricks(volume):
            if brick.path != path:
                continue
            if is_first:
                await new_replicas.prepare(context, volume, brick)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RECORD_S):
                    await missed_writes.record(context, self._ask_peer, volume, brick)
