"""Fixtures for the C tests: one build per run and one long-lived process per module."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from c_kit import Reencoder, build


@pytest.fixture(scope="session")
def c_programs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    base = tmp_path_factory.getbasetemp()
    return build(base.parent if "PYTEST_XDIST_WORKER" in os.environ else base)


@pytest.fixture(scope="module")
def c(c_programs: Path) -> Iterator[Reencoder]:
    made = Reencoder(c_programs / "reencode")
    yield made
    made.close()
