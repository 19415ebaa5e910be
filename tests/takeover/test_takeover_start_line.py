"""A daemon that is started manually after a takeover gets the configuration that `run` had."""

import argparse
import shlex
from pathlib import Path

import pytest

from gd2raft import config
from gd2raft.takeover import cli, run, status


def test_the_line_that_starts_the_daemon_names_the_configuration_of_the_takeover(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "my own.toml"
    file.write_text(f'localstatedir = "{tmp_path}"\nzone = "rack1"\n')
    monkeypatch.setattr(run, "run", lambda *_: run.Over(started=False, pool="p", code=""))
    monkeypatch.setattr(status, "owners", lambda _: [])
    used = config.load(["--config", str(file)])[0]
    line = cli.run(used, argparse.Namespace(code=""))[1][-1]
    assert config.load(shlex.split(line.partition(": ")[2])[1:])[0] == used


def test_a_bare_start_says_that_the_configuration_of_the_service_is_not_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "gd2raft.toml"
    monkeypatch.setattr(config, "SERVICE_CONFIG", str(file))
    assert config.load([])[1] == []
    file.touch()
    assert config.load([])[1] == [f"{file} is not read; pass it with --config to use it"]
    assert config.load(["--config", str(file)])[1] == []
