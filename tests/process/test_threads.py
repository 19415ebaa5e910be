"""Threads are reused during a burst of calls, and end after it."""

import asyncio
import threading
from concurrent.futures import Future

import pytest
from waiting import until

from gd2raft.process import threads

pytestmark = pytest.mark.fast


def burst(pool: threads.Threads) -> set[threading.Thread]:
    """Run eight calls at once, and return their threads."""
    together, results = threading.Barrier(8, timeout=20), [Future() for _ in range(8)]
    for result in results:
        pool.submit(result, lambda: (together.wait(), threading.current_thread()))
    return {result.result(20)[1] for result in results}


def test_a_second_burst_starts_no_thread_and_only_the_spare_ones_remain(monkeypatch) -> None:
    monkeypatch.setattr(threads, "LINGER_S", 3600)
    first = burst(pool := threads.Threads())
    asyncio.run(until(lambda: pool._spare == 8))
    assert burst(pool) == first
    asyncio.run(until(lambda: pool._spare == 8))
    monkeypatch.setattr(threads, "LINGER_S", 0.0)
    burst(pool)
    asyncio.run(until(lambda: sum(thread.is_alive() for thread in first) <= threads.SPARE_MAX))
