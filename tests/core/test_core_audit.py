"""The audit trail outlasts other events, and describes what commands have replaced."""

import pytest

from gd2raft.core import audit, events, kv, model
from gd2raft.core.events import Event
from gd2raft.core.plan import Change, Plan
from gd2raft.core.transactions.previous_values import replaced_by


class Pool:
    """A state whose events are deleted as the leader does it."""

    def __init__(self) -> None:
        self.state = kv.KeyValueState()
        self.view = model.View(self.state)
        self.count = 0

    def apply(self, commit: kv.Commit) -> None:
        kv.check_limits(commit)
        self.state.apply(kv.Operation(commit=commit))

    def happen(self, count: int, user: str = "", **data: str) -> None:
        for _ in range(count):
            self.count += 1
            event = Event(name="VOLUME_SET", at=float(self.count), user=user, data=data)
            self.apply(kv.Commit(put=(kv.Put(f"{model.EVENTS}{self.count}", model.dump(event)),)))

    def expire(self, *, dies: bool = False) -> None:
        while events.has_too_many(self.view):
            found = events.listed(self.view)
            gone = events.outdated(found)
            for commit in audit.archiving(self.view, found, gone):
                self.apply(commit)
            if dies:
                return
            self.apply(kv.Commit(delete=tuple(each.key for each in gone)))

    def trail(self) -> list[int]:
        return [int(entry.event.at) for entry in audit.newest_first(self.view)]


def test_the_trail_survives_20000_other_events() -> None:
    pool = Pool()
    pool.happen(3, "ann")
    assert audit.begins(pool.view) is None
    for _ in range(10):
        pool.happen(2000)
        pool.expire()
    pool.happen(1, "bob")
    assert pool.trail() == [20004, 3, 2, 1]
    assert len(events.listed(pool.view)) <= events.KEPT + events.SLACK
    assert (audit.begins(pool.view), events.begins(pool.view)) == (1.0, 18004.0)


def test_a_full_trail_loses_its_oldest_commands(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(audit, "KEPT", 2500)
    pool = Pool()
    for _ in range(2):
        pool.happen(3000, "ann")
        pool.expire()
    assert pool.trail() == list(range(6000, 3500, -1))
    assert audit.begins(pool.view) == 3501.0


def test_large_commands_are_listed_once_if_the_leader_dies_before_it_deletes_them() -> None:
    pool = Pool()
    pool.happen(1500, "ann", options="x" * events.VALUE_CHARS_MAX)
    pool.happen(events.KEPT)
    pool.expire(dies=True)
    assert pool.trail() == list(range(1500, 0, -1))
    pool.expire()
    assert pool.trail() == list(range(1500, 0, -1))


def test_the_old_values_of_a_volume_have_no_secret() -> None:
    pool = Pool()
    options = {"a.b": "1", "same": "1", "features.s3plugin-seckey": "s3cret"}
    volume = model.Volume(
        id="v", name="v1", state=model.VolumeState.STARTED, username="u", password="p",
        subvols=(), options=options, capacity=1 << 30,
    )  # fmt: skip
    pool.apply(kv.Commit(put=(kv.Put("volumes/v1", model.dump(volume)),)))
    record = {"options": {"a.b": "2", "same": "1", "new": "1"}, "capacity": 2 << 30}
    assert replaced_by(pool.view, Plan(changes=(Change("volumes/v1", record),))) == (
        "a.b=1 features.s3plugin-seckey=[hidden] new=(not set) size=1 GiB"
    )
    assert replaced_by(pool.view, Plan(changes=(Change("volumes/v2", record),))) == ""
