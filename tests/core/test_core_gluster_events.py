"""Datagrams from GlusterFS's processes: parsing and deduplication."""

import pytest
from pool_kit import Pool, host

from gd2raft.core import kv, model
from gd2raft.core.monitoring.events.gluster_events import (
    DATAGRAM_BYTES_MAX,
    Settling,
    Subject,
    Taken,
    is_of_former_graph,
    parse,
    split_brains,
    subject_of,
)

pytestmark = pytest.mark.fast


def taken(text: str, now: float = 600.0) -> Taken:
    found = parse(text.encode(), "p", now)
    assert found is not None
    return found


def test_a_split_brain_is_parsed_despite_the_space_in_afrs_key() -> None:
    event = taken("1 110 client-pid=-6; subvol=v-1-replicate-0;type=data;file=<gfid:a>").event
    assert (event.name, event.volume, event.at) == ("AFR_SPLIT_BRAIN", "v-1", 600.0)
    assert event.data["subvol"] == "v-1-replicate-0"


def test_a_thousand_identical_reports_within_a_minute_are_one_event() -> None:
    text = "1 110 client-pid={}; subvol=v1-replicate-0;type=data;file=<gfid:{}>"
    assert len({taken(text.format(n, "a"), 600.0 + n / 20).key for n in range(1000)}) == 1
    assert taken(text.format(1, "a")).key != taken(text.format(1, "b")).key
    assert taken(text.format(1, "a")).key != taken(text.format(1, "a"), 660.0).key


def test_a_name_with_special_characters_stays_in_its_value() -> None:
    data = taken("1 96 gfid=x;path=/a;b=c;d\x1b[2J;brick=/b").event.data
    assert data == {"gfid": "x", "path": "/a", "b": "c;d?[2J", "brick": "/b"}
    assert taken("1 100 gfid=(null)").event.data == {"gfid": ""}


@pytest.mark.parametrize(
    "data",
    [b"", b"\xff\xfe", b"1 3 name=v1", b"1 x a=b", b"1 99999 a=b", b"1 110 " + b"a" * DATAGRAM_BYTES_MAX],
)  # fmt: skip
def test_non_events_and_events_that_the_daemon_reports_itself_are_skipped(data: bytes) -> None:
    assert parse(data, "p", 0.0) is None


@pytest.mark.parametrize(
    ("happens", "expected"),
    [
        ("down up .", ""),  # a client that starts
        ("down . down . up .", "down up"),
        ("up . down .", "down"),  # cut off just after mounting
        ("up down .", "down"),
        ("down . up . down . up .", "down up down up"),
        ("switch down .", ""),
        ("switch . down .", ""),
        ("switch down down .", "down"),
        ("switch down . down .", "down"),
        ("switch later down .", "down"),
        ("switch down failed .", "down"),
        ("up . later down exit .", ""),
        ("down down exit .", "down"),
    ],
)
def test_an_outage_is_reported_but_the_teardown_of_a_clients_graph_is_not(
    happens: str, expected: str
) -> None:
    """Each full stop lets the events settle."""
    settling, now, stored = Settling(), 0.0, {}
    for sentence in happens.split(".")[:-1]:
        for word in sentence.split():
            now += 100 if word == "later" else 1
            if number := {"down": 109, "up": 108, "switch": 108}.get(word):
                event = taken(f"1 {number} subvol=v1-replicate-0", now)
                settling.put(event, switching=word == "switch")
        if out := settling.settled(exited=sentence.count("exit"), intact="failed" not in sentence):
            stored[out.key] = out.event.name.rpartition("_")[2].lower()
    assert " ".join(stored.values()) == expected


@pytest.mark.parametrize(
    ("number", "intact", "starting", "due_s"),
    [(108, True, True, 0), (109, False, True, 0), (109, True, False, 0.4), (109, True, True, 5)],
)
def test_only_a_process_that_may_be_starting_is_waited_for(
    number: int, intact: bool, starting: bool, due_s: float
) -> None:
    settling = Settling()
    settling.put(taken(f"1 {number} subvol=v-replicate-0", 0), switching=False, starting=starting)
    assert next(s for s in (0, 0.4, 4, 5) if settling.is_due(s, intact=intact)) == due_s


@pytest.mark.parametrize(("event", "expected"), [([109], True), ([109, 108], False)])
def test_bricks_confirm_an_explained_down_unless_it_is_over(
    event: list[int], expected: bool
) -> None:
    settling = Settling(900, unheard=[100.0])
    for number in event:
        settling.put(taken(f"1 {number} subvol=v-replicate-0"), switching=False)
        assert settling.settled(exited=0, intact=True) is None
    assert bool(settling.confirmed()) == expected
    assert settling.confirmed() is None


def test_an_up_event_from_one_machine_says_nothing_about_another() -> None:
    up, down, other = (taken(f"1 {n} subvol=v1-replicate-0").event for n in (108, 109, 110))
    assert subject_of(up, "a") == subject_of(down, "a") != subject_of(down, "b")
    assert subject_of(other, "a") is None


@pytest.mark.parametrize(
    ("downs", "expected"), [([400], False), ([400, 401], True), ([1100], True)]
)
def test_a_graph_from_before_a_restart_explains_one_down(downs: list[int], expected: bool) -> None:
    settling = Settling(900, unheard=[100.0])
    for at in downs:
        settling.put(taken("1 109 subvol=v-replicate-0", at), switching=False)
    assert bool(settling.settled(exited=0, intact=True)) == expected


def test_only_split_brains_since_a_volumes_heals_began_count() -> None:
    old, file, directory, other = (f"{n * 8}-0000-4000-8000-{n * 12}" for n in "abcd")
    puts = []
    for at, volume, what in (
        (100.0, "v1", f"type=data;file={old}"),
        (200.0, "v1", f"type=data;file={file}"),
        (300.0, "v1", f"type=gfid;file=<gfid:{directory}>/{old}>;count=2"),
        (300.0, "v1", "type=data;file=../../etc"),
        (300.0, "v2", f"type=data;file={other}"),
    ):
        found = taken(f"1 110 client-pid=-6; subvol={volume}-replicate-0;{what}", at)
        puts.append(kv.Put(found.key, model.dump(found.event)))
    state = kv.KeyValueState()
    state.apply(kv.Operation(commit=kv.Commit(put=tuple(puts))))
    assert split_brains(model.View(state), {"v1": 150.0}) == {"v1": {file, directory}}


@pytest.mark.parametrize(
    ("replica", "subvolume", "down", "former"),
    [
        (3, "v-replicate-0", "AFR_QUORUM_FAIL", False),
        (3, "v-replicate-1", "AFR_SUBVOLS_DOWN", True),
        (2, "v-replicate-0", "AFR_SUBVOLS_DOWN", False),
        (2, "v-replicate-0", "AFR_QUORUM_FAIL", True),
        (1, "v-replicate-0", "AFR_SUBVOLS_DOWN", True),
    ],
)
def test_a_subvolume_or_a_quorum_that_the_volume_lacks_belongs_to_a_former_graph(
    replica: int, subvolume: str, down: str, former: bool
) -> None:
    pool = Pool(3)
    bricks = [f"{host(number)}:/b" for number in range(1, replica + 1)]
    pool.volume("v", *bricks, replica=replica if replica > 1 else 0, force=True)
    assert is_of_former_graph(pool.view(), Subject("a", False, "v", subvolume, down)) == former
