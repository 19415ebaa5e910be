"""Runs the daemon of an earlier release."""

import functools
from pathlib import Path

import pytest
from releases import NoHistory, Release

Program = list[Path | str]


@functools.cache
def unpacked(directory: Path, release: Release) -> Program:
    sources = directory / f"release-{release}"
    try:
        found = release.sources(sources)
    except NoHistory as error:
        pytest.skip(str(error))
    # A worker that starts as `python -m` imports from its working directory before PYTHONPATH.
    return ["/usr/bin/env", f"--chdir={sources}", *(f"{k}={v}" for k, v in found.items())]
