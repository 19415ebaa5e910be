"""Lets the peers' own processes pass a volume's auth.allow, by password or by address.

Without TLS they present the volume's password, as under glusterd. GlusterFS sends it unencrypted. A
brick cannot restrict the password to certain addresses, because either one is enough to admit a
client and auth.reject cannot express "all except".

With TLS a brick admits no one by password, so the peers' addresses are added to auth.allow. Other
users on those machines are kept out because they lack the certificate.
"""

import functools
from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.addresses import hosts_of, ip_address, is_loopback
from gd2raft.core.options import client_addresses, own_bricks
from gd2raft.core.options.client_addresses import ALLOW, LOOPBACK, SSL_ALLOW
from gd2raft.core.options.option_values import truth
from gd2raft.core.security import client_lists, volume_tls


def is_squashed(volume: model.Volume) -> bool:
    return any(truth(volume.options.get(f"server.{who}-squash", "")) for who in ("root", "all"))


def ip_addresses(peer: model.Peer) -> list[str]:
    return sorted(set(map(str, filter(None, map(ip_address, hosts_of(peer))))))


def for_brick(view: model.View, volume: model.Volume, brick: model.Brick) -> model.Volume:
    """Return the volume with auth.allow extended as this brick's volfile needs it."""
    volume = client_lists.applied(view, volume)
    allow = volume.options.get(ALLOW, "*")
    if allow == "*" or volume_tls.spoken(volume, brick) != "on":
        return volume
    if SSL_ALLOW in volume.options:  # It admits by name alone.
        return volume
    # In an open pool, an administrator who provides the certificates lists the peers too.
    if not volume.tls and not client_lists.is_closed(view):
        return volume
    lacking = dict.fromkeys(s for s in _sources(view, volume) if not _admits(allow, s))
    allow = client_addresses.with_addresses(allow, lacking)
    return replace(volume, options=volume.options | {ALLOW: allow})


def _sources(view: model.View, volume: model.Volume) -> Iterator[str]:
    """Yield the source addresses from which bricks may see peers connect."""
    ipv6 = volume.options.get("transport.address-family") == "inet6"
    for peer in view.peers():
        yield from (address for address in ip_addresses(peer) if ipv6 or ":" not in address)
    if any(_may_be_loopback(view, brick, ipv6) for brick in volume.bricks()):
        yield from (LOOPBACK, "::1") if ipv6 else (LOOPBACK,)


def _may_be_loopback(view: model.View, brick: model.Brick, ipv6: bool) -> bool:
    """Return whether the brick's host name may resolve to loopback on its own peer.

    own_bricks.allowing already covers a machine's own host name under IPv4.
    """
    host, peer = view.brick_host(brick), view.peer(brick.peer_id)
    if peer is None or ip_address(host) is not None:
        return is_loopback(host)
    return ipv6 or not own_bricks.is_host_name(peer, host)


@functools.lru_cache(maxsize=16384)
def _admits(allow: str, address: str) -> bool:
    return client_addresses.allowed({ALLOW: allow}, address)
