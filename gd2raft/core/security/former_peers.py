"""Records the addresses of peers that have left the pool, so that bricks can disconnect them.

    former-peers/ID    FormerPeer (only the latest KEPT_MAX are kept)

A brick checks a client's certificate and exempts it from squashing only when the client connects.
Changing the keys therefore does not affect open connections.
"""

import math
from collections.abc import Collection

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.addresses import identifies
from gd2raft.core.options import client_addresses
from gd2raft.core.security import client_lists, exposure, secret_rotation
from gd2raft.core.security.peer_access import ip_addresses
from gd2raft.core.volumes.shared_storage import is_for_peers_only

FORMER_PEERS = "former-peers/"
KEPT_MAX = 256


class FormerPeer(model.Record, frozen=True, kw_only=True):
    addresses: tuple[str, ...]


def recorded(view: plan.View, peer: model.Peer) -> tuple[plan.Change, ...]:
    """Return the changes that record a departing peer and drop the oldest records."""
    key = FORMER_PEERS + peer.id
    others = sorted(
        (item.modified, other)
        for other, item in view.glance.reader.list(FORMER_PEERS)
        if other != key
    )
    record = FormerPeer(addresses=tuple(filter(identifies, ip_addresses(peer))))
    return plan.put(view, key, record), *(plan.delete(old) for _, old in others[: 1 - KEPT_MAX])


def addresses(view: model.View, after: int = 0, before: float = math.inf) -> set[str]:
    """Return the addresses of peers that left between two revisions, unless a peer has them now."""
    return {
        address
        for key, item in view.reader.list(FORMER_PEERS)
        if after < item.modified < before
        for address in model.load(key, item.value, FormerPeer).addresses
        if not view.find_peers(address)
    }


def shut_out(view: model.View, volume: model.Volume) -> set[str]:
    """Return the addresses that bricks must reject until the volume has its new password.

    They belong to former peers that know the old password and would not be admitted without it.
    """
    allow = client_lists.applied(view, volume).options.get(client_addresses.ALLOW, "*")
    item = view.reader.get(model.volume_key(volume.name))
    peers_only = is_for_peers_only(volume.name)
    if (allow == "*" and not peers_only) or item is None or not exposure.is_clear(volume):
        return set()
    knowing = addresses(view, max(item.created, volume.rekeyed), secret_rotation.changed_at(view))
    if peers_only:
        return knowing
    return {address for address in knowing if not client_addresses.may_admit(allow, address)}


def rejecting(volume: model.Volume, rejected: Collection[str]) -> model.Volume:
    """Return the volume with these addresses added to its auth.reject."""
    if not rejected:
        return volume
    listed = volume.options.get(client_addresses.REJECT, "")
    value = client_addresses.with_addresses(listed, sorted(rejected))
    if not value:
        return volume
    return replace(volume, options=volume.options | {client_addresses.REJECT: value})


def certificates_void_at(view: model.View) -> int:
    """Return the revision before which departed peers lost their certificates, or 0 if none has."""
    return 0 if exposure.is_signer_known(view) else secret_rotation.changed_at(view)
