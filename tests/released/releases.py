"""The recorded releases: their promises and stored pools, and their sources from the git history.

Each release has a directory beside this file. Its text files hold only the difference from the
previous release: the lines that it adds, and, after a `-`, the lines that it no longer lists.
"""

import gzip
import io
import json
import os
import subprocess
import tarfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from bench.common import old_sources

HERE = Path(__file__).parent
ROOT = HERE.parents[1]
GIT_S = 60
SOURCES = ("gd2raft", "cli", "volgen")


class NoHistory(Exception):
    """This clone doesn't have the release's commit: says how to get it."""


class Release(NamedTuple):
    """`name`: of its folder here."""

    name: str

    def __str__(self) -> str:
        return self.name

    @property
    def folder(self) -> Path:
        return HERE / self.name

    @property
    def version(self) -> tuple[int, ...]:
        """Return the version's numbers. The first release has none, and is named by its commit."""
        return tuple(map(int, self.name.split("."))) if "." in self.name else ()

    def promises(self) -> set[str]:
        return self.listed("promises.txt")

    def listed(self, file: str) -> set[str]:
        """Return the whole list that the differences in `file` add up to at this release."""
        lines = self._inherited(file)
        path = self.folder / file
        for line in path.read_text().splitlines() if path.exists() else ():
            if line.startswith("-"):
                lines.remove(line[1:])
            else:
                lines.add(line)
        return lines

    def record(self, file: str, lines: Iterable[str]) -> None:
        """Store a whole list as its difference from the previous release's, if there is one."""
        inherited = self._inherited(file)
        current = set(lines)
        difference = sorted(current - inherited) + sorted(f"-{x}" for x in inherited - current)
        (self.folder / file).unlink(missing_ok=True)
        if difference:
            (self.folder / file).write_text("\n".join(difference) + "\n")

    def _inherited(self, file: str) -> set[str]:
        earlier = [release for release in RELEASES if release.version < self.version]
        return newest(earlier).listed(file) if earlier else set()

    def answers(self) -> dict[str, Any]:
        """{route: what the release answered about its stored pool}."""
        found: dict[str, Any] = json.loads(
            gzip.decompress((self.folder / "answers.json.gz").read_bytes())
        )
        return found

    def unpack_state(self, target: Path) -> Path:
        """The state folders of its stored pool: target/1/state and so on."""
        with tarfile.open(self.folder / "state.tar.gz") as archive:
            archive.extractall(target, filter="tar")
        return target

    def sources(self, target: Path) -> dict[str, str]:
        """Unpack its sources; the environment in which our Python runs them. Raises NoHistory."""
        commit = (self.folder / "commit").read_text().strip()
        archive = ("archive", commit, *SOURCES)
        try:
            done = git(*archive)
            if done.returncode:  # a shallow clone: the one commit is small
                git("fetch", "--quiet", "--depth", "1", "origin", commit)
                done = git(*archive)
        except (FileNotFoundError, subprocess.TimeoutExpired) as error:
            raise NoHistory(f"the sources of release {self} can't be had: {error}") from None
        if done.returncode:
            raise NoHistory(
                f"this clone is without the commit of release {self}, and it could not be fetched "
                f"({done.stderr.decode().strip()}): git fetch --unshallow"
            )
        with tarfile.open(fileobj=io.BytesIO(done.stdout)) as sources:
            sources.extractall(target, filter="tar")
        old_sources.adapt(target)
        return {"PYTHONPATH": python_path(target)}


def python_path(sources: Path) -> str:
    return ":".join(map(str, (sources, sources / "cli", sources / "volgen")))


def git(*words: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(
        ["git", "-C", str(ROOT), *words],
        capture_output=True,
        check=False,
        timeout=GIT_S,
        env={**os.environ, "GIT_TERMINAL_PROMPT": "0"},
    )


def newest(releases: Iterable[Release]) -> Release:
    return max(releases, key=lambda release: release.version)


def ever_listed(file: str) -> set[str]:
    """Return the lines that any release has had in `file`."""
    return {line for release in RELEASES for line in release.listed(file)}


RELEASES = [Release(path.parent.name) for path in sorted(HERE.glob("*/commit"))]
