"""Inspects geo-replication sessions and their processes."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from bench.georep.sites import Site
from bench.rig.sides import wait_for

WAIT_S = 150.0


def until(what: str, condition: Callable[[], object]) -> None:
    wait_for(what, lambda: bool(condition()), WAIT_S, every=1.0)


def session(site: Site) -> dict[str, Any]:
    (found,) = json.loads(site.gd2("--json", "georep", "status").stdout)["sessions"]
    return dict(found)


def gsyncd_pids(site: Site, kind: str, at: int = 0) -> list[int]:
    found = site.hosts[at].processes().items()
    return [pid for pid, argv in found if argv[2:3] == [kind] and "gsyncd_shim" in argv[1]]


def assert_read_only(mount: Path) -> None:
    with pytest.raises(OSError, match="Read-only"):
        (mount / "refused").write_text("x")
