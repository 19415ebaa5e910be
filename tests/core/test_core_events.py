"""Event records: their order, ids and retention, and the events of commands."""

import re
from types import SimpleNamespace

import pytest

from gd2raft.core import events, kv, model
from gd2raft.core.event_sentences import ACTIONS, sentence_of
from gd2raft.core.events import Event, Place, place_of
from gd2raft.core.plan import Change, Plan
from gd2raft.core.transactions.command_events import about, event_of
from gd2raft.core.transactions.phases import Phase, Remembered, Transaction
from gd2raft.daemon.registry import registry

pytestmark = pytest.mark.fast

POOL = "cccccccc-cccc-4ccc-8ccc-cccccccccccc"


def add(state: kv.KeyValueState, *names: str) -> None:
    """Add the events at one revision."""
    puts = tuple(
        kv.Put(f"{model.EVENTS}{name}", events.encoded(Event(name=name, at=1.0))) for name in names
    )
    state.apply(kv.Operation(commit=kv.Commit(put=puts)))


def test_events_are_listed_in_arrival_order_whatever_their_keys() -> None:
    state = kv.KeyValueState()
    add(state, "Z")
    add(state, "B", "A")
    add(state, "C")
    found = events.listed(model.View(state))
    assert [each.event.name for each in found] == ["Z", "A", "B", "C"]
    assert [e.event.name for e in events.listed(model.View(state), found[1].place)] == ["B", "C"]


def test_ids_increase_with_time_and_encode_the_position() -> None:
    places = [Place(1), Place(1, 1), Place(4095, 16383), Place(4096), Place(1 << 59)]
    ids = [place.identity(POOL) for place in places]
    assert ids == sorted(ids)
    assert [place_of(identity) for identity in ids] == places


@pytest.mark.parametrize("text", ["", "x" * 36, POOL, "12", "2026-01-31T12:00:00Z"])
def test_an_invalid_event_id_has_no_position(text: str) -> None:
    assert place_of(text) is None


def test_the_oldest_events_are_dropped_when_there_are_too_many() -> None:
    found = [events.Listed(Place(n), Event(name="A", at=0.0)) for n in range(events.KEPT)]
    more = [events.Listed(Place(events.KEPT + n), Event(name="A", at=0.0)) for n in range(200)]
    assert events.outdated(found + more[: events.SLACK]) == []
    assert events.outdated(found + more) == found[:200]


def test_events_of_one_revision_are_dropped_together_so_that_ids_stay_stable() -> None:
    found = [events.Listed(Place(*divmod(n, 7)), Event(name="A", at=0.0)) for n in range(2200)]
    assert events.outdated(found) == found[:196]


@pytest.mark.parametrize(("count", "ending"), [(3, "n0, n1, n2"), (500, "n180 and 319 more")])
def test_a_join_of_several_peers_names_them(count: int, ending: str) -> None:
    changes = tuple(Change(f"peers/{n}", {"hostname": f"n{n}"}) for n in range(count))
    details = about(model.View(kv.KeyValueState()), Plan(changes=changes))
    assert details["host"].endswith(ending) and details["count"] == str(count)


def test_an_option_change_is_reported_without_the_volumes_secrets() -> None:
    state = kv.KeyValueState()
    volume = model.Volume(
        id="v", name="v1", state=model.VolumeState.STARTED, username="u", password="s3cret",
        subvols=(), options={"a.b": "1", "c.d": "2"},
    )  # fmt: skip
    state.apply(kv.Operation(commit=kv.Commit(put=(kv.Put("volumes/v1", model.dump(volume)),))))
    record = {"id": "v", "name": "v1", "password": "s3cret", "options": {"a.b": "3"}}
    details = about(model.View(state), Plan(changes=(Change("volumes/v1", record),)))
    assert details == {"volume": "v1", "options": "a.b=3 c.d reset"}


def test_a_new_brick_is_named_as_it_was_typed() -> None:
    state = kv.KeyValueState()
    peer = model.Peer(id="p", name="p", hostname="10.9.0.1", addresses=(), client_addresses=())
    put = kv.Put(model.peer_key("p"), model.dump(peer))
    state.apply(kv.Operation(commit=kv.Commit(put=(put,))))
    record = {"subvols": [{"bricks": [{"id": "b", "peer_id": "p", "host": "node1", "path": "/b"}]}]}
    details = about(model.View(state), Plan(changes=(Change("volumes/v1", record),)))
    assert details["bricks"] == "node1:/b"


def test_the_end_of_a_command_reports_its_user_and_outcome() -> None:
    record = Transaction(
        id="t", command="volume-start", phase=Phase.COMPLETING, initiator="p1", started=1.0,
        user="ann", request_id="r1", about={"volume": "v1"},
    )  # fmt: skip
    done = event_of(record, Remembered(command="volume-start"), undone=False, now=2.0)
    assert (done.name, done.user, done.request_id, done.volume) == (
        "VOLUME_START",
        "ann",
        "r1",
        "v1",
    )
    assert events.text_of(done) == "volume v1 was started"
    failed = Remembered(command="volume-start", error={"message": "disk gone"})
    event = event_of(record, failed, undone=True, now=2.0)
    assert (event.name, event.data["error"]) == ("VOLUME_START_FAILED", "disk gone")
    assert events.text_of(event) == "volume v1 could not be started: disk gone"


def test_the_events_of_every_command_have_a_sentence() -> None:
    fields = re.findall(r"\{([a-z-]+)\}", str(ACTIONS))
    for command in registry().commands.values():
        name = command.event or command.name.upper().replace("-", "_")
        assert name in ACTIONS, "add the command's event to gd2raft/core/event_sentences.py"
        failed = sentence_of(command.failed_event or f"{name}_FAILED", dict.fromkeys(fields, "x"))
        assert "could not be" in failed, name


def test_a_service_that_loses_its_bricks_is_not_called_a_client() -> None:
    def text(client_pid: str) -> str:
        data = {"client-pid": client_pid, "subvol": "s"}
        return events.text_of(events.Event(name="AFR_SUBVOLS_DOWN", at=0.0, data=data))

    assert text("-6") == "a self-heal daemon reaches no brick of subvolume s"
    assert text("0") == "a client reaches no brick of subvolume s"


def test_the_arguments_that_events_show_are_fields_of_the_requests() -> None:
    audited = [command for command in registry().commands.values() if command.audited]
    assert len(audited) > 25
    for command in audited:
        assert set(command.audited) <= set(command.request.__struct_fields__), command.name


def test_a_command_can_name_its_event() -> None:
    record = Transaction(
        id="t", command="peer-add", phase=Phase.COMPLETING, initiator="p1", started=1.0
    )
    name = registry().commands["peer-add"].event
    event = event_of(record, Remembered(command="peer-add"), undone=True, now=2.0, name=name)
    assert event.name == "PEER_ATTACH_FAILED"


@pytest.mark.parametrize(("percent", "shown"), [(-1, {}), (70, {"soft-percent": "70"})])
def test_a_soft_limit_is_shown_only_when_it_was_given(percent: int, shown: dict[str, str]) -> None:
    request = SimpleNamespace(soft_percent=percent)
    assert about(model.View(kv.KeyValueState()), Plan(), ["soft_percent"], request) == shown
