"""A virtual clock and a network of socket pairs, for several daemons in one event loop.

The daemons use their real servers, TLS and handshakes. A socket pair delivers data before `send`
returns, so the clock can jump whenever no socket is readable. No packet leaves the process.
"""

import asyncio
import contextlib
import errno
import os
import selectors
import socket
from collections import deque
from collections.abc import Sequence
from contextvars import ContextVar, copy_context
from typing import Any
from weakref import WeakKeyDictionary

from bench.simulation.store.simworld import SimLoop
from gd2raft.rpc import tcp_probes

HOST: ContextVar[str] = ContextVar("HOST", default="192.0.2.200")
"""The address of the machine on which the current task runs."""
RETRANSMIT_S = 1.0
SOURCE_PORT = 40000
ROUND_S = 1e-6
"""Each round of the loop takes this long. A timer that rounding has made early needs that."""
ROUNDS_MAX = 100_000


class End(socket.socket):
    """One end of a connection. It answers questions about TCP as the kernel would."""

    local: tuple[str, int]
    remote: tuple[str, int]
    lost_at: float | None = None  # Since then, nothing gets through.

    def getsockname(self) -> tuple[str, int]:
        return self.local

    def getpeername(self) -> tuple[str, int]:
        return self.remote

    def send(self, data: Any, flags: int = 0) -> int:
        return super().send(data, flags) if self.lost_at is None else len(data)

    def sendmsg(self, buffers: Any, *_: Any) -> int:
        return self.send(b"".join(buffers))

    def setsockopt(self, level: int, *option: Any) -> None:
        if level != socket.IPPROTO_TCP:
            super().setsockopt(level, *option)

    def getsockopt(self, level: int, *option: Any) -> Any:
        """Report that the other machine has answered one keepalive probe each second."""
        if (level, option[0]) != (socket.IPPROTO_TCP, socket.TCP_INFO):
            return super().getsockopt(level, *option)
        now = asyncio.get_running_loop().time()
        answers = int(now if self.lost_at is None else self.lost_at)
        return tcp_probes._TCP_INFO.pack(int(1000 * (now - answers)), 0, 2, answers, 0)


class Listener(socket.socket):
    """A listening port. Each byte on its socket announces one waiting connection."""

    def __init__(self) -> None:
        own, self._bell = socket.socketpair()
        super().__init__(fileno=own.detach())
        self._waiting: deque[End] = deque()

    def offer(self, end: End) -> None:
        self._waiting.append(end)
        self._bell.send(b".")

    def accept(self) -> tuple[End, tuple[str, int]]:
        self.recv(1)
        end = self._waiting.popleft()
        return end, end.remote

    def close(self) -> None:
        for each in (*self._waiting, self._bell, super()):
            each.close()


class Network:
    def __init__(self) -> None:
        self._listeners: dict[tuple[str, int], Listener] = {}
        self._ends: list[End] = []
        self._isolated: set[str] = set()
        self._lost: list[tuple[End, socket.socket]] = []

    async def listen(self, host: str, port: int) -> list[Listener]:
        self._listeners[host, port] = Listener()
        return [self._listeners[host, port]]

    async def connect(self, host: str, port: int, _local: Sequence[str] = ()) -> End:
        source = HOST.get()
        while self._is_cut(source, host):  # noqa: ASYNC110 (TCP repeats its SYN)
            await asyncio.sleep(RETRANSMIT_S)
        listener = self._listeners.get((host, port))
        if listener is None or listener.fileno() < 0:
            raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
        ours, theirs = (End(fileno=each.detach()) for each in socket.socketpair())
        ours.local = theirs.remote = (source, SOURCE_PORT)
        ours.remote = theirs.local = (host, port)
        for end in (ours, theirs):
            end.setblocking(False)
            self._ends.append(end)
        listener.offer(theirs)
        return ours

    def _is_cut(self, one: str, other: str) -> bool:
        return one != other and bool(self._isolated & {one, other})

    def isolate(self, host: str) -> None:
        """Drop everything to and from a machine, including the news that a socket was closed."""
        self._isolated.add(host)
        for end in self._ends:
            is_open = end.fileno() >= 0 and end.lost_at is None
            if is_open and self._is_cut(end.local[0], end.remote[0]):
                end.lost_at = asyncio.get_running_loop().time()
                self._lost.append((end, socket.socket(fileno=os.dup(end.fileno()))))

    def reconnect(self, host: str) -> None:
        """End the isolation of a machine, and reset the connections that have lost data."""
        self._isolated.discard(host)
        for end, duplicate in self._lost:
            if not self._is_cut(end.local[0], end.remote[0]):
                with contextlib.suppress(OSError), duplicate:
                    duplicate.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        for each in (*self._listeners.values(), *self._ends, *(copy for _, copy in self._lost)):
            each.close()


class _JumpingSelector(selectors.DefaultSelector):
    now = 1000.0
    rounds = 0

    def select(self, timeout: float | None = None) -> list[Any]:
        self.rounds += 1
        assert self.rounds % ROUNDS_MAX, f"the test does not end: {asyncio.all_tasks()}"
        self.now += ROUND_S
        ready = super().select(0)
        if not ready:
            assert timeout is not None, f"nothing will ever happen: {asyncio.all_tasks()}"
            self.now += timeout
        return ready


class VirtualLoop(asyncio.SelectorEventLoop):
    """An event loop on `network`, whose clock jumps to the next timer instead of waiting."""

    run_in_executor = SimLoop.run_in_executor

    def __init__(self, network: Network) -> None:
        self._clock = _JumpingSelector()
        self._network = network
        self._hosts: WeakKeyDictionary[asyncio.Task[Any], str] = WeakKeyDictionary()
        super().__init__(self._clock)

    def create_task(self, work: Any, **options: Any) -> asyncio.Task[Any]:
        task = super().create_task(work, **options)
        self._hosts[task] = (options.get("context") or copy_context()).run(HOST.get)
        return task

    def tasks_of(self, host: str) -> list[asyncio.Task[Any]]:
        return [task for task, where in self._hosts.items() if where == host and not task.done()]

    def time(self) -> float:
        return self._clock.now

    def _sock_accept(self, accepted: asyncio.Future[Any], listener: Listener) -> None:
        """Accept nothing for a cancelled caller. Unlike uvloop, asyncio would raise an error."""
        if not accepted.done():
            super()._sock_accept(accepted, listener)

    async def create_connection(
        self, protocol_factory: Any, host: str | None = None, port: int = 0, **options: Any
    ) -> Any:
        if host is not None:
            options["sock"] = await self._network.connect(host, port)
        return await super().create_connection(protocol_factory, **options)
