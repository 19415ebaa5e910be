"""Runs the daemon of an earlier release."""

from __future__ import annotations

import functools
from pathlib import Path

import pytest
from releases import NoHistory, Release

Program = list[Path | str]


@functools.cache
def unpacked(directory: Path, release: Release) -> Program:
    try:
        found = release.sources(directory / f"release-{release}")
    except NoHistory as error:
        pytest.skip(str(error))
    return ["/usr/bin/env", *(f"{k}={v}" for k, v in found.items())]
