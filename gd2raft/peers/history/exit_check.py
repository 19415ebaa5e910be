"""Distinguishes a daemon that has exited from one that has only closed a connection.

A lease takes seconds to expire. When a daemon is killed or stopped, however, its kernel closes its
connections and refuses new ones, so a refused TCP connection proves that it has exited. Any other
outcome (accepted, no answer, no route) proves nothing, and the lease decides.
"""

import asyncio
from collections.abc import Callable

from gd2raft.core.addresses import host_of, port_of
from gd2raft.rpc import sockets
from gd2raft.tasks import cancel_tasks

PAUSES_S = (0.05, 0.3)
"""Delay before each attempt. A stopping daemon closes its port only after its connections."""
CONNECT_S = 0.5
AT_ONCE_MAX = 64


class ExitCheck:
    """Calls `exited` for a suspected peer whose port refuses connections.

    `address_of` returns the peer's HOST:PORT, or "" if the peer no longer needs to be checked.
    """

    def __init__(
        self,
        address_of: Callable[[str], str],
        exited: Callable[[str], None],
        resolve: sockets.Resolve,
    ) -> None:
        self._resolve = resolve
        self._address_of = address_of
        self._exited = exited
        self._checks: dict[str, asyncio.Task[None]] = {}
        self._closed = False

    def suspect(self, peer_id: str) -> None:
        if not self._closed and peer_id not in self._checks and len(self._checks) < AT_ONCE_MAX:
            self._checks[peer_id] = asyncio.create_task(self._check(peer_id), name="exit check")
            self._checks[peer_id].add_done_callback(lambda _: self._checks.pop(peer_id))

    async def close(self) -> None:
        self._closed = True
        await cancel_tasks(*self._checks.values())

    async def _check(self, peer_id: str) -> None:
        for pause_s in PAUSES_S:
            await asyncio.sleep(pause_s)
            address = self._address_of(peer_id)
            if (
                address
                and await refuses_connections(address, self._resolve)
                and self._address_of(peer_id) == address
            ):
                self._exited(peer_id)
                return


async def refuses_connections(address: str, resolve: sockets.Resolve) -> bool:
    try:
        async with asyncio.timeout(CONNECT_S):
            sock = await sockets.connect(host_of(address), port_of(address), resolve)
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    sock.close()
    return False
