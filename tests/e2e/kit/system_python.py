"""Gives a host of a rig another /usr/bin/python3. The daemon and gd2 keep their own Python."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from bench.rig.namespaces import Host
from devtools.base import Stop
from devtools.python_packages import find_python


def layer(version: str, directory: Path) -> Path:
    """Prepare the files for `install`. They go below /usr/lib, which a secondary's jail can see."""
    try:
        python = find_python(version)
    except Stop as error:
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
