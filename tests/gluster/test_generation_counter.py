"""Between its polls, the counter examines an idle brick only if there is a reason."""

import asyncio
import itertools
from types import SimpleNamespace

import pytest

from gd2raft.gluster.restored_bricks import counter as counter_module
from gd2raft.gluster.restored_bricks import usage
from gd2raft.gluster.restored_bricks.counter import Counter

PID, OTHER_PID = 1, 2


@pytest.mark.parametrize(
    ("writers", "seen", "is_watched", "advances"),
    [
        pytest.param({OTHER_PID}, {}, True, [], id="another process writes"),
        pytest.param({PID}, {}, True, [True], id="the brick writes"),
        pytest.param(None, {}, True, [True], id="events are lost"),
        pytest.param(set(), {}, False, [True], id="the kernel reports nothing"),
        pytest.param(set(), {"witness": 1}, True, [False], id="a witness advances"),
    ],
)
def test_an_idle_brick_is_skipped_unless_it_may_have_changed(
    monkeypatch, writers, seen, is_watched, advances
):
    kernel = SimpleNamespace(take=set, watch=lambda _: is_watched)
    monkeypatch.setattr(usage, "Writers", lambda _: kernel)
    monkeypatch.setattr(usage, "_activity_of", lambda _: b"before")
    processes = SimpleNamespace(status=lambda _: SimpleNamespace(pid=PID))
    counter = Counter(SimpleNamespace(processes=processes), SimpleNamespace(news=None), None)
    local = SimpleNamespace(
        brick=SimpleNamespace(id="a", path="/a"),
        volume=SimpleNamespace(options={}),
        lock=asyncio.Lock(),
        seen={},
        stamp=object(),
        held=False,
        lacks_brick_list=False,
    )
    counter._store = lambda _, changed, *__: asyncio.sleep(0, changed)

    async def stored():
        counter._count([local])
        return [await task for task in list(counter._tasks)]

    async def scenario():
        counter._advanced["a"] = asyncio.get_running_loop().time()
        assert await stored() == [True]
        counter._usage.watch("/a")
        assert await stored() == []

        monkeypatch.setattr(usage, "_activity_of", lambda _: b"after")
        kernel.take, local.seen = lambda: writers, seen
        assert await stored() == advances

    asyncio.run(scenario())


def test_a_brick_that_keeps_changing_is_written_at_once_at_first_and_then_rarely(monkeypatch):
    now, writes = 1000.0, []
    monkeypatch.setattr(usage, "Writers", lambda _: None)
    monkeypatch.setattr(counter_module, "loop_time", lambda: now)
    counter = Counter(None, SimpleNamespace(news=None), None)
    while now < 1000.0 + 3600:
        writes.append(now)
        counter._pause("a", now, 0.25)
        now = counter._due["a"]
    assert writes[:8] == [1000.0 + number / 4 for number in range(8)]
    assert max(later - earlier for earlier, later in itertools.pairwise(writes)) == 4.0
    assert len(writes) < 1000
