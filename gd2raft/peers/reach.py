"""Checks whether this machine can resolve a name or reach a port or a brick, and explains any failure.

Only the network is tested, so a slow daemon or a stopped brick is not a failure. This module must
not depend on which other peers run checks (core/monitoring/network/reachability.py).
"""

import asyncio
import os
from collections.abc import Awaitable, Iterable, Sequence

from gd2raft.core import model
from gd2raft.core.addresses import host_of, ip_address, is_loopback, join_address, port_of
from gd2raft.core.monitoring.network.reachability import find_brick, thin_arbiter_of
from gd2raft.core.options.option_values import integer
from gd2raft.core.options.options import ADDRESS_FAMILY
from gd2raft.membership import Membership
from gd2raft.peers.joining.service_detection import REST_OF_OURS, who_answers
from gd2raft.peers.names import LOOKUP_S, DnsSilent, LookupFailed, Names
from gd2raft.rpc import methods
from gd2raft.sunrpc.portmap import port_of_brick

ANSWER_S = 1.0
CONNECT_S = 1.5
"""Connection timeout, long enough for one SYN retransmission."""
SLICES = 10
"""CONNECT_S is split into this many waits, so that a local stall is not blamed on the network."""
CHECK_S = LOOKUP_S + ANSWER_S + CONNECT_S + 0.5
SEED_S, SEEDS_MAX = 6.0, 32
NAMED_MAX = 3
THIN_ARBITER_PORT = "client.ta-brick-port"


class Reach:
    def __init__(self, membership: Membership, names: Names) -> None:
        self._membership = membership
        self._names = names

    async def problem(self, check: methods.ReachCheck) -> str:
        """Return why the check fails, or "" if it passes or its kind is unknown to this daemon."""
        try:
            if check.kind == "brick":
                return await self._brick(check.volume, check.target)
            if check.kind == "thin-arbiter":
                return await self._thin_arbiter(check.volume)
            if check.kind == "name" and (peer := self._membership.view().peer(check.target)):
                await self._addresses(peer, peer.hostname)
            elif check.kind == "name" and check.addresses:  # The record has not arrived yet.
                return await self.name_problem(host_of(check.addresses[0]))
        except LookupFailed as error:
            return str(error)
        return ""

    async def name_problem(self, host: str) -> str:
        """Return why the host name cannot be resolved here, or "" if it can."""
        try:
            await self._names.resolve(host)
        except LookupFailed as error:
            return str(error)
        return ""

    async def _brick(self, name: str, brick_id: str) -> str:
        view = self._membership.view()
        volume, brick = view.volume(name), find_brick(view, name, brick_id)
        if volume is None or brick is None or (peer := view.peer(brick.peer_id)) is None:
            return ""
        host, family = view.brick_host(brick), volume.options.get(ADDRESS_FAMILY, "inet")
        ips = await _of_family(self._names, host, await self._addresses(peer, host), family)
        port = port_of(peer.client_addresses[0])
        # Skip the port of a local brick: a brick logs every connection, and there is no firewall
        # between it and its own peer.
        own = peer.id == self._membership.peer_id
        tries = (
            _connect(ip, port) if own else _connect_brick(ip, port, brick.served_as) for ip in ips
        )
        return await _unless_one_works(tries)

    async def _thin_arbiter(self, name: str) -> str:
        volume = self._membership.view().volume(name)
        if volume is None or (thin := thin_arbiter_of(volume)) is None:
            return ""
        port = integer(volume.options.get(THIN_ARBITER_PORT, "24007"))
        if problem := await why_no_connection(self._names, [join_address(thin.host, port)]):
            return problem
        if thin.peer_id and await who_answers(thin.host, port) == REST_OF_OURS:
            return (
                f"gd2raft uses port {port} on that machine; put the thin arbiter on a machine "
                f"that is not a peer, or use another port ({THIN_ARBITER_PORT})"
            )
        return ""

    async def _addresses(self, peer: model.Peer, host: str) -> tuple[str, ...]:
        """Resolve the host. Raises LookupFailed, also if it resolves to a different peer."""
        ips = await self._names.resolve(host)
        for ip in ips if ip_address(host) is None else ():
            found = self._membership.view().find_peers(ip)
            if found and peer.id not in {other.id for other in found}:
                raise LookupFailed(f"{host} resolves to {ip}, which is peer {found[0].hostname}")
        return ips


