"""gd2 apply runs the plan that the user saw, and never loses a secret or prints one of the file."""

import io
import json
from pathlib import Path
from typing import Any

import pytest
from cli_kit import SECRET, Cli, Peer, error

from gd2cli.main import main

pytestmark = pytest.mark.fast

PLAN = "POST /v1/pool-file/plan"


def plan(identity: str, *paths: str) -> tuple[int, dict[str, Any]]:
    common = {"at": ["volumes"], "effects": [], "destructive": "", "after-job-of": ""}
    request = {"method": "POST", "body": {"token": "from-the-file"}, "if-match": '"7"'}
    actions = [{"arguments": [path], "path": [path], **common, **request} for path in paths]
    return 200, {"id": identity, "actions": actions}


@pytest.fixture
def file(tmp_path: Path) -> str:
    (tmp_path / "pool.yaml").write_text("# A comment\nvolumes: {}\n")
    return str(tmp_path / "pool.yaml")


@pytest.mark.parametrize(
    ("answer", "later", "code", "runs"), [("y", "a", 0, 1), ("y", "b", 5, 0), ("n", "a", 1, 0)]
)
def test_a_plan_runs_only_if_it_is_confirmed_and_still_current(
    peer: Peer,
    file: str,
    monkeypatch: pytest.MonkeyPatch,
    answer: str,
    later: str,
    code: int,
    runs: int,
) -> None:
    peer.answers |= {PLAN: [plan("a", "one"), plan(later, "one")], "POST /v1/one": (200, {})}
    monkeypatch.setattr("sys.stdin", io.StringIO(f"{answer}\n"))
    assert main(["--endpoints", peer.url, "--secret", SECRET, "apply", "-f", file]) == code
    sent = [seen.headers["If-Match"] for seen in peer.seen if seen.target == "/v1/one"]
    assert sent == ['"7"'] * runs


def test_a_failure_names_its_line_and_keeps_the_secret_of_a_new_user(
    gd2: Cli, peer: Peer, file: str
) -> None:
    peer.answers |= {
        PLAN: plan("a", "users", "two", "three"),
        "POST /v1/users": (201, {"secret": "new"}),
        "POST /v1/two": (500, error("disk full", code="step-failed", step="brick.prepare")),
    }
    result = gd2("apply", "-f", file, "--json", peers=peer)
    assert result.code == 1 and "pool.yaml:2: volumes: disk full" in result.err
    assert [each.get("secret") for each in json.loads(result.out)["actions"]] == ["new", None, None]
    assert "from-the-file" not in result.out
    assert [seen.target for seen in peer.seen[-2:]] == ["/v1/users", "/v1/two"]


def test_a_command_that_a_change_of_leader_undid_is_repeated(
    gd2: Cli, peer: Peer, file: str
) -> None:
    undone = (500, error("interrupted", code="step-failed", step=""))
    peer.answers |= {PLAN: plan("a", "one"), "POST /v1/one": [undone, (200, {})]}
    assert gd2("apply", "-f", file, peers=peer).code == 0


@pytest.mark.parametrize("paths", [(), ("one",)])
@pytest.mark.parametrize("command", ["diff", "apply"])
def test_a_drift_fails_the_command_after_the_rest_of_the_plan(
    gd2: Cli, peer: Peer, file: str, command: str, paths: tuple[str, ...]
) -> None:
    drift = {"at": ["volumes"], "message": "v is larger", "hint": "edit the file"}
    peer.answers |= {
        PLAN: (200, plan("a", *paths)[1] | {"drifts": [drift]}),
        "POST /v1/one": (200, {}),
    }
    result = gd2(command, "-f", file, peers=peer)
    assert result.code == 1 and "pool.yaml:2: volumes" in result.err and "v is larger" in result.err
    assert "matches" not in result.out and ("+ gd2 one" in result.out) == bool(paths)
    assert (peer.seen[-1].target == "/v1/one") == (command == "apply" and bool(paths))
