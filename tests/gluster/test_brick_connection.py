"""The timer that ends a connection to a brick, even if the daemon hangs."""

import asyncio
import socket

import pytest

from gd2raft.daemon import event_loop
from gd2raft.gluster import brick_connection

pytestmark = pytest.mark.fast


def test_a_connection_that_has_outlived_its_timer_ends_without_an_error():
    async def main(ours, theirs):
        async with brick_connection._timer(ours, 0.0):
            assert await asyncio.to_thread(theirs.recv, 1) == b""
            await asyncio.sleep(0.2)  # The loop notices that the timer has exited.

    ours, theirs = socket.socketpair()
    with ours, theirs:
        event_loop.run(main(ours, theirs))
