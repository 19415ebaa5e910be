"""A returning replica is accused of the writes that it has missed, and of no others."""

import asyncio
import contextlib
import os
from types import SimpleNamespace

import pytest
from replicas_kit import Replicas

from gd2raft.brick.tree import gfid_of
from gd2raft.core.copies.entries import DIRTY
from gd2raft.gluster import brick_connection
from gd2raft.healing import missed_writes
from gd2raft.healing.missed_writes import RECONNECT_S, REDIAL_S, RETRY_S

pytestmark = [pytest.mark.fast, pytest.mark.root]

NOW = 1_000_000.0
DATA = (1, 0, 0)


class Outage(Replicas):
    """The first brick started a second ago, and a client has been writing "db" without it."""

    def __init__(self, root, monkeypatch, **shape) -> None:
        super().__init__(root, monkeypatch, **shape)
        self.started_at = NOW - 1
        self.waited_s = 0.0
        self.offline_s = 1000.0
        clock = SimpleNamespace(time=lambda: NOW, monotonic=lambda: self.waited_s)
        monkeypatch.setattr(missed_writes, "time", clock)
        monkeypatch.setattr(asyncio, "sleep", self._sleep)
        for number, _ in enumerate(self.volume.bricks(), 1):
            self.path(number, "db").write_text("pages")
            self.give_gfid(number, "db")
            self.accuse(number, "db", DIRTY, DATA)
            self.written(number, ago_s=0.5)
        self.written(1, ago_s=60)

    async def _sleep(self, seconds: float) -> None:
        self.waited_s += seconds
        assert self.waited_s < 60
        if self.waited_s >= self.offline_s:
            self.offline.clear()

    def written(self, *numbers: int, ago_s: float) -> None:
        for number in numbers:
            os.utime(self.path(number, "db"), (NOW, NOW - ago_s))

    def accusers(self, returning: int = 1) -> dict[int, tuple[int, ...]]:
        """Let a client ask for a brick's port, and return the marks against that brick."""
        context = self.context(returning)
        brick = self.brick(returning)
        asyncio.run(missed_writes.record(context, self.ask_peer, self.volume, brick))
        found = {}
        for number, _ in enumerate(self.volume.bricks(), 1):
            if counts := self.accused_by(number, "db").get(returning):
                found[number] = counts
        return found


@pytest.fixture
def outage(tmp_path, monkeypatch) -> Outage:
    return Outage(tmp_path, monkeypatch)


def test_only_the_other_copies_of_its_set_accuse_it_once_all_clients_wait(tmp_path, monkeypatch):
    outage = Outage(tmp_path, monkeypatch, sets=2)
    assert outage.accusers() == {2: DATA, 3: DATA}
    assert outage.waited_s == RECONNECT_S - 1
    assert outage.accusers() == {2: DATA, 3: DATA}, "an existing mark is not raised"


def test_an_arbiter_neither_accuses_nor_is_accused(tmp_path, monkeypatch):
    outage = Outage(tmp_path, monkeypatch, arbiter=True)
    outage.written(3, ago_s=60)
    assert (outage.accusers(3), outage.waited_s) == ({}, 0)
    outage.written(3, ago_s=0.5)
    assert outage.accusers() == {2: DATA}


@pytest.mark.parametrize(
    ("ago_s", "is_accused", "waits"),
    [(0, True, True), (2, False, True), (10, False, False), (-10, False, False)],
)
def test_only_a_file_that_is_being_written_is_marked(outage, ago_s, is_accused, waits):
    outage.written(2, 3, ago_s=ago_s)
    assert bool(outage.accusers()) == is_accused
    assert bool(outage.waited_s) == waits


def test_a_copy_without_a_write_in_flight_accuses_nobody(outage):
    outage.accuse(3, "db", DIRTY, (-1, 0, 0))
    assert outage.accusers() == {2: DATA}


def test_a_mark_for_attributes_does_not_stand_for_the_data(outage):
    outage.accuse(2, "db", 1, (0, 1, 0))
    assert outage.accusers()[2] == (1, 1, 0)


def test_a_copy_that_a_write_has_reached_since_the_start_is_not_accused(outage):
    outage.written(1, ago_s=0.7)
    assert outage.accusers() == {}


def test_a_copy_that_accuses_another_is_not_accused_back(outage):
    outage.accuse(1, "db", 2, DATA)
    assert outage.accusers() == {}


def test_a_short_outage_is_recorded_too(outage):
    outage.written(1, ago_s=1.2)
    assert outage.accusers() == {2: DATA, 3: DATA}


def test_a_brick_that_kept_running_is_accused_only_if_the_writer_does_not_reach_it(outage):
    outage.started_at = NOW - 1000
    outage.written(1, ago_s=2)
    assert (outage.accusers(), outage.waited_s) == ({}, 0)
    outage.written(1, ago_s=3)
    assert (outage.accusers(), outage.waited_s) == ({2: DATA, 3: DATA}, RECONNECT_S)


def test_one_partner_that_answers_is_enough(outage):
    outage.offline = {2}
    assert outage.accusers() == {3: DATA}


def test_silent_partners_are_awaited_for_a_limited_time(outage):
    outage.offline = {2, 3}
    assert outage.accusers() == {}
    assert outage.waited_s == pytest.approx(REDIAL_S, abs=2 * RETRY_S)
    outage.offline_s = outage.waited_s + 1
    assert outage.accusers() == {2: DATA, 3: DATA}


def test_a_single_silent_partner_is_not_awaited(tmp_path, monkeypatch):
    outage = Outage(tmp_path, monkeypatch, width=2)
    outage.offline = {2}
    assert (outage.accusers(), outage.waited_s) == ({}, 0)


def test_a_file_that_has_just_been_deleted_does_not_cost_another_its_mark(outage, monkeypatch):
    outage.path(2, "journal").touch()
    gone = outage.give_gfid(2, "journal")
    outage.accuse(2, "journal", DIRTY, DATA)
    os.utime(outage.path(2, "journal"), (NOW, NOW))
    calls = []

    async def add_to_counters(gfid, _deltas, *, wide):
        if gfid == gone:
            raise FileNotFoundError
        for _ in range(3):
            await asyncio.to_thread(int)  # This reply takes longer than the error.
        calls.append("marked")

    @contextlib.asynccontextmanager
    async def connected(*_):
        try:
            yield SimpleNamespace(add_to_counters=add_to_counters)
        finally:
            calls.append("closed")

    monkeypatch.setattr(brick_connection, "connected", connected)
    wanted = missed_writes.Returning("b1", [gone, gfid_of(bytes(outage.path(2, "db")))])
    asyncio.run(missed_writes.ACCUSE.answer(outage.context(2), outage.volume, wanted))
    assert calls == ["marked", "closed"]
