"""When glfsheal times out, its partial output is used."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from gd2raft.gluster.diagnostics import glfsheal
from gd2raft.gluster.diagnostics.query import QueryFailed

pytestmark = pytest.mark.fast

SCRIPT = """#!/bin/sh
printf 'Brick n1:/b\\nStatus: Connected\\nTotal Number of entries: 3\\n\\nBrick n2:/b\\nhalf a li'
exec sleep 60
"""


@pytest.fixture
def slow(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    program = tmp_path / "glfsheal"
    program.write_text(SCRIPT)
    program.chmod(0o755)
    monkeypatch.setattr(glfsheal, "PLACES", (str(program),))
    monkeypatch.setattr(glfsheal, "TIMEOUT_S", 1.0)
    monkeypatch.setattr(glfsheal, "LOG_DIRECTORY", str(tmp_path))
    return SimpleNamespace(rundir=tmp_path, volfile=lambda volume: "")


def test_entries_found_before_the_timeout_are_reported(slow: Any) -> None:
    found = asyncio.run(
        glfsheal.info(slow, SimpleNamespace(name="v", bricks=tuple), {"of": "info-summary"})
    )  # type: ignore[arg-type]
    assert found["late"]
    first, second = found["bricks"]
    assert (first["brick"], first["connected"], first["total-entries"]) == ("n1:/b", True, 3)
    assert (second["brick"], second["status"], second["entries"]) == ("n2:/b", "", [])


def test_a_split_brain_that_is_not_resolved_in_time_is_a_failure(slow: Any) -> None:
    with pytest.raises(QueryFailed, match="did not finish within"):
        asyncio.run(
            glfsheal.settle(slow, SimpleNamespace(name="v"), {"words": ["bigger-file", "/f"]})
        )  # type: ignore[arg-type]


def test_a_listing_without_a_deadline_ends_when_it_makes_no_progress(slow: Any) -> None:
    volume: Any = SimpleNamespace(name="v", bricks=tuple)
    found = asyncio.run(glfsheal.info(slow, volume, {"of": "", "to_end": True}))
    assert found["late"] and len(found["bricks"]) == 2
