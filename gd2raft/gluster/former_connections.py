"""Ends the connections that former peers have to this peer's bricks, once their keys are void.

A brick has no command for that, but drops whom a new volfile rejects. So the addresses are rejected
for a moment. GlusterFS connects again after some seconds, and is then checked like any client.
While a volume waits for its new password, they stay rejected (former_peers.shut_out).
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

import msgspec
import structlog

from gd2raft.core import client_addresses, former_peers, model
from gd2raft.core.client_addresses import REJECT
from gd2raft.core.peer_access import is_squashed
from gd2raft.core.volume_authority import pool_id
from gd2raft.durable_files import write_durably

FILE = "former-connections.json"

log = structlog.get_logger("secret")


class FormerConnections:
    """`listen(volume)`: whether its bricks here follow their volfiles. `reconfigure(name)`: has them
    fetch these. `waits`: for a brick, so `end` is to be called again when a volfile is fetched.
    """

    def __init__(
        self,
        state: Path,
        listen: Callable[[model.Volume], bool],
        reconfigure: Callable[[str], Awaitable[None]],
    ) -> None:
        self._file = state / FILE
        self.waits = False
        self._ended: set[tuple[str, int, int]] = set()  # id and revisions, while others wait
        self._listen = listen
        self._reconfigure = reconfigure
        self._rejected: dict[str, set[str]] = {}
        # POOL/tls, or a squashed volume's id -> who left before this revision is dealt with
        self._done: dict[str, int] | None = None

    def for_brick(self, view: model.View, volume: model.Volume) -> model.Volume:
        """The volume as its bricks are to have it at this moment."""
        rejected = former_peers.shut_out(view, volume).union(self._rejected.get(volume.name, ()))
        if not rejected:
            return volume
        value = client_addresses.with_addresses(volume.options.get(REJECT, ""), sorted(rejected))
        if not value:
            return volume
        return msgspec.structs.replace(volume, options=volume.options | {REJECT: value})

    async def end(self, view: model.View, started: Sequence[model.Volume]) -> None:
        """`started`: the volumes with bricks here."""
        self.waits = False
        if not started or not view.reader.list(former_peers.FORMER_PEERS, limit=1):
            return
        done = self._done = self._load() if self._done is None else self._done
        tls = f"{pool_id(view)}/tls"
        void_at = {volume.id: volume.rekeyed for volume in started if is_squashed(volume)}
        void_at[tls] = former_peers.certificates_void_at(view)
        if not (due := {key: at for key, at in void_at.items() if at > done.get(key, 0)}):
            return
        left = {key: former_peers.addresses(view, done.get(key, 0), at) for key, at in due.items()}
        self.waits, lacking = True, False
        for volume in started:
            found = {*left.get(volume.id, ()), *(left.get(tls, ()) if volume.tls else ())}
            mark = volume.id, due.get(volume.id, 0), due.get(tls, 0)
            if found and mark not in self._ended:
                if self._listen(volume) and await self._reject_once(volume, found):
                    self._ended.add(mark)
                else:
                    lacking = True
        self.waits = lacking
        if lacking:
            return
        self._ended.clear()
        done.update(due)
        try:
            await asyncio.to_thread(write_durably, self._file, msgspec.json.encode(done))
        except OSError as error:
            log.warning("former peers are disconnected again at the next start", why=str(error))

    async def _reject_once(self, volume: model.Volume, addresses: set[str]) -> bool:
        """Whether all bricks have heard of it."""
        self._rejected[volume.name] = addresses
        try:
            await self._reconfigure(volume.name)
            heard = self._listen(volume)
        finally:
            del self._rejected[volume.name]
        await self._reconfigure(volume.name)
        log.info("bricks disconnect former peers", volume=volume.name, addresses=sorted(addresses))
        return heard

    def _load(self) -> dict[str, int]:
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=dict[str, int])
        except (OSError, msgspec.DecodeError):
            return {}
