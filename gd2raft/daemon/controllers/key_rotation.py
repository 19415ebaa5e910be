"""After a detach the keys of volumes change by themselves: the leader gives guarded volumes new
passwords, one after the other, and each peer rewrites its certificates.

What is still to do follows from the state (core/security/exposure.py), so the next leader goes on.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from typing import Any

import structlog

from gd2raft.certificates.issuing import CannotIssue
from gd2raft.certificates.volume_tls import VolumeTls
from gd2raft.commands.volume_rekey import VolumeRekey
from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.plan import CommandError
from gd2raft.core.pool.feature_levels import enabled
from gd2raft.core.security import exposure, secret_rotation, volume_authority
from gd2raft.peers.pool_membership import PoolMembership
from gd2raft.tasks import wait_event

REKEY_S = 120.0
RETRY_S, RETRY_MAX_S = 10.0, 3600.0

log = structlog.get_logger("secret")

Spawn = Callable[[Coroutine[Any, Any, None]], None]


class Passwords:
    about = (model.VOLUMES, secret_rotation.CHANGES, model.CLUSTER)

    def __init__(self, pool: PoolMembership, spawn: Spawn) -> None:
        self._pool = pool
        self._spawn = spawn
        self._due: set[str] = set()
        self._wake = asyncio.Event()
        self._running = self._leads = False

    def pool_changed(self) -> None:
        led, self._leads = self._leads, self._pool.is_open and self._pool.leads()
        if self._leads and not led:
            self.on_events(None)

    def on_events(self, events: Sequence[Event] | None) -> None:
        """None: anything may have changed."""
        if not (self._pool.is_open and self._pool.leads()):
            return
        view, names = self._pool.view(), None
        if events is not None and all(event.key.startswith(model.VOLUMES) for event in events):
            names = [event.key.removeprefix(model.VOLUMES) for event in events]
        if (due := exposure.known_passwords(view, names)) and enabled(view, "live-keys"):
            self._due.update(due)
            self._wake.set()
            if not self._running:
                self._running = True
                self._spawn(self._run())

    async def _run(self) -> None:
        waiting: set[str] = set()
        pause_s = RETRY_S
        while (self._due or waiting) and self._pool.leads():
            if self._due:
                name = self._due.pop()
                (waiting.discard if await self._rekey(name) else waiting.add)(name)
                continue
            self._wake.clear()
            await wait_event(self._wake, pause_s)
            if not self._due:
                self._due, pause_s = set(waiting), min(RETRY_MAX_S, 2 * pause_s)
        self._running = False

    async def _rekey(self, name: str) -> bool:
        try:
            if exposure.known_passwords(self._pool.view(), [name]):
                await self._pool.run("volume-rekey", VolumeRekey(volume=name), REKEY_S)
        except CommandError as error:
            log.warning(
                "can't change the password of a volume, trying again",
                volume=name,
                why=error.message,
            )
            return False
        return True


class Certificates:
    about = (volume_authority.KEY, volume_authority.CLIENTS)

    def __init__(self, pool: PoolMembership, files: VolumeTls, spawn: Spawn) -> None:
        self._pool = pool
        self._files = files
        self._spawn = spawn
        self._changed = self._running = False

    def on_events(self, events: Sequence[Event] | None) -> None:
        self._changed = True
        if self._pool.is_open and not self._running:
            self._running = True
            self._spawn(self._run())

    async def _run(self) -> None:
        while self._changed:
            self._changed = False
            authority = volume_authority.find(self._pool.view())
            try:
                if authority is not None and self._files.has(authority.name):
                    await self._files.ready(authority.name)
            except (CannotIssue, OSError) as error:
                log.error("the certificates of volumes are not rewritten yet", why=str(error))
                self._changed = True
                await asyncio.sleep(RETRY_S)
        self._running = False
