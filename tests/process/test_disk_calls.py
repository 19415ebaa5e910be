"""A place that hangs uses only its own threads."""

import asyncio
import threading
from collections.abc import Iterator

import pytest

from gd2raft.process.disk_calls import BRIEF, LONG_WORK, QUERIES, Budget, DiskCalls, DiskHangs
from gd2raft.steps.threads import in_thread

pytestmark = pytest.mark.fast
NEVER_S = 3600.0


class Disk:
    """Blocks its callers until `answers` is set."""

    def __init__(self) -> None:
        self.answers = threading.Event()
        self.calls: list[None] = []

    def read(self) -> bool:
        self.calls.append(None)
        return self.answers.wait()

    async def has_calls(self, count: int) -> None:
        while len(self.calls) < count:  # noqa: ASYNC110 (threads change it)
            await asyncio.sleep(0.001)


@pytest.fixture
def disk() -> Iterator[Disk]:
    yield (made := Disk())
    made.answers.set()


def test_calls_fail_at_once_while_overdue_ones_fill_the_budget(disk: Disk) -> None:
    async def main() -> None:
        calls = DiskCalls()
        while len(disk.calls) < QUERIES.threads:
            with pytest.raises(DiskHangs):
                await calls.run("/a", disk.read, timeout_s=0.01)
        with pytest.raises(DiskHangs, match="does not respond: '/a'"):
            await calls.run("/a", disk.read, timeout_s=NEVER_S)
        assert await calls.run("/b", int, "1", timeout_s=NEVER_S) == 1
        disk.answers.set()
        while True:
            try:
                assert await calls.run("/a", disk.read, timeout_s=NEVER_S)
                break
            except DiskHangs:
                await asyncio.sleep(0.001)
        assert len(disk.calls) == QUERIES.threads + 1

    asyncio.run(main())


def test_many_hung_places_delay_neither_another_place_nor_a_step(disk: Disk) -> None:
    async def main() -> None:
        calls = DiskCalls()
        hung = asyncio.gather(*(calls.run(f"/{n % 25}", disk.read) for n in range(250)))
        await disk.has_calls(25 * LONG_WORK.threads)
        assert await calls.run("/other", int, "1") == await in_thread(int, "1") == 1
        assert len(disk.calls) == 25 * LONG_WORK.threads
        disk.answers.set()
        assert await hung == [True] * 250

    asyncio.run(main())


def test_long_work_is_no_hang_and_leaves_room_for_queries(disk: Disk) -> None:
    async def main() -> None:
        calls = DiskCalls()
        crawls = asyncio.gather(*(calls.run("/a", disk.read) for _ in range(LONG_WORK.threads)))
        await disk.has_calls(LONG_WORK.threads)
        assert await calls.run("/a", int, "1", timeout_s=NEVER_S) == 1
        assert calls.oldest("/a") is None
        stamp = asyncio.create_task(calls.run("/a", disk.read, budget=BRIEF))
        await disk.has_calls(LONG_WORK.threads + 1)
        assert calls.oldest("/a") is not None
        disk.answers.set()
        await asyncio.gather(crawls, stamp)
        assert calls.oldest("/a") is None

    asyncio.run(main())


def test_a_call_that_timed_out_while_it_waited_never_begins(disk: Disk) -> None:
    async def main() -> None:
        calls, one = DiskCalls(), Budget("in turn", 1)
        first = asyncio.create_task(calls.run("/a", disk.read, budget=one))
        await disk.has_calls(1)
        with pytest.raises(DiskHangs):
            await calls.run("/a", disk.read, timeout_s=0.01, budget=one)
        disk.answers.set()
        assert await first
        with pytest.raises(ValueError, match="invalid literal"):
            await calls.run("/a", int, "x", budget=one)
        assert len(disk.calls) == 1

    asyncio.run(main())
