"""gd2 snapshot: the requests that it sends, and what it asks before it destroys anything."""

import pytest
from cli_kit import SECRET

from gd2cli.main import main

SCHEDULE = {
    "volume": "v1", "hourly": 24, "daily": 0, "weekly": 0, "monthly": 0, "at": "02:30", "last-run": None,
    "next-run": "2026-01-31T02:30:00Z", "missed": "volume v1 is not started",
}  # fmt: skip
PREVIEW = {
    "snapshot": "s1", "volume": "v1", "volume-started": False, "obstacle": "", "missing-bricks": [],
    "effects": ["option a.b changes from on to off"],
}  # fmt: skip


@pytest.mark.parametrize(
    ("line", "path", "body", "reply", "shown"),
    [
        (
            "create s1 v1 description first",
            "/v1/snapshots",
            {
                "snapname": "s1",
                "volname": "v1",
                "timestamp": True,
                "description": "first",
                "force": False,
            },
            {"name": "s1_GMT-2026.01.31-23.00.00", "pause-ms": 12.3},
            "s1_GMT-2026.01.31-23.00.00: success (clients were paused for 12 ms)",
        ),
        ("clone c s1", "/v1/snapshots/s1/clone", {"clonename": "c"}, {"name": "c"}, "start c"),
        (
            "config snap-max-hard-limit 9 auto-delete disable",
            "/v1/snapshots/config",
            {"snap-max-hard-limit": 9, "auto-delete": False},
            {},
            "success",
        ),
        (
            "schedule v1 --hourly 24 --daily 0 --at 02:30",
            "/v1/volumes/v1/snapshot-schedule",
            {"hourly": 24, "daily": 0, "at": "02:30"},
            SCHEDULE,
            "a run was missed: volume v1 is not started",
        ),
    ],
)
def test_a_change_is_one_request(gd2, peer, line, path, body, reply, shown):
    peer.answers[f"POST {path}"] = (200, reply)
    result = gd2("snapshot", *line.split(), peers=peer)
    assert (result.code, [seen.body for seen in peer.seen]) == (0, [body])
    assert shown in result.out


@pytest.mark.parametrize(
    "line",
    [
        "delete",
        "delete s1 all",
        "delete all volume v1",
        "info s1 volume v1",
        "config auto-delete maybe",
        "schedule --daily 7",
        "schedule v1 --daily 7 off",
        "schedule v1 --daily many",
    ],
)
def test_an_ambiguous_command_sends_nothing(gd2, peer, line):
    assert (gd2("snapshot", *line.split(), peers=peer).code, peer.seen) == (2, [])


def test_restore_and_delete_say_what_they_destroy_and_need_an_answer(peer, capsys):
    def unanswered(*words):
        assert main(["--endpoints", peer.url, "--secret", SECRET, "snapshot", *words]) == 1
        return capsys.readouterr().err

    peer.answers["GET /v1/snapshots/s1/restore"] = (200, PREVIEW)
    peer.answers["GET /v1/snapshots"] = (200, [{"snaps": [{"name": "s1"}, {"name": "s2"}]}])
    assert "option a.b changes from on to off" in unanswered("restore", "s1")
    assert "2 snapshots will be deleted" in unanswered("delete", "all")
    assert [seen.method for seen in peer.seen] == ["GET", "GET"]

    # The volume is stopped between the preview and the dry run.
    peer.answers["GET /v1/snapshots/s1/restore"] = (200, PREVIEW | {"volume-started": True})
    peer.answers["POST /v1/snapshots/s1/restore"] = (200, {})
    assert "Continue?" in unanswered("restore", "s1")
    assert "dry-run=true" in peer.seen[-1].target


def test_a_dry_run_names_every_snapshot_that_would_be_deleted(peer, capsys):
    snapshots = [{"name": name, "id": name} for name in ("s1", "s2")]
    peer.answers["GET /v1/snapshots"] = (200, [{"snaps": snapshots}])
    main(["--endpoints", peer.url, "--secret", SECRET, "--dry-run", "snapshot", "delete", "all"])
    assert "only the first is checked: s1, s2" in capsys.readouterr().err
    assert "dry-run=true" in peer.seen[-1].target
