"""A change reaches only the listeners that it concerns."""

import pytest

from gd2raft.core.changes import Changes, Listener, Listeners, OwnVolumes
from gd2raft.core.kv import Event

pytestmark = pytest.mark.fast


def test_events_of_several_kinds_keep_their_order() -> None:
    keys = ["peers/b", "volumes/one", "peers", "peers/a", "txn/1"]
    changes = Changes([Event(1, key, b"") for key in keys])
    assert [e.key for e in changes.under("volumes/", "peers/")] == [keys[0], keys[1], keys[3]]
    assert [e.key for e in changes.under("peers/")] == ["peers/b", "peers/a"]
    assert changes.kinds == {"peers", "volumes", "txn"}


def test_each_concerned_listener_is_called_once_and_in_order() -> None:
    calls = []

    def listener(*about: str) -> Listener:
        return Listener.of(lambda events: calls.append(about), *about)

    watched = [("volumes/", "peers/"), ("txn/",), ("options/groups/",), ("peers/",)]
    listeners = Listeners(listener(*about) for about in watched)
    listeners.tell(Changes([Event(1, k, b"") for k in ("peers/a", "options/global", "volumes/v")]))
    assert calls == [watched[0], watched[3]]
    listeners.tell(None)
    assert calls[2:] == watched


def test_a_peer_is_notified_of_a_volume_from_its_first_brick_until_it_loses_the_last() -> None:
    own, seen = set(), []
    volumes = OwnVolumes(lambda: frozenset(own), [seen.append])

    def notified(*names: str) -> list[list[str]]:
        seen.clear()
        volumes.on_events([Event(1, f"volumes/{name}", b"") for name in names])
        return [[event.key for event in events] for events in seen]

    assert notified("mine", "other") == []
    own.add("mine")
    assert notified("mine", "other") == [["volumes/mine"]]
    assert notified("other") == []
    own.clear()
    assert notified("mine") == [["volumes/mine"]]
    assert notified("mine") == []
    volumes.on_events(None)
    assert seen == [None]
