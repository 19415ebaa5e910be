"""How the processes of peers get past a volume's auth.allow: by address, or by its password. PURE.

Without TLS, GlusterFS sends the password in clear, and a brick can't tie it to addresses: either one
lets a client in, and auth.reject has no "all but". So where auth.allow admits every peer anyway,
bricks are given a login that nobody can use. They ignore a user that they don't know.

With TLS a brick lets nobody in for the password, so the peers' addresses are added to auth.allow.
The certificate keeps their other users out.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator
from itertools import islice

from msgspec.structs import replace

from gd2raft.core import client_addresses, model, own_bricks, volume_tls
from gd2raft.core.addresses import hosts_of, ip_address, is_loopback
from gd2raft.core.client_addresses import ALLOW, LOOPBACK
from gd2raft.core.option_values import truth

NAMED_MAX = 10
NO_LOGIN = "[nobody]"
"""A brick reads it as a pattern, which matches single letters, and has no password for those."""


def is_squashed(volume: model.Volume) -> bool:
    return any(truth(volume.options.get(f"server.{who}-squash", "")) for who in ("root", "all"))


def ip_addresses(peer: model.Peer) -> list[str]:
    return sorted(set(map(str, filter(None, map(ip_address, hosts_of(peer))))))


def for_brick(view: model.View, volume: model.Volume, brick: model.Brick) -> model.Volume:
    """The volume as the volfile of this brick has it."""
    if volume.options.get(ALLOW, "*") == "*":
        return volume
    if volume_tls.spoken(volume, brick) == "on":
        if not volume.tls or "auth.ssl-allow" in volume.options:  # which admits by name alone
            return volume
        lacking = dict.fromkeys(filter(ip_address, _not_admitted(view, volume)))
        allow = client_addresses.with_addresses(volume.options[ALLOW], lacking)
        return replace(volume, options=volume.options | {ALLOW: allow})
    return volume if password_use(view, volume) else replace(volume, username=NO_LOGIN)


def password_use(view: model.View, volume: model.Volume) -> str:
    """Why bricks without TLS have to honour the volume's password; "" if they needn't."""
    allow = volume.options.get(ALLOW, "*")
    if is_squashed(volume):
        return "it exempts from squashing"
    if "(" in allow:
        return f"it opens every directory of {ALLOW}"
    if allow != "*" and (lacking := list(islice(_not_admitted(view, volume), NAMED_MAX))):
        more = ", ..." if len(lacking) == NAMED_MAX else ""
        return f"peers need it, since {ALLOW} lacks {', '.join(dict.fromkeys(lacking))}{more}"
    return ""


def _not_admitted(view: model.View, volume: model.Volume) -> Iterator[str]:
    allow = volume.options[ALLOW]
    return (source for source in _sources(view, volume) if not _admits(allow, source))


def _sources(view: model.View, volume: model.Volume) -> Iterator[str]:
    """Where bricks may see peers come from. A peer that hasn't told its addresses is named."""
    ipv6 = volume.options.get("transport.address-family") == "inet6"
    for peer in view.peers():
        yield from (address for address in ip_addresses(peer) if ipv6 or ":" not in address)
        if not peer.own_names:
            yield f"the addresses of {peer.name}"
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