async def why_no_connection(names: Names, addresses: Sequence[str]) -> str:
    """Return why none of these addresses (HOST:PORT) accepts a connection, or "" if one does."""

    async def one(address: str) -> str:
        try:
            ips = await names.resolve(host_of(address))
        except LookupFailed as error:
            return str(error)
        return await _unless_one_works(_connect(ip, port_of(address)) for ip in ips)

    return await _unless_one_works(map(one, addresses))


async def _of_family(names: Names, host: str, found: Sequence[str], family: str) -> Sequence[str]:
    """Return the host's addresses in the volume's address family, as GlusterFS does.

    Raises LookupFailed.
    """
    ips: Sequence[str] = [ip for ip in found if (":" in ip) == (family == "inet6")]
    if not ips and family == "inet6" and ip_address(host) is None:
        ips = await names.ipv6_of(host)
    if ips:
        return ips
    version = "IPv6" if family == "inet6" else "IPv4"
    why = f"{host} has no {version} address, and the volume's {ADDRESS_FAMILY} is {family}"
    if ip_address(host) is None and all(map(is_loopback, found)):
        why += f" (in /etc/hosts there, replace {found[0]} with the host's {version} address)"
    raise LookupFailed(why)


async def why_no_brick(names: Names, host: str, family: str, ports: Sequence[int]) -> str:
    """Return why a local client could not reach one of the ports, or "" if no problem is known."""
    try:
        ips = await _of_family(names, host, await names.resolve(host), family)
    except LookupFailed as error:
        return "" if isinstance(error, DnsSilent) else str(error)
    tries = (_unless_one_works([_connect(ip, port) for ip in ips]) for port in ports)
    return next(filter(None, await asyncio.gather(*tries)), "")


async def why_no_seed(seeds: Sequence[str]) -> str:
    """Return why none of these members (HOST:PORT) is reachable, or "" as soon as one is."""
    if not await _connect(host_of(seeds[0]), port_of(seeds[0])):
        return ""
    return await _unless_one_works(
        _connect(host_of(seed), port_of(seed), SEED_S) for seed in seeds[:SEEDS_MAX]
    )


async def _connect_brick(ip: str, daemon_port: int, path: str) -> str:
    port = await port_of_brick(ip, path, ANSWER_S, daemon_port)
    return await _connect(ip, port or daemon_port)


async def _connect(ip: str, port: int, timeout_s: float = CONNECT_S) -> str:
    connecting = asyncio.ensure_future(asyncio.open_connection(ip, port))
    try:
        for _ in range(SLICES):
            await asyncio.wait([connecting], timeout=timeout_s / SLICES)
            if connecting.done():
                break
        else:
            return f"{join_address(ip, port)} does not answer (check the firewall and the address)"
        connecting.result()[1].close()
    except OSError as error:
        cause = os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror
        return f"{join_address(ip, port)}: {cause or error}"
    finally:
        connecting.cancel()
    return ""


async def _unless_one_works(tries: Iterable[Awaitable[str]]) -> str:
    """Run connection attempts concurrently and report why they failed, if all of them did.

    Each attempt returns an error text, or "" on success. Return "" as soon as one attempt
    succeeds. Otherwise, return up to NAMED_MAX distinct error texts, joined into one.
    """
    running = [asyncio.ensure_future(one) for one in tries]
    try:
        for ended in asyncio.as_completed(running):
            if not await ended:
                return ""
        return ", and ".join([*dict.fromkeys(one.result() for one in running)][:NAMED_MAX])
    finally:
        for one in running:
            one.cancel()
