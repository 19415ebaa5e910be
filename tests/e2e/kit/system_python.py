"""Gives a host of a rig another /usr/bin/python3. The daemon and gd2 keep their own Python."""

import shutil
import subprocess
from pathlib import Path

import pytest

from bench.rig.namespaces import Host

PREFIX = "usr/lib/other-python"  # A secondary's jail can see /usr/lib.


def layer(version: str, directory: Path) -> Path:
    """Install conda-forge's build of that Python into `directory`, for `install`."""
    if shutil.which("micromamba") is None:
        pytest.skip("micromamba is not installed")
    options = ["--yes", "--quiet", "--always-copy", "--override-channels", "--channel=conda-forge"]
    places = [f"--prefix={directory / PREFIX}", f"--relocate-prefix=/{PREFIX}"]
    subprocess.run(["micromamba", "create", *options, *places, f"python={version}"], check=True)
    (directory / "usr/bin").mkdir()
    (directory / "usr/bin/python3").symlink_to(f"/{PREFIX}/bin/python{version}")
    return directory


def install(host: Host, files: Path) -> None:
    host.run(["mount", "-t", "overlay", "-o", f"lowerdir={files / 'usr'}:/usr", "overlay", "/usr"])
