"""The pool that this peer is in now, for every part of the daemon that has to know it: its identity
there, REST's secret, and the member of that pool.

It only knows. peers/pool_switch.py puts another identity and another member here when the peer joins
a pool or is detached.
"""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from gd2raft.certificates.peer_tls import PeerTls, forget_others, open_tls
from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.plan import Request
from gd2raft.core.pool.lost_state import BEGIN_ANEW
from gd2raft.peers import identity as identities
from gd2raft.peers.identity import Identity
from gd2raft.peers.member import Member
from gd2raft.peers.store_backend import PoolStore
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.hello import HelloInfo, Verdict
from gd2raft.rpc.link import Link
from gd2raft.rpc.service import Method


class OrphanedLog(Exception):
    """The log of a pool without the identity that belongs to it: names the folder and the way out."""


class PoolMembership:
    """Implements Membership (gd2raft/membership.py). `member` is there once the pool is open."""

    def __init__(self, config: Config) -> None:
        self._state = config.state
        self._join_secret_file = config.joinsecretfile
        self.identity: Identity
        self.secret = ""
        self.other_secrets: tuple[str, ...] = ()  # taken too, while the secret changes
        self.tls: PeerTls
        self.member: Member
        self.switching = asyncio.Lock()  # held while identity, tls and member are replaced

    async def switched(self) -> None:
        """Wait for the end of a switch to another pool, if one is under way."""
        async with self.switching:
            pass

    def load(self) -> None:
        """Read who this peer is, or make a new one. Raises IdentityError, OrphanedLog."""
        first_start = identities.load(self._state) is None
        if first_start:
            # before the identity: a crash in between is a first start
            self.secret = identities.load_secret(self._state, first_start=True)
        self.identity = self._load_identity()
        self.secret = identities.load_secret(self._state, first_start=False)
        secrets = [self._state / identities.AUTH, self._state / identities.FILE]
        joins = self._join_secret_file
        identities.warn_if_open([*secrets, *([Path(joins)] if joins else [])])

    def change_secret(self, secret: str) -> None:
        """The old one is taken until somebody ends that. `save_secret` writes the new one."""
        self.other_secrets = (*(s for s in self.other_secrets if s != secret), self.secret)
        self.secret = secret

    def save_secret(self) -> None:
        """Raises IdentityError."""
        identities.save_secret(self._state, self.secret)

    async def open_tls(self) -> None:
        """Key and certificate of this peer in its pool, made when missing. Raises CannotIssue."""
        identity = self.identity
        self.tls = await self.tls_of(identity.pool_id, identity.pool_key)
        forget_others(self._state, identity.peer_id, identity.pool_id)

    async def tls_of(self, pool_id: str, pool_key: str) -> PeerTls:
        """As a peer of another pool: one that this one went on from. Raises CannotIssue."""
        return await open_tls(self._state, self.identity.peer_id, pool_id, pool_key)

    def _load_identity(self) -> Identity:
        found = identities.load(self._state)
        if found is None:
            if any((self._state / "raft").glob("*/*")):
                raise OrphanedLog(
                    f"{self._state / identities.FILE} is missing, but {self._state / 'raft'} holds the log of a pool. "
                    f"Restore the file from a backup; or {BEGIN_ANEW}"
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
        """Also while the log is opened for the first time, when nobody's is known."""
        return self.member.address_of(peer_id) if self.is_open else ""

    def all_addresses(self, address: str) -> Sequence[str]:
        """All addresses of the peer that is known by this one."""
        if not self.is_open:
            return ()
        # Only records with its text are decoded: after a leader's death every peer asks this.
        text = address.encode()
        stored = self.store.list(model.PEERS)
        peers = (
            model.load(key, item.value, model.Peer) for key, item in stored if text in item.value
        )
        return next((peer.addresses for peer in peers if address in peer.addresses), ())

    def feature_level(self) -> int:
        """Of the pool, as far as this peer knows."""
        cluster = self.view().cluster() if self.is_open else None
        return cluster.feature_level if cluster is not None else model.FIRST_FEATURE_LEVEL

    def own_record(self) -> model.Peer | None:
        return self.view().peer(self.peer_id)

    def others(self) -> list[model.Peer]:
        return self.member.following.others()

    # who is a member of it: for the peer RPC

    def fits(self, peer: HelloInfo, link: Link) -> Verdict:
        return self.member.standing.fits(peer, link)

    def is_member(self, connection: Connection) -> bool:
        return self.member.standing.is_member(connection)

    async def arrives(self, connection: Connection) -> bool:
        return await self.member.standing.arrives(connection)

    def guest_key(self) -> bytes:
        return bytes.fromhex(self.secret)

    def admits_guest(self, connection: Connection, method: Method[Any, Any]) -> bool:
        return self.member.standing.admits_guest(connection, method, self.guest_key())

    def is_guest(self, peer_id: str) -> bool:
        """Whether this peer's state knows nobody of that id."""
        return self.view().peer(peer_id) is None

    def clear_text(self) -> bool:
        return self.member.standing.clear_text()

    def connection_closed(self, connection: Connection) -> None:
        if self.is_open:
            self.member.on_connection_closed(connection)

    async def run(self, command: str, request: Request, timeout_s: float) -> None:
        """Run a command that no user asked for. Raises CommandError."""
        await self.member.initiator.run(
            command, request, request_id=str(uuid.uuid4()), user="", timeout_s=timeout_s
        )
