"""The addresses of machines that have left the pool, so that bricks can end their connections. PURE.

    former-peers/ID    FormerPeer: the latest KEPT_MAX

A brick checks a certificate, and exempts a client from squashing, only when the connection is made.
New keys therefore don't reach a connection that is open.
"""

from __future__ import annotations

import math

from gd2raft.core import model, plan
from gd2raft.core.addresses import identifies
from gd2raft.core.security import exposure, secret_rotation
from gd2raft.core.security.peer_access import ip_addresses
from gd2raft.core.volumes import client_addresses

FORMER_PEERS = "former-peers/"
KEPT_MAX = 256


class FormerPeer(model.Record, frozen=True, kw_only=True):
    addresses: tuple[str, ...]


def recorded(view: plan.View, peer: model.Peer) -> tuple[plan.Change, ...]:
    """For a plan by which this peer leaves."""
    key = FORMER_PEERS + peer.id
    others = sorted(
        (item.modified, other)
        for other, item in view.glance.reader.list(FORMER_PEERS)
        if other != key
    )
    record = FormerPeer(addresses=tuple(filter(identifies, ip_addresses(peer))))
    return plan.put(view, key, record), *(plan.delete(old) for _, old in others[: 1 - KEPT_MAX])


def addresses(view: model.View, after: int = 0, before: float = math.inf) -> set[str]:
    """Of those who left between two revisions, unless a peer has that address now."""
    return {
        address
        for key, item in view.reader.list(FORMER_PEERS)
        if after < item.modified < before
        for address in model.load(key, item.value, FormerPeer).addresses
        if not view.find_peers(address)
    }


def shut_out(view: model.View, volume: model.Volume) -> set[str]:
    """Addresses that bricks reject while the volume waits for its new password: of those who know
    the old one, and whom nothing else would let in.
    """
    allow = volume.options.get(client_addresses.ALLOW, "*")
    item = view.reader.get(model.volume_key(volume.name))
    if allow == "*" or item is None or not exposure.is_clear(volume):
        return set()
    knowing = addresses(view, max(item.created, volume.rekeyed), secret_rotation.changed_at(view))
    return {address for address in knowing if not client_addresses.may_admit(allow, address)}


def certificates_void_at(view: model.View) -> int:
    """Who left before this revision has no certificate that bricks take; 0 while all have one."""
    return 0 if exposure.is_signer_known(view) else secret_rotation.changed_at(view)
