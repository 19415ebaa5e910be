"""Disconnects former peers and revoked clients from this peer's bricks once their keys are invalid.

A brick has no command for this, but it drops any client that a new volfile rejects. The addresses
are therefore rejected briefly. GlusterFS reconnects after a few seconds and is then authenticated
like any other client. While a volume waits for its new password, the addresses stay rejected
(former_peers.shut_out).

The pool does not know the address of a revoked client, so its name is briefly left out of
auth.ssl-allow instead.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.options.client_addresses import SSL_ALLOW
from gd2raft.core.security import former_peers, volume_authority
from gd2raft.core.security.peer_access import is_squashed
from gd2raft.core.security.volume_authority import pool_id
from gd2raft.core.security.volume_tls import PEER_NAMES
from gd2raft.durable_files import write_durably

FILE = "former-connections.json"

log = structlog.get_logger("secret")


class FormerConnections:
    """Forces reauthentication through temporary brick volfiles.

    `listen(volume)` returns whether the volume's local bricks are following their volfiles, and
    `reconfigure(name)` makes them fetch new ones. While `waits` is true, a brick is not ready, and
    `end` must be called again when a volfile is fetched.
    """

    def __init__(
        self,
        state: Path,
        listen: Callable[[model.Volume], bool],
        reconfigure: Callable[[str], Awaitable[None]],
    ) -> None:
        self._file = state / FILE
        self.waits = False
        # (volume id, revisions) of finished volumes, while others are pending.
        self._ended: set[tuple[str, int, int]] = set()
        self._revoked: set[tuple[str, int]] = set()  # Likewise, with a generation.
        self._listen = listen
        self._reconfigure = reconfigure
        self._rejected: dict[str, set[str]] = {}
        self._only: dict[str, set[str]] = {}  # Names of clients that may stay, by volume.

    def for_brick(self, view: model.View, volume: model.Volume) -> model.Volume:
        """Return the volume with the access options that its bricks should have right now."""
        if (names := self._only.get(volume.name)) is not None:
            only = staying(names, volume.options.get(SSL_ALLOW, "*"))
            volume = msgspec.structs.replace(volume, options=volume.options | {SSL_ALLOW: only})
        rejected = former_peers.shut_out(view, volume).union(self._rejected.get(volume.name, ()))
        return former_peers.rejecting(volume, rejected)

    async def end(self, view: model.View, started: Sequence[model.Volume]) -> None:
        """Drop invalid connections. `started` holds the started volumes with local bricks."""
        self.waits = False
        if started:
            peers_ended = await self._end_peers(view, started)
            self.waits = not (await self._end_clients(view, started) and peers_ended)

    async def _end_peers(self, view: model.View, started: Sequence[model.Volume]) -> bool:
        """Disconnect former peers. Return whether that is complete."""
        if not view.reader.list(former_peers.FORMER_PEERS, limit=1):
            return True
        done = self._done
        tls = f"{pool_id(view)}/tls"
        void_at = {volume.id: volume.rekeyed for volume in started if is_squashed(volume)}
        void_at[tls] = former_peers.certificates_void_at(view)
        if not (due := {key: at for key, at in void_at.items() if at > done.get(key, 0)}):
            return True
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
        if not lacking:
            self._ended.clear()
            await self._note(due)
        return not lacking

    async def _end_clients(self, view: model.View, started: Sequence[model.Volume]) -> bool:
        """Disconnect revoked clients. Return whether that is complete."""
        authority = volume_authority.find(view)
        if authority is None or not authority.forced:
            return True
        if self._done.get(key := f"{authority.name}/clients", 0) >= authority.forced:
            return True
        names = volume_authority.valid_names(view, authority)
        self.waits, lacking = True, False
        for volume in started:
            mark = volume.id, authority.forced
            if volume.tls == authority.name and mark not in self._revoked:
                if self._listen(volume) and await self._for_a_moment(volume, self._only, names):
                    log.info("disconnected revoked clients from the bricks", volume=volume.name)
                    self._revoked.add(mark)
                else:
                    lacking = True
        if not lacking:
            self._revoked.clear()
            await self._note({key: authority.forced})
        return not lacking

    async def _note(self, due: dict[str, int]) -> None:
        self._done.update(due)
        try:
            await asyncio.to_thread(write_durably, self._file, msgspec.json.encode(self._done))
        except OSError as error:
            log.warning(
                "cannot save which connections were checked, so connections of former peers and "
                "revoked clients will be checked again at the next start; check the state disk",
                why=str(error),
            )

    async def _reject_once(self, volume: model.Volume, addresses: set[str]) -> bool:
        """Reject the addresses briefly. Return whether all bricks applied the rejection."""
        heard = await self._for_a_moment(volume, self._rejected, addresses)
        log.info(
            "disconnecting former peers from the bricks",
            volume=volume.name,
            addresses=sorted(addresses),
        )
        return heard

    async def _for_a_moment(
        self, volume: model.Volume, in_volfiles: dict[str, set[str]], value: set[str]
    ) -> bool:
        in_volfiles[volume.name] = value
        try:
            await self._reconfigure(volume.name)
            heard = self._listen(volume)
        finally:
            del in_volfiles[volume.name]
        await self._reconfigure(volume.name)
        return heard

    @cached_property
    def _done(self) -> dict[str, int]:
        """Return the saved progress.

        For POOL/tls and the ids of squashed volumes, peers that left before the stored revision
        have been handled. For AUTHORITY/clients, clients revoked up to the stored generation have
        been handled.
        """
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=dict[str, int])
        except OSError, msgspec.DecodeError:
            return {}


def staying(names: set[str], allowed: str) -> str:
    """Return an auth.ssl-allow value with the names that `allowed` matches.

    The peers' names are added when the volfile is generated.
    """
    patterns = allowed.split(",")
    kept = sorted(name for name in names if any(fnmatchcase(name, p) for p in patterns))
    return ",".join(kept) or PEER_NAMES
