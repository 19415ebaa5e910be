"""GlusterFS's reports are combined, and neither displace nor delay the pool's own events."""

import asyncio

import pytest
from memory_store import MemoryStore
from structlog.testing import capture_logs
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.core import events, kv, model
from gd2raft.core.events import Event, Listed, Place
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.monitoring.events.gluster_events import Taken, parse
from gd2raft.core.monitoring.events.report_bursts import SINGLE_MAX, ReportBursts
from gd2raft.observe.events.notebook import AT_ONCE_MAX, Notebook
from gd2raft.store.interface import StoreError

pytestmark = pytest.mark.fast


def split_brain(volume: str, file: int, at: float = 0.0) -> Taken:
    taken = parse(f"1 110 subvol={volume}-replicate-0;file={file}".encode(), "p", at)
    assert taken is not None
    return taken


def test_a_burst_becomes_a_few_reports_and_one_with_the_count_of_the_rest() -> None:
    bursts = ReportBursts()
    admitted = [bursts.admits(split_brain("v", file), "v") for file in [*range(3000), 5, 2999]]
    assert sum(admitted) == SINGLE_MAX
    assert bursts.admits(split_brain("other", 1), "other")
    (combined,) = bursts.combined()
    assert (combined.event.volume, combined.event.count) == ("v", 3000 - SINGLE_MAX)
    assert bursts.combined() == []
    assert bursts.admits(split_brain("v", 1, at=60.0), "v")


def history(own: int, reports: int) -> list[Listed]:
    keys = [f"{model.EVENTS}own"] * own + [f"{events.REPORTS}report"] * reports
    event = Event(name="A", at=0.0)
    return [Listed(Place(number), event, key) for number, key in enumerate(keys, 1)]


def test_any_number_of_reports_outdates_only_reports() -> None:
    found = history(events.KEPT, 3000)
    assert events.outdated(found) == found[events.KEPT : -events.REPORTS_KEPT]


def test_a_webhook_still_gets_the_events_that_are_older_than_deleted_reports() -> None:
    found = history(5, 3)
    reached = webhooks.without(webhooks.Reached(revision=2), found[5:], found[2].place)
    assert (reached.place, reached.missed) == (Place(2), 3)


class StrictStore(MemoryStore):
    async def commit(self, commit: kv.Commit, *, timeout_s: float) -> int:
        assert sum(len(put.key) + len(put.value) for put in commit.put) <= kv.COMMIT_BYTES_MAX
        assert len({put.key.startswith(events.REPORTS) for put in commit.put}) == 1
        return await super().commit(commit, timeout_s=timeout_s)


def test_large_reports_and_large_events_are_all_stored() -> None:
    large = {f"field{number}": "x" * 1000 for number in range(8)}

    async def main() -> None:
        pool = KnownPool("p", StrictStore())
        notebook = Notebook(pool)
        for number in range(2 * AT_ONCE_MAX):
            notebook.note_once(f"{events.REPORTS}{number}", Event(name="R", at=0.0, data=large))
        notebook.note_once(f"{model.EVENTS}quorum", Event(name="POOL_QUORUM_LOST", at=0.0))
        notebook.note(*(Event(name=f"E{n}", at=0.0, data=large) for n in range(AT_ONCE_MAX)))
        notebook.start()
        await until(lambda: len(pool.store.list(model.EVENTS)) == 2 * AT_ONCE_MAX + 1)
        await notebook.close()
        assert pool.store.get(f"{model.EVENTS}quorum") is not None

    asyncio.run(main())


class SlowToReturn(MemoryStore):
    refusals = 5

    async def commit(self, commit: kv.Commit, *, timeout_s: float) -> int:
        if self.refusals:
            self.refusals -= 1
            raise StoreError("no quorum")
        return await super().commit(commit, timeout_s=timeout_s)


def test_an_outage_of_the_store_is_logged_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gd2raft.observe.events.notebook.RETRY_S", 0.0)

    async def main() -> None:
        pool = KnownPool("p", SlowToReturn())
        notebook = Notebook(pool)
        notebook.note(Event(name="E", at=0.0))
        notebook.start()
        await until(lambda: pool.store.list(model.EVENTS))
        await notebook.close()

    with capture_logs() as logged:
        asyncio.run(main())
    assert [line["why"] for line in logged if "why" in line] == ["no quorum"]
