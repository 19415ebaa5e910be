"""A gsyncd that lacks a name which we replace is not started, and the session reports why."""

import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from gd2raft.features.georep import diagnosis
from gd2raft.features.georep.programs import patches

pytestmark = pytest.mark.fast


def test_a_missing_name_is_reported_until_gsyncd_has_it_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monitor: Any = SimpleNamespace(directory=tmp_path)
    repce = SimpleNamespace(pickle=object())
    monkeypatch.setitem(sys.modules, "repce", repce)
    monkeypatch.setitem(patches.NAMES, "repce", "pickle send")
    monkeypatch.setattr(sys, "argv", ["gsyncd", "monitor", "-c", str(tmp_path / "gsyncd.conf")])
    with pytest.raises(SystemExit, match=r"lacks repce\.send$"):
        patches._require("repce")
    assert "repce.send" in str(diagnosis.unsupported_gsyncd(monitor))

    repce.send = print
    patches._require("repce")
    assert diagnosis.unsupported_gsyncd(monitor) is None
