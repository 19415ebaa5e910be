"""Normalizes host names and addresses, and finds the peer that they refer to.

A peer has one id and any number of names and addresses. They are compared in a single spelling
(`canonical`) and looked up in a single place (`PeerIndex`). This module never queries DNS. Callers
pass in what they have resolved.
"""

import functools
import ipaddress
import re
from collections.abc import Iterable, Mapping, Sequence

from gd2raft.core.records import Peer

PEER_PORT = 24008
ANY_HOST = frozenset({"", "*", "0.0.0.0", "::"})
"""Listening on one of these means listening on every address of the machine."""
LOCALHOST = frozenset(
    {"localhost", "localhost.localdomain", "localhost4", "localhost6", "ip6-localhost"}
)

IPAddress = ipaddress.IPv4Address | ipaddress.IPv6Address
ZONE_CHARS_MAX = 255


@functools.lru_cache(maxsize=16384)
def canonical(host: str) -> str:
    """Return the canonical spelling of a host name or address.

    >>> canonical("Node1.Example.Org."), canonical("[FD00:0::1]"), canonical("::ffff:10.0.0.1")
    ('node1.example.org', 'fd00::1', '10.0.0.1')
    """
    address = ip_address(host)
    return str(address) if address is not None else host.strip().lower().rstrip(".")


@functools.lru_cache(maxsize=16384)
def ip_address(host: str) -> IPAddress | None:
    """Parse an IP address, or return None for a name. Zones are dropped and IPv4 is unmapped.

    >>> ip_address("node1"), ip_address("[fe80::1%eth0]")
    (None, IPv6Address('fe80::1'))
    """
    try:
        address = ipaddress.ip_address(host.strip().strip("[]").partition("%")[0])
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def misspelt(host: str) -> str:
    """Explain why a string of digits and dots is not an address, or return "" for other text.

    The C library reads a number with a leading zero as octal, and would reach another machine.

    >>> misspelt("010.077.000.004"), misspelt("10.77.4"), misspelt("10.77.0.4"), misspelt("node1")
    ('write it without leading zeros: 10.77.0.4', 'an address has four numbers up to 255', '', '')
    """
    if ip_address(host) is not None or not re.fullmatch(r"[0-9]+(\.[0-9]+)+", host):
        return ""
    plain = ".".join(part.lstrip("0") or "0" for part in host.split("."))
    if ip_address(plain) is None:
        return "an address has four numbers up to 255"
    return f"write it without leading zeros: {plain}"


def is_any(host: str) -> bool:
    """Return whether `host` is a wildcard for every address of a machine.

    >>> [is_any(host) for host in ("", "0.0.0.0", "[::]", "0:0::0", "10.0.0.1")]
    [True, True, True, True, False]
    """
    return canonical(host) in ANY_HOST


def is_loopback(host: str) -> bool:
    """Return whether `host` refers to whichever machine uses it.

    >>> [is_loopback(host) for host in ("LocalHost", "127.0.1.1", "::1", "0.0.0.0", "node1")]
    [True, True, True, True, False]
    """
    address = ip_address(host)
    if address is None:
        return canonical(host) in LOCALHOST
    # 0.0.0.0/8 is "this host on this network"
    return address.is_loopback or str(address) == "::" or str(address).startswith("0.")


def identifies(host: str) -> bool:
    """Return whether a machine's name or address can distinguish it from other machines.

    >>> [identifies(host) for host in ("10.0.0.1", "fe80::1", "169.254.1.1", "127.0.0.1", "localhost", "node1")]
    [True, False, False, False, False, True]
    """
    address = ip_address(host)
    return (
        bool(host) and not is_loopback(host) and not (address is not None and address.is_link_local)
    )


def host_of(address: str) -> str:
    """
    >>> host_of("10.0.0.1:24008"), host_of("[::1]:24008"), host_of("node1"), host_of("fd00::1")
    ('10.0.0.1', '::1', 'node1', 'fd00::1')
    """
    if address.startswith("["):
        return address[1:].partition("]")[0]
    return address.rpartition(":")[0] if address.count(":") == 1 else address


def join_address(host: str, port: int) -> str:
    """
    >>> join_address("::1", 1), join_address("node1", 2)
    ('[::1]:1', 'node1:2')
    """
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def port_of(address: str) -> int:
    """Return the port of HOST:PORT, or 0 if there is none.

    >>> port_of("[fd00::1]:24008"), port_of("node1:1"), port_of("fd00::1"), port_of("node1")
    (24008, 1, 0, 0)
    """
    if not address.startswith("[") and address.count(":") != 1:
        return 0
    digits = address.rpartition("]")[2].rpartition(":")[2]
    return int(digits) if digits.isascii() and digits.isdigit() else 0


