"""Lets the worker, which has no event loop, use the client of its brick."""

import asyncio
from collections.abc import Awaitable

from gd2raft.sunrpc import brick_locks
from gd2raft.sunrpc.brick_access import Login
from gd2raft.sunrpc.brick_locks import BrickLocks


class Connection:
    """Pass each call of `brick` to `wait`. Raises OSError."""

    def __init__(self, login: Login, timeout_s: float) -> None:
        self._loop = asyncio.new_event_loop()
        self._timeout_s = timeout_s
        try:
            self.brick = self.wait(_log_in(login))
        except OSError:
            self._loop.close()
            raise

    def wait[T](self, call: Awaitable[T]) -> T:
        try:
            return self._loop.run_until_complete(asyncio.wait_for(call, self._timeout_s))
        except TimeoutError:
            raise TimeoutError("timed out") from None

    def close(self) -> None:
        self._loop.run_until_complete(self.brick.close())
        self._loop.close()


async def _log_in(login: Login) -> BrickLocks:
    with await brick_locks.connect(login) as connection:
        return await BrickLocks.log_in(connection, login, delay_removal=True)
