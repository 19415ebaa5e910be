"""A condition produces one event when it begins and one when it ends.

Lost webhook events are counted.
"""

import pytest

from gd2raft.core import events, kv, model
from gd2raft.core.events import Event, Listed, Place
from gd2raft.core.findings import core_codes
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Condition, Conditions, update
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.monitoring.events.webhooks import Reached

pytestmark = pytest.mark.fast

DOWN = Condition(code="BRICK_OFFLINE", name="/b", volume="v1", brick="1", why="killed by SIGKILL")


def names(changed: conditions.Update) -> list[str]:
    return [name for _, name in changed.events]


def test_a_condition_is_reported_when_it_begins_and_ends_and_keeps_its_start_time() -> None:
    begun = update(Conditions(), [DOWN], set(), 10.0)
    assert names(begun) == ["BRICK_DISCONNECTED"]
    assert [c.since for c in begun.now.found] == [10.0]
    going = update(begun.now, [DOWN], set(), 20.0)
    assert going == (begun.now, [])
    ended = update(going.now, [], {DOWN.key}, 30.0)
    assert (names(ended), ended.now) == (["BRICK_CONNECTED"], Conditions())


def test_a_brick_deleted_with_its_volume_is_not_reported_as_back() -> None:
    begun = update(Conditions(), [DOWN], set(), 10.0)
    assert update(begun.now, [], set(), 20.0) == (Conditions(), [])


def test_every_condition_has_events_and_every_event_has_a_text() -> None:
    view = model.View(kv.KeyValueState())
    for code in core_codes():
        for name in code.events or ():
            condition = Condition(code=code.name, name="x", volume="v1", why="why")
            text = events.text_of(conditions.event_of(view, "p", (condition, name), 0.0))
            assert "{" not in text and text[0].islower(), text


def test_many_similar_conditions_are_merged_and_a_few_are_kept_separate() -> None:
    few = [Event(name="A", at=float(n), data={"host": f"n{n}"}) for n in range(5)]
    assert events.folded(few) == few
    (one,) = events.folded([*few, *few])
    assert (one.count, one.data) == (10, {"host": "n0, n1, n2, n3, n4"})
    assert events.text_of(one).endswith("(10 times)")


def test_a_webhook_that_was_offline_too_long_gets_the_number_of_lost_events() -> None:
    gone = [Listed(Place(n), Event(name="A", at=0.0)) for n in range(1, 11)]
    first = webhooks.without(Reached(revision=4), gone)
    assert (first.place, first.missed) == (Place(10), 6)
    later = [Listed(Place(n), Event(name="A", at=0.0)) for n in range(11, 14)]
    assert webhooks.without(first, later).missed == 9
    current = Reached(revision=99)
    assert webhooks.without(current, gone) is current
    body = webhooks.body_of("c" * 36, webhooks.missed_event(first, 5.0))
    assert (body["event"], body["message"]) == ("EVENTS_MISSED", {"count": "6"})


def test_a_body_has_glustereventsds_format_plus_an_id() -> None:
    event = Event(name="VOLUME_START", at=7.9, peer_id="p", volume="v1", data={"volume": "v1"})
    assert webhooks.body_of("c" * 36, Listed(Place(1), event)) == {
        "id": Place(1).identity("c" * 36),
        "nodeid": "p",
        "ts": 7,
        "event": "VOLUME_START",
        "message": {"volume": "v1", "name": "v1"},
    }


def test_a_disk_that_fills_further_shows_it_without_another_event() -> None:
    first, later = (Condition(code="BRICK_FULL", name="/b", why=f"{n} % used") for n in (90, 95))
    changed = update(update(Conditions(), [first], set(), 1.0).now, [later], set(), 2.0)
    assert [(c.why, c.since) for c in changed.now.found] == [("95 % used", 1.0)]
    assert not changed.events
