"""The offline commands: how they report a damaged log, and what needs a second confirmation."""

import argparse
import contextlib
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from gd2raft.core.kv import KeyValueState
from gd2raft.recovery import cli, recover
from gd2raft.store.raft.history import History
from gd2raft.store.raft.offline_log import Salvaged

pytestmark = pytest.mark.fast


def found(index: int, committed: int) -> Salvaged:
    return Salvaged(
        "pool",
        index,
        3,
        committed,
        ("a", "b", "c"),
        KeyValueState().freeze(),
        History(index, 0, ()),
    )


def test_a_log_that_lacks_committed_entries_is_reported_as_damaged() -> None:
    assert "DAMAGED:   141 committed entries after 143 are missing here" in cli.lines_of(
        found(143, 284)
    )
    assert not [line for line in cli.lines_of(found(284, 284)) if "DAMAGED" in line]


def test_a_blanket_yes_does_not_accept_a_damaged_log(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    begun: list[Any] = []
    monkeypatch.setattr(recover, "stopped", lambda state: contextlib.nullcontext())
    monkeypatch.setattr(
        recover, "look", lambda state: (SimpleNamespace(pool_id="p", peer_id="a"), found(143, 284))
    )
    monkeypatch.setattr(recover, "begin", begun.append)
    with pytest.raises(recover.RecoveryRefused, match="committed changes are missing"):
        cli.begin(tmp_path, argparse.Namespace(yes=True))
    assert not begun
