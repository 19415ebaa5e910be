"""Holds this peer's current pool for the rest of the daemon: its identity, the REST secret and the
Member.

This module does not change pools. peers/pool_switch.py replaces the identity and the member when
the peer joins a pool or is detached.
"""

import asyncio
import contextlib
import uuid
from pathlib import Path
from typing import Any

from gd2raft.certificates.peer_tls import PeerTls, forget_others, open_tls
from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.plan import Request
from gd2raft.core.pool.lost_state import BEGIN_ANEW
from gd2raft.peers import identity as identities
from gd2raft.peers.identity import Identity
from gd2raft.peers.membership.member import Member
from gd2raft.peers.store_backend import PoolStore
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.hello import HelloInfo, Verdict
from gd2raft.rpc.link import Link
from gd2raft.rpc.service import Method
from gd2raft.tasks import wait_event

HISTORY_CHECK_S = 5.0


class OrphanedLog(Exception):
    """A pool's log exists without its identity file. The message names the path and the remedy."""


class PoolMembership:
    """Implements Membership (gd2raft/membership.py). `member` is set once the pool is open."""

    def __init__(self, config: Config) -> None:
        self._state = config.state
        self._join_secret_file = config.join_secret_path()
        self.identity: Identity
        self.secret = ""
        self.other_secrets: tuple[str, ...] = ()  # Also accepted during a secret rotation.
        self.tls: PeerTls
        self.member: Member
        self.saving_secret = asyncio.Lock()
        """Keeps a slow write of this pool's secret from replacing the secret of the next pool."""
        self.switching = asyncio.Lock()  # Held while identity, tls and member are replaced.

    async def switched(self) -> None:
        """Wait until any switch to another pool has finished."""
        async with self.switching:
            pass

    async def history_checked(self) -> None:
        """Wait until a starting peer knows whether its state is out of date, for a limited time."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(HISTORY_CHECK_S):
                while True:
                    await self.switched()
                    continuity = self.member.continuity
                    # Poll, because the check may end by replacing the member.
                    if continuity is None or await wait_event(continuity.started, 0.05):
                        return

    def load(self) -> None:
        """Load this peer's identity, or create one. Raises IdentityError or OrphanedLog."""
        first_start = identities.load(self._state) is None
        if first_start:
            # Create the secret first, so that a crash before the identity is written still leads to
            # a first start.
            self.secret = identities.load_secret(self._state, first_start=True)
        self.identity = self._load_identity()
        self.secret = identities.load_secret(self._state, first_start=False)
        secrets = [self._state / identities.AUTH, self._state / identities.FILE]
        joins = self._join_secret_file
        identities.warn_if_open([*secrets, *([Path(joins)] if joins else [])])

    def change_secret(self, secret: str) -> None:
        """Switch to a new secret and keep accepting the old one. `save_secret` writes it to disk."""
        self.other_secrets = (*(s for s in self.other_secrets if s != secret), self.secret)
        self.secret = secret

    async def save_secret(self) -> None:
        """Write the current secret to disk. Raises IdentityError."""
        async with self.saving_secret:
            await asyncio.to_thread(identities.save_secret, self._state, self.secret)

    async def open_tls(self) -> None:
        """Load this peer's key and certificate, creating them if missing. Raises CannotIssue."""
        identity = self.identity
        self.tls = await self.tls_of(identity.pool_id, identity.pool_key)
        forget_others(self._state, identity.peer_id, identity.pool_id)

    async def tls_of(self, pool_id: str, pool_key: str) -> PeerTls:
        """Return this peer's TLS credentials for any pool, such as a former one.

        Raises CannotIssue.
        """
        return await open_tls(self._state, self.identity.peer_id, pool_id, pool_key)

    def _load_identity(self) -> Identity:
        found = identities.load(self._state)
        if found is None:
            if any((self._state / "raft").glob("*/*")):
                raise OrphanedLog(
                    f"{self._state / identities.FILE} is missing, but {self._state / 'raft'} "
                    f"holds the log of a pool. Restore the file from a backup, or {BEGIN_ANEW}"
                )
            found = identities.save(self._state, identities.new_identity())
        identities.forget_other_pools(self._state, found.pool_id)
        return found

    @property
    def is_open(self) -> bool:
        return hasattr(self, "member")

    @property
    def peer_id(self) -> str:
        return self.identity.peer_id

    @property
    def pool_id(self) -> str:
        return self.identity.pool_id

    @property
    def pool_key(self) -> str:
        return self.identity.pool_key

    @property
    def store(self) -> PoolStore:
        return self.member.store

    @property
    def current(self) -> bool:
        return self.member.current

    def view(self) -> model.View:
        return self.member.view()

    def online(self) -> frozenset[str]:
        return self.member.online()

    def leads(self) -> bool:
        return self.member.leads()

    def address_of(self, peer_id: str) -> str:
        """Return the peer's address, or "" if it is unknown or the log is still being opened."""
        return self.member.address_of(peer_id) if self.is_open else ""

    def own_record(self) -> model.Peer | None:
        return self.view().peer(self.peer_id)

    def others(self) -> list[model.Peer]:
        return self.member.following.others()

    # Membership checks for the peer RPC

    def fits(self, peer: HelloInfo, link: Link) -> Verdict:
        return self.member.standing.fits(peer, link)

    def is_member(self, connection: Connection) -> bool:
        return self.member.standing.is_member(connection)

    def why_too_old(self, peer: HelloInfo) -> str:
        return self.member.standing.why_too_old(peer)

    async def arrives(self, connection: Connection) -> bool:
        return await self.member.standing.arrives(connection)

    def guest_key(self) -> bytes:
        return bytes.fromhex(self.secret)

    def admits_guest(self, connection: Connection, method: Method[Any, Any]) -> bool:
        return self.member.standing.admits_guest(connection, method, self.guest_key())

    def is_guest(self, peer_id: str) -> bool:
        """Return whether this peer's state has no record for the id."""
        return self.view().peer(peer_id) is None

    def connection_closed(self, connection: Connection) -> None:
        if self.is_open:
            self.member.on_connection_closed(connection)

    async def run(self, command: str, request: Request, timeout_s: float) -> None:
        """Run a command on the daemon's own behalf. Raises CommandError."""
        await self.member.initiator.run(
            command, request, request_id=str(uuid.uuid4()), user="", timeout_s=timeout_s
        )
