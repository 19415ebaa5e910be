"""A peer with several addresses is reachable as long as one of them works."""

import asyncio
from collections.abc import Callable
from typing import Any, cast

import pytest

from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import DialFailed
from gd2raft.rpc.ways import Ways

pytestmark = pytest.mark.fast

ADDRESSES = ("node2:24008", "10.0.0.2:24008")


class Link:
    """The part of a connection that these tests use."""

    def __init__(self, way: str) -> None:
        self.way = way
        self.aborted = False

    def abort(self, why: str) -> None:
        self.aborted = True


def dialled(tried: list[str], leads: Callable[[str], bool]) -> Any:
    async def dial(way: str) -> Connection:
        tried.append(way)
        if not leads(way):
            raise DialFailed(f"{way}: unknown")
        return cast(Connection, Link(way))

    return dial


def test_a_working_address_is_tried_after_a_failed_one_and_then_preferred() -> None:
    async def run() -> None:
        ways, tried = Ways(lambda *_: ADDRESSES), list[str]()
        dial = dialled(tried, lambda way: way.startswith("10."))
        for _ in range(2):
            found = cast(Link, await ways.dial(ADDRESSES[0], dial))
            assert found.way == ADDRESSES[1] and not found.aborted
        assert tried == [*ADDRESSES, ADDRESSES[1]]

    asyncio.run(run())


def test_the_first_address_is_reported_when_all_fail() -> None:
    async def run() -> None:
        with pytest.raises(DialFailed, match="node2:24008: unknown"):
            await Ways(lambda *_: ADDRESSES).dial(ADDRESSES[0], dialled([], lambda way: False))

    asyncio.run(run())


def test_a_hanging_name_lookup_blocks_nothing() -> None:
    async def run() -> None:
        async def dial(way: str) -> Connection:
            if way == ADDRESSES[0]:
                await asyncio.Event().wait()
            return cast(Connection, Link(way))

        async with asyncio.timeout(5):
            found = await Ways(lambda *_: ADDRESSES).dial(ADDRESSES[0], dial)
        assert cast(Link, found).way == ADDRESSES[1]

    asyncio.run(run())


def test_another_address_serves_only_the_peer_that_was_found_there() -> None:
    async def run() -> None:
        ways = Ways(lambda address, peer_id: ADDRESSES if peer_id == "moved" else ())
        dial = dialled([], lambda way: way.startswith("10."))
        await ways.dial(ADDRESSES[0], dial, "moved")
        with pytest.raises(DialFailed):
            await ways.dial(ADDRESSES[0], dial)

    asyncio.run(run())
