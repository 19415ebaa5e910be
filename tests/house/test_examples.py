"""The examples in docstrings are correct."""

import doctest
import importlib
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ("gd2raft", "cli/gd2cli", "volgen/gd2volgen", "bench")


def modules_with_examples() -> list[str]:
    return sorted(
        ".".join(file.relative_to((ROOT / package).parent).with_suffix("").parts)
        for package in PACKAGES
        for file in (ROOT / package).rglob("*.py")
        if ">>> " in file.read_text()
    )


def test_every_example_gives_the_output_that_it_shows() -> None:
    results = {
        name: doctest.testmod(importlib.import_module(name)) for name in modules_with_examples()
    }
    assert sum(result.attempted for result in results.values()) > 100
    assert [name for name, result in results.items() if result.failed] == []
