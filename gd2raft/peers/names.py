"""What this machine is called, and what the names of others stand for.

DNS may be slow, wrong or away for a while. So names are looked up in threads of their own, nobody
waits longer than `LOOKUP_S`, and what was found last is believed while there is no answer. It must
not know what the names are for.
"""

from __future__ import annotations

import asyncio
import socket
from collections import OrderedDict
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

import structlog

from gd2raft.core.addresses import canonical, host_of, identifies, ip_address, join_address, port_of
from gd2raft.sunrpc.addresses import interface_addresses

LOOKUP_S = 2.0
THREADS_MAX = 8
REMEMBERED_MAX = 4096
OWN_NAMES_MAX = 64
LOOK_EVERY_S = 15.0

log = structlog.get_logger("names")


class LookupFailed(Exception):
    """The text says which name, and whether it is unknown or DNS is silent."""


class DnsSilent(LookupFailed):
    """Who waits longer may get an answer."""


class Names:
    """`own`: names and addresses of this machine, as they were found last."""

    def __init__(self, lookup: Callable[[str], tuple[str, ...]] | None = None) -> None:
        self._lookup = lookup or addresses_of
        self._threads = ThreadPoolExecutor(THREADS_MAX, thread_name_prefix="names")
        self._found: OrderedDict[str, tuple[str, ...]] = OrderedDict()
        self._under_way: dict[str, asyncio.Future[tuple[str, ...]]] = {}
        self.own: tuple[str, ...] = ()

    async def addresses(self, hosts: Iterable[str]) -> dict[str, tuple[str, ...]]:
        """Addresses by canonical name; without those that nobody has ever known."""
        wanted = {canonical(host) for host in hosts if ip_address(host) is None}
        found = await asyncio.gather(*(self._addresses(host) for host in wanted))
        return {host: ips for host, ips in zip(wanted, found, strict=True) if ips}

    async def resolve(self, host: str, timeout_s: float = LOOKUP_S) -> tuple[str, ...]:
        """What a name or address stands for now, as other programs find it. Raises LookupFailed."""
        name = canonical(host)
        if ip_address(name) is not None:
            return (name,)
        future = self._begin(name)
        await asyncio.wait([future], timeout=timeout_s)
        if not future.done():
            raise DnsSilent(f"DNS does not answer for {host} within {timeout_s:g} s")
        if not future.result():
            raise LookupFailed(f"the name {host} can't be looked up")
        return future.result()

    async def ipv6_of(self, host: str) -> tuple[str, ...]:
        """DNS is asked for these even where /etc/hosts has the name, with IPv4 alone."""
        loop = asyncio.get_running_loop()
        future = loop.run_in_executor(self._threads, addresses_of, host, socket.AF_INET6)
        await asyncio.wait([future], timeout=LOOKUP_S / 4)
        return tuple(ip for ip in future.result() if ":" in ip) if future.done() else ()

    def remembered(self, address: str) -> list[str]:
        """NAME:PORT with each address that the name stood for last. Asks nobody."""
        ips = self._found.get(canonical(host_of(address)), ())
        return [join_address(ip, port_of(address)) for ip in ips]

    async def _addresses(self, host: str) -> tuple[str, ...]:
        await asyncio.wait([self._begin(host)], timeout=LOOKUP_S)
        return self._found.get(host, ())

    def _begin(self, host: str) -> asyncio.Future[tuple[str, ...]]:
        future = self._under_way.get(host)
        if future is None:
            loop = asyncio.get_running_loop()
            future = loop.run_in_executor(self._threads, self._lookup, host)
            self._under_way[host] = future
            future.add_done_callback(lambda done: self._ended(host, done))
        return future

    def _ended(self, host: str, done: asyncio.Future[tuple[str, ...]]) -> None:
        self._under_way.pop(host, None)
        if done.cancelled() or done.exception() is not None or not (ips := done.result()):
            return
        self._found[host] = ips
        self._found.move_to_end(host)
        if len(self._found) > REMEMBERED_MAX:
            self._found.popitem(last=False)

    async def look(self) -> bool:
        """Look again what this machine is called: whether that has changed."""
        before = self.own
        host, entries = await asyncio.gather(
            self._full_name(), asyncio.to_thread(interface_addresses)
        )
        names = dict.fromkeys(filter(identifies, (socket.gethostname(), host, *entries)))
        self.own = tuple(names)[:OWN_NAMES_MAX]
        return self.own != before

    async def _full_name(self) -> str:
        name = socket.gethostname()
        future = asyncio.get_running_loop().run_in_executor(self._threads, full_name, name)
        await asyncio.wait([future], timeout=LOOKUP_S)
        if future.done():
            return future.result()
        # no answer: what was known stays, if it still is this machine's
        return next((known for known in self.own if known.startswith(f"{name}.")), "")

    async def watch(self, changed: Callable[[], object]) -> None:
        """Look now and then; addresses come and go, and a machine may get another name."""
        while True:
            await asyncio.sleep(LOOK_EVERY_S)
            if await self.look():
                log.info("this machine has other names or addresses", names=self.own)
                changed()

    async def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)


def addresses_of(host: str, family: int = socket.AF_UNSPEC) -> tuple[str, ...]:
    """What a name stands for; nothing when nobody knows it."""
    try:
        infos = socket.getaddrinfo(host, None, family, socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return ()
    return tuple(dict.fromkeys(canonical(str(info[4][0])) for info in infos))


def full_name(name: str) -> str:
    """node1.example.org for node1; "" when that isn't known."""
    try:
        infos = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM, flags=socket.AI_CANONNAME)
    except (OSError, UnicodeError):
        return ""
    return infos[0][3]
