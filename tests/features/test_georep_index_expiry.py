"""When the index of changelogs is left alone. test_e2e_changelog_index.py shortens a real one."""

import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from gd2raft.features.georep import index_expiry
from gd2raft.features.georep.programs.changelog_files import CHANGELOGS, Index

pytestmark = pytest.mark.root

START, COUNT = 1_000_000_000, 10_000
CUT = 4096
"""With an odd length, only this many entries end at a block's boundary."""


def entry(number: int) -> bytes:
    return b"/brick/2001/09/09/changelog.%d\0" % (START + 3 * number)


@pytest.fixture
def index() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as brick:  # tmpfs cannot shorten a file.
        if subprocess.getoutput(f"stat -fc %T:%s {brick}") not in ("xfs:4096", "ext2/ext3:4096"):
            pytest.skip("/var/tmp is not on XFS or ext4")
        (path := Path(brick, CHANGELOGS, f"htime/HTIME.{START}")).parent.mkdir(parents=True)
        path.write_bytes(b"".join(map(entry, range(COUNT))))
        yield path


@contextlib.contextmanager
def held_open(path: Path, mode: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run a process that has the file open at its end, and writes its input there."""
    with path.open(mode) as file:
        file.seek(0, os.SEEK_END)
        process = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=file)
    with process:
        yield process


def expire(index: Path, entries: int) -> list[str]:
    return index_expiry.expire(str(index.parents[3]), START + 3 * entries)


def test_a_writer_continues_at_the_end_and_the_first_entry_is_a_deleted_changelog(
    index: Path,
) -> None:
    with held_open(index, "r+b") as brick:
        assert expire(index, CUT) == []  # No expired entry would be left to begin with.
        assert expire(index, CUT + 1) == [f"the first {CUT} entries of {index}"]
        brick.communicate(entry(COUNT))
    first = entry(CUT).replace(b"changelog", b"CHANGELOG")
    assert index.read_bytes() == first + b"".join(map(entry, range(CUT + 1, COUNT + 1)))


@pytest.mark.parametrize("reason", ["no brick", "glusterfind", "worker", "damaged entry"])
def test_an_index_is_not_shortened_in_doubt(index: Path, reason: str) -> None:
    with contextlib.ExitStack() as stack:
        if reason != "no brick":
            stack.enter_context(held_open(index, "ab"))
        if reason == "glusterfind":
            stack.enter_context(held_open(index, "rb"))
        if reason == "damaged entry":
            index.write_bytes(index.read_bytes().replace(entry(CUT), bytes(len(entry(CUT)))))
        before, _reader = index.read_bytes(), Index(index) if reason == "worker" else None
        assert expire(index, CUT + 9) == []
        assert index.read_bytes() == before


def test_a_former_index_is_deleted_when_all_its_entries_have_expired(index: Path) -> None:
    (current := index.with_name(f"HTIME.{START + 3 * COUNT}")).touch()
    assert expire(index, COUNT - 1) == []
    assert expire(index, 2 * COUNT) == [str(index)]
    assert list(index.parent.iterdir()) == [current]
