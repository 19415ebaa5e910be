"""Datagrams of GlusterFS's processes: what they say, and what is the same thing."""

from __future__ import annotations

import pytest

from gd2raft.core.gluster_events import DATAGRAM_BYTES_MAX, Settling, Taken, parse

pytestmark = pytest.mark.fast


def taken(text: str, now: float = 600.0) -> Taken:
    found = parse(text.encode(), "p", now)
    assert found is not None
    return found


def test_a_split_brain_is_read_with_the_blank_in_afrs_key() -> None:
    event = taken("1 110 client-pid=-6; subvol=v-1-replicate-0;type=data;file=<gfid:a>").event
    assert (event.name, event.volume, event.at) == ("AFR_SPLIT_BRAIN", "v-1", 600.0)
    assert event.data["subvol"] == "v-1-replicate-0"


def test_what_a_thousand_notice_within_a_minute_is_one_thing() -> None:
    text = "1 110 client-pid={}; subvol=v1-replicate-0;type=data;file=<gfid:{}>"
    assert len({taken(text.format(n, "a"), 600.0 + n / 20).key for n in range(1000)}) == 1
    assert taken(text.format(1, "a")).key != taken(text.format(1, "b")).key
    assert taken(text.format(1, "a")).key != taken(text.format(1, "a"), 660.0).key


def test_a_name_with_signs_in_it_stays_in_its_value() -> None:
    data = taken("1 96 gfid=x;path=/a;b=c;d\x1b[2J;brick=/b").event.data
    assert data == {"gfid": "x", "path": "/a", "b": "c;d?[2J", "brick": "/b"}
    assert taken("1 100 gfid=(null)").event.data == {"gfid": ""}


@pytest.mark.parametrize(
    "data",
    [b"", b"\xff\xfe", b"1 3 name=v1", b"1 x a=b", b"1 99999 a=b", b"1 110 " + b"a" * DATAGRAM_BYTES_MAX],
)  # fmt: skip
def test_what_is_no_event_or_is_told_by_ourselves_is_passed_over(data: bytes) -> None:
    assert parse(data, "p", 0.0) is None


def test_a_client_that_starts_says_down_and_up_and_nothing_is_told() -> None:
    down, up = (taken(f"1 {number} subvol=v1-replicate-0") for number in (109, 108))
    settling = Settling(lambda _: False)
    about = settling.put(down)
    assert settling.put(up) == about and settling.settled(about) is None
    settling.put(down)
    assert settling.settled(about) == down, "still so after a while"
    settling.put(down)
    assert settling.settled(about) is None, "told already"
    settling.put(up)
    assert settling.settled(about) == up
    assert settling.put(taken("1 110 subvol=v1-replicate-0")) == ""


@pytest.mark.parametrize(
    ("intact", "downs", "after_s", "told"),
    [(True, 1, 1, False), (False, 1, 1, True), (True, 2, 1, True), (True, 1, 100, True)],
)
def test_the_end_of_a_clients_old_graph_is_no_outage(
    intact: bool, downs: int, after_s: int, told: bool
) -> None:
    settling = Settling(lambda _: intact)
    about = settling.put(taken("1 108 subvol=v1-replicate-0", 0.0))
    for _ in range(downs):
        settling.put(taken("1 109 subvol=v1-replicate-0", after_s))
    assert (settling.settled(about) is not None) == told
