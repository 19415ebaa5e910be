"""Resolves host names and discovers this machine's own names and addresses.

DNS may be slow, wrong or temporarily unavailable. Lookups therefore run in dedicated threads,
callers wait at most `LOOKUP_S` by default, and the last result is used while there is no answer.
This module must not depend on what the names are used for.
"""

import asyncio
import socket
from collections import OrderedDict
from collections.abc import Callable, Collection, Iterable
from concurrent.futures import Future

import structlog

from gd2raft.core.addresses import (
    canonical,
    host_of,
    identifies,
    ip_address,
    is_loopback,
    join_address,
    port_of,
)
from gd2raft.process.threads import THREADS
from gd2raft.sunrpc.addresses import interface_addresses
from gd2raft.tasks import Tasks, cancel_tasks

LOOKUP_S = 2.0
THREADS_MAX = 8
REMEMBERED_MAX = 4096
OWN_NAMES_MAX = 64
LOOK_EVERY_S = 15.0

log = structlog.get_logger("names")


class LookupFailed(Exception):
    """A lookup failed. The message gives the name and says whether it is unknown or timed out."""


class DnsSilent(LookupFailed):
    """The lookup timed out. Waiting longer might produce an answer."""


class Names:
    """A caching resolver. `own` holds this machine's last known names and addresses."""

    def __init__(self, lookup: Callable[[str], tuple[str, ...]] | None = None) -> None:
        self._lookup = lookup or addresses_of
        self._free_threads = asyncio.Semaphore(THREADS_MAX)
        self._lookups = Tasks()
        self._found: OrderedDict[str, tuple[str, ...]] = OrderedDict()
        self._under_way: dict[str, asyncio.Future[tuple[str, ...]]] = {}
        self.own: tuple[str, ...] = ()

    async def addresses(self, hosts: Iterable[str]) -> dict[str, tuple[str, ...]]:
        """Map each canonical name to its addresses, omitting names that have never resolved."""
        wanted = {canonical(host) for host in hosts if ip_address(host) is None}
        found = await asyncio.gather(*(self._addresses(host) for host in wanted))
        return {host: ips for host, ips in zip(wanted, found, strict=True) if ips}

    async def resolve(self, host: str, timeout_s: float = LOOKUP_S) -> tuple[str, ...]:
        """Resolve a name or address as other programs would now. Raises LookupFailed."""
        name = canonical(host)
        if ip_address(name) is not None:
            return (name,)
        future = self._begin(name)
        await asyncio.wait([future], timeout=timeout_s)
        if not future.done():
            raise DnsSilent(f"the DNS lookup of {host} timed out after {timeout_s:g} s")
        if not future.result():
            raise LookupFailed(f"the name {host} cannot be resolved")
        return future.result()

    async def may_mean(self, hosts: Iterable[str], ips: Collection[str]) -> bool:
        """Return whether one of the names has one of the addresses, or DNS leaves that open.

        A remembered match does not wait for DNS. All loopback addresses count as one, because
        Debian resolves a machine's own name to 127.0.1.1.
        """
        lookups = {name: self._begin(name) for name in map(canonical, hosts)}
        is_here = any(map(is_loopback, ips))

        def matches() -> bool:
            found = (ip for name in lookups for ip in self._found.get(name, ()))
            return any(ip in ips or (is_here and is_loopback(ip)) for ip in found)

        if matches():
            return True
        await asyncio.wait(lookups.values(), timeout=LOOKUP_S)
        unknown = [name for name in lookups if not lookups[name].done() and name not in self._found]
        return matches() or bool(unknown)

    async def for_dial(self, host: str) -> tuple[str, ...]:
        """Resolve a name for as long as the caller waits. Raises socket.gaierror."""
        ips = await asyncio.shield(self._begin(canonical(host)))
        if not ips:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return ips

    async def last_known(self, host: str) -> tuple[str, ...]:
        """Return the addresses that a name had last, or else look it up like `for_dial`."""
        return self._found.get(canonical(host)) or await self.for_dial(host)

    async def ipv6_of(self, host: str) -> tuple[str, ...]:
        """Return the host's IPv6 addresses, querying DNS even if /etc/hosts has an IPv4 entry."""
        future = self._in_thread(lambda: addresses_of(host, socket.AF_INET6))
        await asyncio.wait([future], timeout=LOOKUP_S / 4)
        return tuple(ip for ip in future.result() if ":" in ip) if future.done() else ()

    def remembered(self, address: str) -> list[str]:
        """Return IP:PORT for each cached address of NAME:PORT, without a lookup."""
        ips = self._found.get(canonical(host_of(address)), ())
        return [join_address(ip, port_of(address)) for ip in ips]

    async def _addresses(self, host: str) -> tuple[str, ...]:
        await asyncio.wait([self._begin(host)], timeout=LOOKUP_S)
        return self._found.get(host, ())

    def _begin(self, host: str) -> asyncio.Future[tuple[str, ...]]:
        future = self._under_way.get(host)
        if future is None:
            future = self._in_thread(lambda: self._lookup(host))
            self._under_way[host] = future
            future.add_done_callback(lambda done: self._ended(host, done))
        return future

    def _in_thread[T](self, lookup: Callable[[], T]) -> asyncio.Future[T]:
        """Run a lookup in a thread for which the daemon's exit does not wait."""

        async def run() -> T:
            async with self._free_threads:
                result = Future[T]()
                THREADS.submit(result, lookup)
                return await asyncio.wrap_future(result)

        return self._lookups.spawn(run())

    def _ended(self, host: str, done: asyncio.Future[tuple[str, ...]]) -> None:
        self._under_way.pop(host, None)
        if done.cancelled() or done.exception() is not None or not (ips := done.result()):
            return
        self._found[host] = ips
        self._found.move_to_end(host)
        if len(self._found) > REMEMBERED_MAX:
            self._found.popitem(last=False)

    async def look(self) -> bool:
        """Refresh this machine's names and addresses. Return whether they changed."""
        before = self.own
        host, entries = await asyncio.gather(
            self._full_name(), asyncio.to_thread(interface_addresses)
        )
        names = dict.fromkeys(filter(identifies, (socket.gethostname(), host, *entries)))
        self.own = tuple(names)[:OWN_NAMES_MAX]
        return self.own != before

    async def _full_name(self) -> str:
        name = socket.gethostname()
        future = self._in_thread(lambda: full_name(name))
        await asyncio.wait([future], timeout=LOOKUP_S)
        if future.done():
            return future.result()
        # The lookup timed out. Keep the known name if it still matches the host name.
        return next((known for known in self.own if known.startswith(f"{name}.")), "")

    async def watch(self, changed: Callable[[], object]) -> None:
        """Refresh this machine's names and addresses periodically, and report any change."""
        while True:
            await asyncio.sleep(LOOK_EVERY_S)
            if await self.look():
                log.info("this machine's names or addresses have changed", names=self.own)
                changed()

    async def close(self) -> None:
        await cancel_tasks(*self._lookups)


def addresses_of(host: str, family: int = socket.AF_UNSPEC) -> tuple[str, ...]:
    """Return the addresses of a host name, or an empty tuple if it does not resolve."""
    try:
        infos = socket.getaddrinfo(host, None, family, socket.SOCK_STREAM)
    except OSError, UnicodeError:
        return ()
    return tuple(dict.fromkeys(canonical(str(info[4][0])) for info in infos))


def full_name(name: str) -> str:
    """Return the fully qualified name (node1.example.org for node1), or "" if it is unknown."""
    try:
        infos = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM, flags=socket.AI_CANONNAME)
    except OSError, UnicodeError:
        return ""
    return infos[0][3]
