"""Gives a host of a rig another /usr/bin/python3. The daemon and gd2 keep their own Python."""

from __future__ import annotations

import os
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from bench.debian import CHECKOUT
from bench.rig.namespaces import Host


def layer(version: str, directory: Path) -> Path:
    """Prepare the files for `install`. They go below /usr/lib, which a secondary's jail can see."""
    dev = runpy.run_path(str(CHECKOUT / "dev"))
    try:
        python = dev["find_python"](version)
    except dev["Stop"] as error:
        pytest.skip(str(error))
    found = subprocess.check_output([python, "-c", "import sys; print(sys.base_prefix)"], text=True)
    if (prefix := found.strip()) != "/usr":
        shutil.copytree(prefix, directory / "usr/lib/other-python", symlinks=True)
        prefix = "/usr/lib/other-python"
    for name in ("usr/bin", "venv"):
        (directory / name).mkdir(parents=True)
    (directory / "usr/bin/python3").symlink_to(f"{prefix}/bin/python{version}")
    for link in Path(sys.prefix, "bin").glob("python*"):
        (directory / "venv" / link.name).symlink_to(os.path.realpath(link))
    return directory


def install(host: Host, files: Path) -> None:
    for upper, lower in ((files / "usr", "/usr"), (files / "venv", f"{sys.prefix}/bin")):
        host.run(["mount", "-t", "overlay", "-o", f"lowerdir={upper}:{lower}", "overlay", lower])
