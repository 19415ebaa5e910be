"""The packages of earlier releases, built once for all checkouts by each release's own scripts."""

import os
import subprocess
import tempfile
from pathlib import Path

import pytest
from releases import ROOT, NoHistory, Release

from bench import debian
from devtools.base import SYSTEM_PATH

BUILD_S = 1200.0


def old_package(name: str, suffix: str = "deb") -> Path:
    """Return that release's file with the suffix `deb` or `rpm`, or its bundle for `tar`."""
    directory = debian.CACHE / f"release-{name.replace('.', '-')}-{suffix}-debian{debian.running()}"
    file = directory / f"old.{suffix}"
    debian.once(directory, lambda: _build(Release(name), file))
    return file


def _build(release: Release, file: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="gd2-release-") as temporary:
        checkout = Path(temporary, "checkout")
        try:
            release.sources(Path(temporary, "sources"))  # This fetches its commit if necessary.
        except NoHistory as error:
            pytest.skip(str(error))
        commit = (release.folder / "commit").read_text().strip()
        environment = os.environ | {"PATH": SYSTEM_PATH, "DPKG_DEB_COMPRESSOR_TYPE": "none"}
        command = "bundle" if file.suffix == ".tar" else "package"
        for words in (
            ("git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, checkout),
            ("git", "-C", checkout, "checkout", "--quiet", commit),
            ("/usr/bin/python3", checkout / "dev", command, file),
        ):
            subprocess.run(words, env=environment, check=True, timeout=BUILD_S)
