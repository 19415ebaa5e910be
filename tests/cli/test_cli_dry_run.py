"""--dry-run never changes anything, whatever the command and however old the daemon."""

from pathlib import Path

import pytest
from cli_kit import SECRET, Cli, Peer, error

from gd2cli.main import main as run_gd2

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("command", ["takeover run", "cluster restore FILE as node1"])
def test_a_command_that_would_change_this_machine_is_stopped(
    gd2: Cli, peer: Peer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    (program := tmp_path / "gd2raft").write_text("not a program")
    program.chmod(0o755)
    monkeypatch.setattr("sys.argv", [str(tmp_path / "gd2")])
    result = gd2(*command.split(), "--dry-run", peers=peer)
    assert result.code == 2 and "nothing was done" in result.err
    (tmp_path / "later").write_text("the guard has ended with the command")


def test_the_counters_of_a_profile_are_not_reset(gd2: Cli, peer: Peer) -> None:
    result = gd2("volume", "profile", "v", "info", "clear", "--dry-run", peers=peer)
    assert (result.code, peer.seen) == (2, [])


def test_the_upgrade_of_all_volumes_checks_each_of_them(gd2: Cli, peer: Peer) -> None:
    lacked = [{"name": "whole-mounts", "prevents": "Zeros.", "cost": "None.", "kept": {}}]
    passed = {"checked": True, "steps": [], "changes": [], "effects": []}
    peer.answers["GET /v1/volumes"] = (200, [{"name": name} for name in "abc"])
    for name in "abc":
        peer.answers[f"GET /v1/volumes/{name}/upgrade"] = (200, lacked)
        peer.answers[f"POST /v1/volumes/{name}/upgrade"] = (200, passed)
    peer.answers["POST /v1/volumes/c/upgrade"] = (200, passed | {"effects": ["warning: c is busy"]})
    result = gd2("volume", "upgrade", "all", "--dry-run", peers=peer)
    assert result.code == 0 and "new graph" in result.err and "c is busy" in result.out
    sent = sorted(seen.target for seen in peer.seen if seen.method == "POST")
    assert sent == [f"/v1/volumes/{name}/upgrade?dry-run=true" for name in "abc"]

    peer.answers["POST /v1/volumes/b/upgrade"] = (409, error("volume b has an open database"))
    result = gd2("volume", "upgrade", "all", "--dry-run", peers=peer)
    assert result.code and "open database" in result.err and "passed" not in result.out


@pytest.mark.parametrize(("flags", "consent"), [((), "ask"), (("-y",), None)])
def test_a_dry_run_at_a_terminal_previews_what_a_person_could_confirm(
    peer, monkeypatch, flags, consent
):
    monkeypatch.setattr("gd2cli.session.has_terminal", lambda: True)
    words = ("volume", "set", "v1", "performance.io-cache", "on")
    run_gd2(["--endpoints", peer.url, "--secret", SECRET, "--dry-run", *flags, *words])
    (sent,) = (seen for seen in peer.seen if seen.method == "POST")
    assert sent.headers.get("X-Gluster-Open-Files") == consent
