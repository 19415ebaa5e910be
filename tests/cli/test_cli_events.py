"""gd2 events: one line per event, paging and following."""

import json
import re

import pytest
from cli_kit import (
    PEER_1,
)


def event(number, **more):
    return {
        "id": f"id-{number}", "name": "VOLUME_STOP", "timestamp": "2026-01-31T12:00:00.5Z", "text": f"volume stop v{number}",
        "severity": "info", "user": "ann", "data": {}, "origin": PEER_1, **more,
    }  # fmt: skip


def test_events_print_one_line_each_and_can_be_filtered_by_volume_and_time(gd2, peer):
    peer.answers["GET /v1/events"] = (200, [event(1), event(2, user="")])
    assert gd2("events", peers=peer).out.splitlines() == [
        "2026-01-31 12:00:00Z  VOLUME_STOP  volume stop v1, by ann",
        "2026-01-31 12:00:00Z  VOLUME_STOP  volume stop v2",
    ]
    gd2("events", "v1", "since", "2h", "last", "5", peers=peer)
    assert re.fullmatch(r"/v1/events\?since=\d+\.\d+&limit=1000&volume=v1", peer.seen[-1].target)


@pytest.mark.parametrize(
    ("words", "first"), [("since 2h", 0), ("since 2h last 5", 1195), ("last 1100", 100)]
)
def test_events_of_several_pages_end_with_the_newest(gd2, peer, words, first):
    kept = [event(number) for number in range(1200)]
    peer.answers["GET /v1/events"] = [(200, kept[:1000]), (200, kept[1000:])]
    assert json.loads(gd2("--json", "events", *words.split(), peers=peer).out) == kept[first:]
    assert "since=id-999" in peer.seen[-1].target


def test_following_starts_after_the_last_event(gd2, peer, monkeypatch):
    monkeypatch.setattr("gd2cli.commands.event_commands.EVERY_S", 0.0)
    replies = [(200, [event(1)]), (200, [event(2)]), (400, {"errors": []})]
    peer.answers["GET /v1/events"] = replies
    result = gd2("events", "--follow", peers=peer)
    assert [line[-2:] for line in result.out.replace(", by ann", "").splitlines()] == ["v1", "v2"]
    assert [seen.target.rpartition("=")[2] for seen in peer.seen[1:]] == ["id-1", "id-2"]
