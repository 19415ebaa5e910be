"""How the processes of peers get past a volume's auth.allow: by address, or by its password. PURE.

Without TLS they show the password, as under glusterd. GlusterFS sends it in clear, and a brick can't
tie it to addresses: either one lets a client in, and auth.reject has no "all but".

With TLS a brick lets nobody in for the password, so the peers' addresses are added to auth.allow.
The certificate keeps their other users out.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.addresses import hosts_of, ip_address, is_loopback
from gd2raft.core.security import volume_tls
from gd2raft.core.volumes import client_addresses, own_bricks
from gd2raft.core.volumes.client_addresses import ALLOW, LOOPBACK, SSL_ALLOW
from gd2raft.core.volumes.option_values import truth


def is_squashed(volume: model.Volume) -> bool:
    return any(truth(volume.options.get(f"server.{who}-squash", "")) for who in ("root", "all"))


def ip_addresses(peer: model.Peer) -> list[str]:
    return sorted(set(map(str, filter(None, map(ip_address, hosts_of(peer))))))


def for_brick(view: model.View, volume: model.Volume, brick: model.Brick) -> model.Volume:
    """The volume as the volfile of this brick has it."""
    allow = volume.options.get(ALLOW, "*")
    if allow == "*" or volume_tls.spoken(volume, brick) != "on":
        return volume
    if not volume.tls or SSL_ALLOW in volume.options:  # which admits by name alone
        return volume
    lacking = dict.fromkeys(s for s in _sources(view, volume) if not _admits(allow, s))
    allow = client_addresses.with_addresses(allow, lacking)
    return replace(volume, options=volume.options | {ALLOW: allow})


def _sources(view: model.View, volume: model.Volume) -> Iterator[str]:
    """Where bricks may see peers come from."""
    ipv6 = volume.options.get("transport.address-family") == "inet6"
    for peer in view.peers():
        yield from (address for address in ip_addresses(peer) if ipv6 or ":" not in address)
    if any(_may_be_loopback(view, brick, ipv6) for brick in volume.bricks()):
        yield from (LOOPBACK, "::1") if ipv6 else (LOOPBACK,)


def _may_be_loopback(view: model.View, brick: model.Brick, ipv6: bool) -> bool:
    """Its host, for its own peer. own_bricks.allowing sees to a machine's own name in IPv4."""
    host, peer = view.brick_host(brick), view.peer(brick.peer_id)
    if peer is None or ip_address(host) is not None:
        return is_loopback(host)
    return ipv6 or not own_bricks.is_host_name(peer, host)


@functools.lru_cache(maxsize=16384)
def _admits(allow: str, address: str) -> bool:
    return client_addresses.allowed({ALLOW: allow}, address)
