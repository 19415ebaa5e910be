"""A pool of shared connections to other peers, opened on demand and keyed by address.

Only one dial per address runs at a time, and calls to hundreds of addresses take turns. After a failure, dials back off exponentially with jitter.
A dead peer therefore costs little, and a recovering pool is not flooded. Idle connections are
closed, least recently used first.

Use `dial` for a long-lived connection, such as a feed or a voter's stream. Such a connection is not
shared, and the caller closes it. This module does not interpret methods.
"""

import asyncio
import math
import random
from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

import msgspec

from gd2raft.core.addresses import canonical_address
from gd2raft.rpc import opening, sockets
from gd2raft.rpc.connection import Connection, OnClose
from gd2raft.rpc.dispatch import Endpoint, Explain, Handlers, Standing
from gd2raft.rpc.errors import DialFailed, HelloRefused, RpcClosed, RpcError, RpcTimeout
from gd2raft.rpc.hello import H_WRONG_PEER, HelloPolicy, JoinDial
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.link import DialerTls
from gd2raft.rpc.service import Method
from gd2raft.rpc.traffic import Traffic
from gd2raft.rpc.ways import Ways
from gd2raft.tasks import cancel_tasks, loop_time

GRACE_S = 0.5  # Protects a connection that looks idle between `get` and its first call.


@dataclass(frozen=True)
class PoolLimits:
    """The pool's limits. `connections_max` closes only idle connections, never those in use."""

    connections_max: int = 64
    dials_max: int = 32  # Further calls wait until a dial has ended, for `turn_s` each at most.
    turn_s: float = 0.05
    idle_s: float = 60.0
    backoff_first_s: float = 0.1
    backoff_max_s: float = 5.0
    addresses_max: int = 4096  # The number of failed addresses that are remembered.


@dataclass
class _Failure:
    error: RpcError
    pause_s: float
    until: float  # On the event loop's clock.


