"""Whether who is at the other end of a connection is a member of the pool now.

The pool's key, or a certificate that it signed, isn't enough: a peer that was detached still has
both. What counts is the peer's record in the replicated state, which has the digest of its public
key. It is looked at for every message, so that a detach counts at once, also where a connection is
open. Others are guests, who may read: with the pool's secret of now, or with its key as long as
nobody has left with that.

While a pool is upgraded, clear text goes on beside TLS for the older daemons (core/pool/feature_levels.py).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Protocol

from gd2raft.core import model
from gd2raft.core.pool.feature_levels import enabled
from gd2raft.core.security import secret_rotation
from gd2raft.membership import Membership
from gd2raft.peers.identity import Identity
from gd2raft.peers.member_list import MemberList
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.hello import HelloInfo, Refusal, Verdict
from gd2raft.rpc.link import Link
from gd2raft.rpc.service import Method
from gd2raft.tasks import loop_time

OTHER_KEY = "other-key"
CLEAR_TEXT = "clear-text"
NAMED_S = 30.0
ARRIVES_S = 2.0


class Member(Membership, Protocol):
    identity: Identity


class Standing:
    def __init__(self, own: Member, members: MemberList) -> None:
        self._own = own
        self._members = members
        self._named: dict[str, float] = {}
        self._proven: dict[str, object] = {}  # by a key, the stored record that was seen to have it

    def fits(self, peer: HelloInfo, link: Link) -> Verdict:
        """At the handshake: who says that it is a member has to prove it."""
        record = self._own.view().peer(peer.peer_id)
        if record is None:
            return self._fits_invitation(link)
        if self._proves(record, link):
            return None
        if not link.tls:
            return Refusal(CLEAR_TEXT, _clear_text(record))
        return Refusal(OTHER_KEY, other_key(record, link.key))

    def _fits_invitation(self, link: Link) -> Verdict:
        """Until it has the state, a newcomer talks to the peers that its invitation named."""
        identity = self._own.identity
        if identity.joined_index or not identity.seed_keys or link.key in identity.seed_keys:
            return None
        return Refusal(
            OTHER_KEY, "a peer that is joining talks only to those that its invitation names"
        )

    def admits_guest(self, connection: Connection, method: Method[Any, Any], key: bytes) -> bool:
        """`key`: the pool's secret. A detached peer may still ask whether it is a member."""
        view = self._own.view()
        if view.peer(connection.peer.peer_id) is not None:
            return False  # it came under this id before its owner joined
        if method in (methods.FOLLOW_OPEN, methods.JOIN_ASK) or connection.link.guest_key == key:
            return True
        return not secret_rotation.changed_at(view)

    def is_member(self, connection: Connection) -> bool:
        peer_id, link = connection.peer.peer_id, connection.link
        stored = self._own.store.get(model.PEERS + peer_id)
        if stored is self._proven.get(link.key, ()) and not link.guest_key:
            return True
        record = self._own.view().peer(peer_id)
        if record is None:
            return not link.guest_key and self._is_named(peer_id)
        if record.tls_key:
            self._proven[record.tls_key] = stored
        return self._proves(record, link)

    def _proves(self, record: model.Peer, link: Link) -> bool:
        """A record is without a key until its peer has written it: after an upgrade or a recovery."""
        if link.guest_key:
            return False
        if not link.key:
            return not link.tls and self.clear_text()
        return link.key == record.tls_key or not record.tls_key

    async def arrives(self, connection: Connection) -> bool:
        """A newcomer may be quicker than the news of it."""
        return await self._members.arrives(connection.peer.peer_id, ARRIVES_S) and self.is_member(
            connection
        )

    def name(self, peer_ids: Iterable[str]) -> None:
        """A member says that these are members too: this peer's own state may be behind, and those
        who bring it the rest may be newer than it.
        """
        now, members = loop_time(), self._members.members()
        for peer_id in peer_ids:
            if peer_id and peer_id not in members:
                self._named[peer_id] = now + NAMED_S

    def name_seed(self, connection: Connection) -> None:
        """It answers at an address of this peer's invitation. A peer that dies right after its join
        may start again without any of the state, and knows nobody else.
        """
        keys = self._own.identity.seed_keys
        if not keys or connection.link.key in keys:
            self.name([connection.peer.peer_id])

    def clear_text(self) -> bool:
        """Whether a peer of the pool may have a daemon that knows no TLS."""
        return not enabled(self._own.view(), "peer-tls")

    def _is_named(self, peer_id: str) -> bool:
        """One that was just invited knows nobody yet, but those whom it has from its invitation."""
        if not self._own.identity.joined_index:
            return True
        until = self._named.get(peer_id)
        return until is not None and loop_time() < until


def _clear_text(record: model.Peer) -> str:
    return (
        f"peer {record.hostname} ({record.id}) speaks without TLS, and this pool has no daemon left that has to: "
        "does an older gd2raft run there? Install the version of the others"
    )


def other_key(record: model.Peer, key: str) -> str:
    return (
        f"peer {record.hostname} ({record.id}) is known by the key {record.tls_key[:16]}..., but shows {key[:16]}...: "
        f"restore tls/{record.id}.key in its state folder from a backup and restart its daemon, or let the machine take its own place as a new peer: "
        f"move the state folder away there, start the daemon, and on another peer: gd2 peer replace {record.id} ADDRESS"
    )
