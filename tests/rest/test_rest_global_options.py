"""The server accepts the requests of every `gd2` command, whatever the global options are."""

import io
import re
import shlex
import socket
from pathlib import Path
from typing import Any

import pytest
from rest_kit import ADDRESS, SECRET, Rest

from gd2cli import main
from gd2cli.tree import ALONE, TREE

PATHS = [*((branch, leaf) for branch in TREE for leaf in TREE[branch].leaves), *zip(ALONE)]
LOCAL = re.compile(
    r"\b(takeover|csi|login|completion|recover|restore|watch)\b|--(endpoints|context)"
)
"""These commands work on this machine or choose their own server."""
ENDLESS = re.compile(r"\b(follow|wait)\b")
OPTIONS = "--timeout 20 --dry-run --json --insecure --yes --mode script --user gd2"


def examples_of(path: tuple[str, ...]) -> list[list[str]]:
    command = main.command()
    for name in path:
        command = command.load(name)
    lines = []
    for example in command.spec.examples:
        typed = next(part for part in example.split(" | ") if f" {path[-1]}" in part)
        if not (LOCAL.search(typed) or ENDLESS.search(typed)):
            lines.append(shlex.split(re.sub(r" [<>] .*", "", typed))[1:])
    return lines


def test_every_route_that_gd2_writes_to_takes_a_timeout(rest: Rest) -> None:
    for endpoint in rest.server.endpoints:
        if endpoint.method != "GET":
            assert "timeout" in [each.name for each in endpoint.parameters], endpoint.name


def test_no_example_of_any_command_is_refused_for_a_global_option(
    rest: Rest, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    look_up = socket.getaddrinfo

    def only_our_server(host: str, *more: Any, **named: Any) -> Any:
        if host != ADDRESS:
            raise socket.gaierror(socket.EAI_NONAME, "not the test's server")
        return look_up(host, *more, **named)

    monkeypatch.setattr(socket, "getaddrinfo", only_our_server)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setattr("sys.stdin", io.StringIO())
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pool.yaml").write_text("volumes: {}\n")
    rest.create("data")
    server = ["--endpoints", f"http://{ADDRESS}:{rest.address[1]}", "--secret", SECRET.decode()]
    lines = [line for path in PATHS for line in examples_of(path)]
    refused = []
    for line in lines:
        main.main([*server, *OPTIONS.split(), *line])
        output = "".join(capsys.readouterr())
        if "unknown query parameter 'timeout'" in output or "No such option" in output:
            refused.append(line)
    assert len(lines) > len(PATHS) and refused == []
