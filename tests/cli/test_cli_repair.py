"""The repair and inspection commands: their requests and usage errors."""

from typing import Any

import pytest
from cli_kit import Cli, Peer, volume_info

from gd2cli.commands import inspect_commands, repair_commands
from gd2cli.commands.heal_commands import entries_text, summary_text
from gd2cli.output.tables import Paint
from gd2cli.words import WordError, parse

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("text", ["node1", "/b", "node1:b", "", ":/b"])
def test_an_invalid_brick_is_reported(text: str) -> None:
    with pytest.raises(WordError):
        repair_commands.brick_of(text)


@pytest.mark.parametrize(
    ("words", "option"),
    [
        ([], "info"),
        (["peek"], "info-peek"),
        (["incremental"], "info-incremental"),
        (["cumulative", "peek"], "info-cumulative-peek"),
        (["clear"], "info-clear"),
    ],
)
def test_profile_info_accepts_glusters_syntax(words: list[str], option: str) -> None:
    assert inspect_commands.info_option(words) == option


@pytest.mark.parametrize("words", [["all"], ["peek", "clear"], ["clear", "incremental"]])
def test_profile_info_refuses_other_arguments(words: list[str]) -> None:
    with pytest.raises(WordError):
        inspect_commands.info_option(words)


@pytest.mark.parametrize(
    "line", [["v1"], ["v1", "open", "list-cnt", "0"], ["v1", "open", "sideways"]]
)
def test_top_refuses_unknown_arguments(line: list[str]) -> None:
    with pytest.raises(WordError):
        parse(inspect_commands.COMMANDS["top"].grammar, line)


def test_heal_info_looks_like_glusters() -> None:
    brick = {
        "name": "n1:/b",
        "connected": True,
        "status": "Connected",
        "total-entries": 2,
        "heal-pending": 1,
        "split-brain": 1,
        "possibly-healing": 0,
        "entries": [
            {"path": "/a", "state": "heal-pending"},
            {"path": "/f\x1b", "state": "split-brain"},
        ],
    }
    assert entries_text([brick], Paint(False)).splitlines() == [
        "Brick n1:/b",
        "/a",
        "/f? - Is in split-brain",
        "Status: Connected",
        "Number of entries: 2",
    ]
    away = {"name": "n2:/b", "connected": False, "status": "down", "entries": []} | dict.fromkeys(
        ("total-entries", "heal-pending", "split-brain", "possibly-healing")
    )
    assert summary_text([brick, away], Paint(False)).splitlines()[-1].split() == [
        "Brick",
        "n2:/b",
        "N",
        "-",
        "-",
        "-",
        "-",
        "down",
    ]


@pytest.mark.parametrize(
    ("line", "sent"),
    [
        (
            ("/d/f", "kind", "granted", "inode"),
            {"path": "/d/f", "kind": "granted", "type": "inode"},
        ),
        (
            ("/d/f", "kind", "all", "posix", "0,0-9"),
            {"path": "/d/f", "kind": "all", "type": "posix", "range": "0,0-9"},
        ),
        (
            ("/d", "kind", "blocked", "entry", "f"),
            {"path": "/d", "kind": "blocked", "type": "entry", "basename": "f"},
        ),
    ],
)
def test_clear_locks_accepts_glusters_syntax(
    gd2: Any, peer: Any, line: tuple[str, ...], sent: dict[str, str]
) -> None:
    peer.answers["POST /v1/volumes/v1/clear-locks"] = (200, {"lines": ["No locks cleared."]})
    result = gd2("volume", "clear-locks", "v1", *line, peers=peer)
    assert result.code == 0 and "No locks cleared." in result.out
    assert peer.seen[-1].body == sent


@pytest.mark.parametrize(
    "line",
    [
        ("clear-locks", "v1", "/d", "granted", "inode", "x"),
        ("clear-locks", "v1", "/d", "kind", "some", "inode"),
        ("clear-locks", "v1", "/d", "kind", "all", "flock"),
        ("clear-locks", "v1", "/d", "kind", "all"),
        ("log", "v1", "turn"),
        ("log", "v1"),
    ],
)
def test_clear_locks_and_log_refuse_other_arguments(
    gd2: Any, peer: Any, line: tuple[str, ...]
) -> None:
    assert gd2("volume", *line, peers=peer).code == 2 and not peer.seen


def test_log_rotate_names_the_old_log(gd2: Any, peer: Any) -> None:
    info = {
        "id": "b",
        "path": "/b",
        "peer-id": "p",
        "host": "node1",
        "volume-id": "i",
        "volume-name": "v1",
        "type": "BRICK",
    }
    peer.answers["POST /v1/volumes/v1/rotate-logs"] = (
        200,
        [{"info": info, "log": "/l", "kept": "/l.7", "error": ""}],
    )
    assert "/l.7" in gd2("volume", "log", "v1", "rotate", peers=peer).out


@pytest.mark.parametrize(
    ("kind", "force", "is_filled"),
    [("Replicate", [], True), ("Replicate", ["force"], False), ("Distribute", [], False)],
)
def test_committing_an_empty_brick_says_that_self_heal_must_still_fill_it(
    gd2: Cli, peer: Peer, kind: str, force: list[str], is_filled: bool
) -> None:
    peer.answers["POST /v1/volumes/v1/resetbrick/commit"] = (200, volume_info(kind))
    result = gd2("volume", "reset-brick", "v1", "n1:/b", "n1:/b", "commit", *force, peers=peer)
    assert result.out.startswith("volume reset-brick: v1: success\n"), result.err
    assert ("gd2 volume heal v1 --wait" in result.out) == is_filled
