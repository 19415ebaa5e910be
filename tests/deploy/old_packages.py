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
    """Return that release's .deb, or with the suffix `tar` its bundle for the system's Python."""
    release = Release(name)
    directory = debian.CACHE / f"release-{name}-debian{debian.running()}"
    debian.once(directory, lambda: _build(release, directory))
    return directory / f"old.{suffix}"


def _build(release: Release, directory: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="gd2-release-") as temporary:
        checkout = Path(temporary, "checkout")
        try:
            release.sources(Path(temporary, "sources"))  # This fetches its commit if necessary.
        except NoHistory as error:
            pytest.skip(str(error))
        commit = (release.folder / "commit").read_text().strip()
        environment = os.environ | {"PATH": SYSTEM_PATH, "DPKG_DEB_COMPRESSOR_TYPE": "none"}
        dev = ("/usr/bin/python3", checkout / "dev")
        for words in (
            ("git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, checkout),
            ("git", "-C", checkout, "checkout", "--quiet", commit),
            (*dev, "package", directory / "old.deb"),
            (*dev, "bundle", directory / "old.tar"),
        ):
            subprocess.run(words, env=environment, check=True, timeout=BUILD_S)
