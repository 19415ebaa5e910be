"""Lets programs that use the peer RPC fetch a volfile and wait for it to change.

This module only reads. It must not depend on a volfile's contents or on how it is generated.
"""

import asyncio
import hashlib
from collections.abc import Callable, Collection

from gd2raft.core import model
from gd2raft.membership import Membership
from gd2raft.rpc import errors, methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.rpc.fields import PAYLOAD_BYTES_MAX
from gd2raft.tasks import loop_time

WAITING_MAX = 256
MADE_MAX = 256
NOT_FOUND, NOT_STARTED = "not-found", "not-started"


class VolfileWatch:
    """Serves volfile queries. `make` generates a volume's volfile from this peer's state."""

    def __init__(self, membership: Membership, make: Callable[[model.Volume], str]) -> None:
        self._membership = membership
        self._make = make
        self._made: dict[str, methods.Volfile] = {}  # Cached until the state changes.
        self._waiting: dict[asyncio.Future[None], str] = {}

    def handlers(self) -> Handlers:
        return {methods.VOLUME_VOLFILE: self.on_query}

    @property
    def wanted(self) -> bool:
        """Return whether there is a cached volfile or a waiting caller."""
        return bool(self._made or self._waiting)

    def changed(self, volumes: Collection[str] | None) -> None:
        """Wake the callers that wait for these volumes. None means all volumes."""
        self._made.clear()
        for future, name in self._waiting.items():
            if not future.done() and (volumes is None or name in volumes):
                future.set_result(None)

    async def on_query(
        self, connection: Connection, query: methods.VolfileQuery
    ) -> methods.Volfile:
        """Return the volfile once it differs from the known one, or on timeout. Raises RpcRefusal."""
        deadline = loop_time() + query.wait_ms / 1000
        while (found := self._find(query.volume)).digest == query.known:
            if not await self._change(query.volume, deadline - loop_time()):
                return methods.Volfile(found.digest, self._membership.store.revision, b"")
        return found

    def _find(self, name: str) -> methods.Volfile:
        if (made := self._made.get(name)) is not None:
            return made
        volume = self._membership.view().volume(name)
        if volume is None:
            raise RpcRefusal(
                NOT_FOUND, f"there is no volume {name}; `gd2 volume list` shows the volumes"
            )
        if volume.state is model.VolumeState.CREATED:
            raise RpcRefusal(
                NOT_STARTED,
                f"volume {name} was never started, so it has no volfile yet; start it first",
            )
        text = self._make(volume).encode()
        if len(text) > PAYLOAD_BYTES_MAX:
            raise RpcRefusal(
                errors.TOO_LARGE,
                f"the volfile of {name} has {len(text)} bytes, but the limit is "
                f"{PAYLOAD_BYTES_MAX}; fetch it through the GlusterFS client port instead",
            )
        if len(self._made) >= MADE_MAX:
            self._made.clear()
        found = self._made[name] = methods.Volfile(
            hashlib.sha256(text).hexdigest(), self._membership.store.revision, text
        )
        return found

    async def _change(self, name: str, wait_s: float) -> bool:
        """Wait for a change to the volume. Return False on timeout."""
        if wait_s <= 0:
            return False
        if len(self._waiting) >= WAITING_MAX:
            raise RpcRefusal(
                errors.BUSY,
                f"{WAITING_MAX} other callers are waiting for volfile changes; use another peer, "
                "or try again later",
            )
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting[future] = name
        try:
            await asyncio.wait_for(future, wait_s)
        except TimeoutError:
            return False
        finally:
            del self._waiting[future]
        return True