class ConnectionPool:
    """Dials with `policy`, and serves `handlers` on its connections, which are symmetric.

    With `tls`, the handshake runs inside TLS. `others` returns the alternatives to an address,
    given the id of the peer that is expected there, or "".
    """

    def __init__(
        self,
        policy: HelloPolicy,
        handlers: Handlers,
        limits: RpcLimits | None = None,
        *,
        pool_limits: PoolLimits | None = None,
        local_address: str | None = None,
        traffic: Traffic | None = None,
        explain: Explain | None = None,
        standing: Standing | None = None,
        tls: Callable[[], DialerTls] | None = None,
        on_refused: Callable[[HelloRefused], None] = lambda error: None,
        others: Callable[[str, str], Sequence[str]] = lambda address, peer_id: (),
        resolve: sockets.Resolve = sockets.resolve_uncached,
    ) -> None:
        self._policy = policy
        self._endpoint = Endpoint(
            handlers, limits or RpcLimits(), traffic or Traffic(), explain, standing
        )
        self._limits = pool_limits or PoolLimits()
        self._local_address = local_address
        self._tls = tls
        self._jitter = random.Random()
        self._open: OrderedDict[str, Connection] = OrderedDict()  # Least recently used first.
        self._used_at: dict[str, float] = {}
        self._dials: dict[str, asyncio.Task[Connection]] = {}
        self._turn = asyncio.Lock()
        self._failures: OrderedDict[str, _Failure] = OrderedDict()
        self._timer: asyncio.TimerHandle | None = None
        self._closed = False
        self._on_refused = on_refused
        self._ways = Ways(others)
        self.resolve = resolve

    def __len__(self) -> int:
        return len(self._open)

    def __contains__(self, address: str) -> bool:
        return address in self._open

    def silent_s(self, address: str) -> float:
        """Return how long ago the shared connection received anything, or infinity without one."""
        return connection.silent_s if (connection := self._open.get(address)) else math.inf

    def serve(self, handlers: Handlers) -> None:
        """Add handlers for the connections that this pool dials."""
        self._endpoint.serve(handlers)

    async def get(self, address: str, *, expect_peer_id: str | None = None) -> Connection:
        """Return a shared connection to "host:port", dialling if none is open.

        Use the connection promptly, because it is closed when idle. Raises DialFailed immediately
        during the backoff after a failure, and HelloRefused ('wrong-peer') if another peer answers.
        """
        connection = self._open.get(address)
        if connection is not None and _has_changed_hands(address, connection, expect_peer_id):
            self.drop(address)
        connection = self._open.get(address)
        if connection is None or connection.closed:
            connection = await self._dial_once(address, expect_peer_id)
        opening.check_peer(connection, expect_peer_id, address)
        self._touch(address)
        return connection

    async def call[Req: msgspec.Struct, Rep: msgspec.Struct](
        self,
        address: str,
        method: Method[Req, Rep],
        request: Req,
        timeout_s: float,
        *,
        expect_peer_id: str | None = None,
        patience_s: float = 0.0,
    ) -> Rep:
        """Dial if necessary and call a method, all within `timeout_s` from this call's turn.

        If the backoff after a failure ends within `patience_s`, the call waits for it. Raises the
        errors of `get` and of Connection.call.
        """
        if not (address in self._open or address in self._dials or self._pause_left(address) > 0):
            await self._take_turn()
        loop = asyncio.get_running_loop()
        deadline = loop.time() + timeout_s
        if 0 < (pause_s := self._pause_left(address)) <= min(patience_s, timeout_s):
            await asyncio.sleep(pause_s)
            if failure := self._failures.get(address):
                failure.until = 0.0  # uvloop's timers may fire a millisecond early.
        try:
            async with asyncio.timeout_at(deadline) as timeout:
                connection = await self.get(address, expect_peer_id=expect_peer_id)
        except TimeoutError:
            if not timeout.expired():
                raise
            raise DialFailed(
                f"peer RPC at {address}: no connection within {timeout_s:g} s: {method.name} was "
                "not sent; check that peer's daemon and the network"
            ) from None
        if (left_s := deadline - loop.time()) <= 0:
            raise RpcTimeout(
                f"{method.name} on {connection.describe()}: no time left after connecting, so the "
                "request was not sent; try again"
            )
        try:
            return await connection.call(method, request, timeout_s=left_s)
        finally:
            self._touch(address)

    async def dial(
        self,
        address: str,
        *,
        join: JoinDial | None = None,
        expect_peer_id: str | None = None,
        timeout_s: float | None = None,
        on_close: OnClose | None = None,
        only_there: bool = False,
    ) -> Connection:
        """Open a dedicated connection, which ignores the backoff and is closed by the caller.

        If `address` does not reach the peer, its other addresses are tried, unless `only_there`.
        """

        ours = self._tls() if self._tls is not None else None
        tls = None if ours is None else ours.pool if join is None else ours.join

        async def one(way: str) -> Connection:
            return await opening.dial(
                way,
                self._policy,
                self._endpoint,
                join=join,
                expect_peer_id=expect_peer_id,
                local_address=self._local_address,
                timeout_s=timeout_s,
                on_close=on_close,
                resolve=self.resolve,
                tls=tls,
            )

        try:
            if only_there:
                return await one(address)
            return await self._ways.dial(address, one, expect_peer_id or "")
        except HelloRefused as error:
            self._on_refused(error)
            raise

    def remote_of(self, address: str) -> str:
        """Return the IP:PORT to which the shared connection really leads, or "" without one."""
        return connection.remote if (connection := self._open.get(address)) else ""

    def drop(self, address: str) -> None:
        """Stop sharing a connection, so that the next call dials the address itself first."""
        if (connection := self._open.pop(address, None)) is not None:
            del self._used_at[address]
            self._ways.forget(address, connection.peer.peer_id)
            _close_when_idle(connection)

    def release(self, address: str) -> None:
        """Close the connection shortly, unless it is used again before then."""
        if address in self._open:
            loop = asyncio.get_running_loop()
            self._used_at[address] = loop.time() - self._limits.idle_s + GRACE_S
            if self._timer is not None:
                self._timer.cancel()
            self._timer = loop.call_later(2 * GRACE_S, self._sweep)

    def forget(self, addresses: Iterable[str]) -> None:
        """Cancel the backoff for addresses whose peers are believed to be back online.

        `addresses` is iterated only if some address has a backoff.
        """
        if self._failures:
            for address in addresses:
                self._failures.pop(address, None)

    async def close(self) -> None:
        """Close the shared connections and cancel the running dials."""
        self._closed = True
        if self._timer is not None:
            self._timer.cancel()
        await self.reset("this peer is stopping")

    async def reset(self, why: str) -> None:
        """Close the shared connections and cancel the running dials after a change of `policy`.

        New connections are dialled on demand, with this peer's new description.
        """
        dials, self._dials = self._dials, {}
        opened, self._open = self._open, OrderedDict()
        self._used_at.clear()
        self._failures.clear()
        await cancel_tasks(*dials.values())
        await asyncio.gather(*(connection.close(why) for connection in opened.values()))

    async def _take_turn(self) -> None:
        """Wait while many dials are running.

        A thousand handshakes at once would block this daemon for seconds, and every call would
        miss its deadline although its peer is healthy.
        """
        async with self._turn:
            if len(self._dials) >= self._limits.dials_max:
                await asyncio.wait(
                    self._dials.values(),
                    timeout=self._limits.turn_s,
                    return_when=asyncio.FIRST_COMPLETED,
                )

    async def _dial_once(self, address: str, peer_id: str | None) -> Connection:
        if self._closed:
            raise RpcClosed(f"peer RPC at {address}: this peer is stopping")
        task = self._dials.get(address)
        if task is None:
            self._check_pause(address)
            task = asyncio.get_running_loop().create_task(
                self._dial_shared(address, peer_id), name=f"dial {address}"
            )
            self._dials[address] = task
            task.add_done_callback(lambda done: self._dialled(address, done))
        return await asyncio.shield(task)  # One caller's deadline must not cancel a shared dial.

    async def _dial_shared(self, address: str, peer_id: str | None) -> Connection:
        """Dial a shared connection, trying the peer's other addresses if another peer answers."""
        return await self.dial(
            address,
            expect_peer_id=peer_id,
            on_close=lambda connection: self._lost(address, connection),
        )

    def _dialled(self, address: str, task: asyncio.Task[Connection]) -> None:
        given_up = self._dials.get(address) is not task
        if not given_up:
            del self._dials[address]
        if task.cancelled():
            return
        error = task.exception()
        if given_up:
            if error is None:
                task.result().abort(
                    "the connection was opened before this peer changed pools or stopped"
                )
            return
        if isinstance(error, HelloRefused) and error.code == H_WRONG_PEER:
            return  # No backoff, because the next caller may want the peer that did answer.
        if isinstance(error, (DialFailed, HelloRefused)):
            self._remember(address, error)
        elif error is None:
            self._failures.pop(address, None)
            self._keep(address, task.result())

    def _keep(self, address: str, connection: Connection) -> None:
        if self._closed:
            connection.abort("this peer is stopping")
        elif not connection.closed:
            self._open[address] = connection
            self._touch(address)
            # Once started, the sweep reschedules itself often enough.
            if self._timer is None or len(self._open) == self._limits.connections_max + 1:
                self._sweep()

    def _lost(self, address: str, connection: Connection) -> None:
        if self._open.get(address) is connection:
            del self._open[address]
            self._used_at.pop(address, None)

    def _touch(self, address: str) -> None:
        if address in self._open:
            self._open.move_to_end(address)
            self._used_at[address] = loop_time()

    def _pause_left(self, address: str) -> float:
        failure = self._failures.get(address)
        return failure.until - loop_time() if failure is not None else 0.0

    def _check_pause(self, address: str) -> None:
        failure, left_s = self._failures.get(address), self._pause_left(address)
        if failure is not None and left_s > 0:
            raise DialFailed(
                f"{failure.error} (not tried again for {max(left_s, 0.1):.1f} s)"
            ) from failure.error

    def _remember(self, address: str, error: RpcError) -> None:
        before = self._failures.pop(address, None)
        pause_s = (
            self._limits.backoff_first_s
            if before is None
            else min(before.pause_s * 2, self._limits.backoff_max_s)
        )
        until = loop_time() + pause_s * self._jitter.uniform(0.5, 1.0)
        self._failures[address] = _Failure(error, pause_s, until)
        if len(self._failures) > self._limits.addresses_max:
            self._failures.popitem(last=False)

    def _sweep(self) -> None:
        """Close the connections that were idle for too long, and any idle ones beyond the limit.

        The sweep repeats for as long as any connection is open.
        """
        now = loop_time()
        for address, connection in list(self._open.items()):
            too_many = len(self._open) > self._limits.connections_max
            idle_s = now - self._used_at[address]
            if connection.calls_in_progress or idle_s < (
                GRACE_S if too_many else self._limits.idle_s
            ):
                continue
            del self._open[address], self._used_at[address]
            connection.drop("idle")
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None
        if self._open:
            again_s = (
                GRACE_S
                if len(self._open) > self._limits.connections_max
                else self._limits.idle_s / 2
            )
            self._timer = asyncio.get_running_loop().call_later(again_s, self._sweep)


def _has_changed_hands(address: str, connection: Connection, peer_id: str | None) -> bool:
    """Return whether a connection leads elsewhere, to a peer that used to have this address."""
    is_other_peer = peer_id not in (None, connection.peer.peer_id)
    return is_other_peer and canonical_address(connection.remote) != canonical_address(address)


def _close_when_idle(connection: Connection) -> None:
    if connection.calls_in_progress and not connection.closed:
        asyncio.get_running_loop().call_later(GRACE_S, _close_when_idle, connection)
    else:
        connection.drop("idle")
