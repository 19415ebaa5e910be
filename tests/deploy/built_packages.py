"""The checkout's Debian package and bundle. A run builds each of them once."""

import subprocess
from pathlib import Path

import pytest
from deploy_machines import ROOT
from once_per_run import built_once

from gd2raft import __version__

INSTALL_S = 500.0  # The first package of a checkout downloads Python.


def _built(factory: pytest.TempPathFactory, command: str, name: str) -> Path:
    def build(directory: Path) -> None:
        words = ["env", "DPKG_DEB_COMPRESSOR_TYPE=none", ROOT / "dev", command, directory / name]
        done = subprocess.run(words, capture_output=True, text=True, timeout=INSTALL_S)
        assert done.returncode == 0, done.stdout + done.stderr

    return built_once(factory, f"built-{command}", build) / name


def debian_package(factory: pytest.TempPathFactory) -> Path:
    return _built(factory, "package", "now.deb")


def bundle(factory: pytest.TempPathFactory) -> Path:
    return _built(factory, "bundle", f"gd2raft-{__version__}.tar")
