"""The fixture of the tests that run several peers in one process."""

from pathlib import Path

import pytest
from site_kit import Site


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Site:
    return Site(tmp_path, monkeypatch)