def given_names(peer: Peer) -> tuple[str, ...]:
    """Return the names that administrators gave the peer, starting with its host name."""
    return (peer.hostname, peer.name, *peer.other_names)


def hosts_of(peer: Peer) -> Iterable[str]:
    """Yield every name and address by which the pool knows the peer."""
    yield from given_names(peer)
    yield from map(host_of, (*peer.addresses, *peer.client_addresses))
    yield from peer.own_names


def named_addresses(peer: Peer) -> list[str]:
    """Return NAME:PORT of the peer RPC for each name that administrators gave the peer."""
    port = port_of(peer.addresses[0])
    names = (name for name in given_names(peer) if identifies(name) and ip_address(name) is None)
    return list(dict.fromkeys(join_address(name, port) for name in names))


def usual_addresses(peer: Peer) -> list[str]:
    """Return the peer's recorded addresses, and its host name if they lack that."""
    by_name = [each for each in named_addresses(peer) if host_of(each) == peer.hostname]
    return list(dict.fromkeys((*peer.addresses, *by_name)))


def present_addresses(peer: Peer) -> list[str]:
    """Return the peer's addresses, except those that its machine no longer has.

    Its name once resolved to them, but they may now belong to another machine.
    """
    if len(peer.addresses) == 1 or not peer.own_names:
        return list(peer.addresses)
    has = set(map(canonical, (*given_names(peer), *peer.own_names)))
    return [*peer.addresses[:1], *(a for a in peer.addresses[1:] if canonical(host_of(a)) in has)]


@functools.lru_cache(maxsize=16384)
def canonical_address(address: str) -> str:
    """
    >>> canonical_address("Node1.:24008"), canonical_address("[FD00:0::1]:1")
    ('node1:24008', '[fd00::1]:1')
    """
    return join_address(canonical(host_of(address)), port_of(address))


def former_names(peer: Peer) -> set[str]:
    """Return the peer's previous host names, unless it has one of them again."""
    return set(map(canonical, peer.former)) - {canonical(peer.hostname)}


def advertised_host(peer: Peer, chosen: str) -> str:
    """Return the host name that clients use for a brick.

    This is the name `chosen` when the brick was created, as long as the peer still has it.
    """
    if chosen in ("", peer.hostname) or canonical(chosen) in former_names(peer):
        return peer.hostname
    is_there = ip_address(chosen) is None or canonical(chosen) in map(canonical, hosts_of(peer))
    return chosen if is_there else peer.hostname


def only_ipv6(peer: Peer, host: str, resolved: Mapping[str, Sequence[str]]) -> bool:
    """Return whether clients that use `host` can reach the peer only over IPv6.

    A name that is not in `resolved` is assumed to resolve to all of the peer's addresses.
    """
    chosen = ip_address(host)
    ips = list(filter(identifies, resolved.get(canonical(host), ()))) or hosts_of(peer)
    found = [chosen] if chosen is not None else list(map(ip_address, ips))
    versions = {address.version for address in found if address is not None}
    return versions == {6}


class PeerIndex:
    """Finds peers by name or address, trying the most reliable kinds of name first.

    Given names come first, then addresses in use, then the names and addresses that machines report
    for themselves, and finally short names and old addresses. Several machines can report the same
    value (a container bridge, a cloned host name), and it then matches all of them.
    """

    def __init__(self, peers: Sequence[Peer]) -> None:
        self._senses: tuple[dict[str, dict[str, Peer]], ...] = ({}, {}, {}, {})
        for peer in peers:
            names = given_names(peer)
            self._add(0, names, peer)
            self._add(1, map(host_of, (*present_addresses(peer), *peer.client_addresses)), peer)
            self._add(2, peer.own_names, peer)
            self._add(3, map(short, (*names, *peer.own_names)), peer)
            self._add(3, map(host_of, peer.addresses), peer)

    def _add(self, sense: int, hosts: Iterable[str], peer: Peer) -> None:
        for host in hosts:
            if host:
                self._senses[sense].setdefault(canonical(host), {})[peer.id] = peer

    def find(self, text: str) -> list[Peer]:
        """Return the peers that match `text` (HOST or HOST:PORT) by the most reliable kind."""
        host, port = canonical(host_of(text)), port_of(text)
        for sense in self._senses:
            found = [p for p in sense.get(host, {}).values() if not port or port in ports_of(p)]
            if found:
                return found
        return []


def ports_of(peer: Peer) -> set[int]:
    return {port_of(address) for address in (*peer.addresses, *peer.client_addresses)}


def short(name: str) -> str:
    """Return the first label of a dotted name, or "" for an address or a name without dots.

    >>> short("Node1.example.org"), short("node1"), short("10.0.0.1")
    ('node1', '', '')
    """
    first, dot, _ = canonical(name).partition(".")
    return first if dot and ip_address(name) is None else ""
