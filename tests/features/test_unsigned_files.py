"""Only closed files that an idle signer leaves unsigned are evidence against a brick."""

import os
from pathlib import Path

import pytest

from gd2raft.features.bitrot import new_files
from gd2raft.features.bitrot.new_files import NewFile
from gd2raft.features.bitrot.unsigned import BUSY_GRACE_S, GRACE_S, Progress

pytestmark = pytest.mark.fast

SIGNING_S = 120.0
LATE_S = SIGNING_S + GRACE_S
UNSIGNED = {"a": NewFile(1, 10.0, is_signed=False)}


def test_a_file_must_have_been_closed_and_unchanged_for_longer_than_the_signing_time() -> None:
    progress = Progress()
    progress.note(UNSIGNED, {1}, 0)
    assert not progress.is_stalled(SIGNING_S, 10 * LATE_S)
    progress.note(UNSIGNED, set(), 1000)
    assert not progress.is_stalled(SIGNING_S, 1000 + LATE_S - 1)
    assert progress.is_stalled(SIGNING_S, 1000 + LATE_S)
    progress.note({"a": NewFile(1, 11.0, is_signed=False)}, set(), 2000)
    assert not progress.is_stalled(SIGNING_S, 2001)


def test_any_new_signature_shows_that_the_brick_works() -> None:
    progress = Progress()
    progress.note(UNSIGNED, set(), 0)
    files = UNSIGNED | {"b": NewFile(2, 20.0, is_signed=True)}
    assert progress.note(files, set(), LATE_S)
    assert not progress.is_stalled(SIGNING_S, LATE_S)
    assert not progress.note(files, set(), 2 * LATE_S)
    assert progress.is_stalled(SIGNING_S, 2 * LATE_S)


def test_a_busy_signer_gets_an_hour() -> None:
    progress = Progress()
    progress.note(UNSIGNED, set(), 0)
    progress.busy_at = BUSY_GRACE_S + SIGNING_S - 2
    assert not progress.is_stalled(SIGNING_S, progress.busy_at + 1)
    assert progress.is_stalled(SIGNING_S, progress.busy_at + 2)


def test_successive_looks_find_every_new_file_of_a_large_brick(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(new_files, "DIRECTORIES_PER_LOOK", 2)
    handles = []
    for branch in ("00/00", "00/01", "00/ff", "01/00", "ff/00"):
        directory = tmp_path / ".glusterfs" / branch
        directory.mkdir(parents=True)
        handles.append(directory / f"{branch.replace('/', '')}0000-0000-0000-0000-000000000000")
        handles[-1].touch()
    os.utime(handles.pop(1).parent, (1, 1))
    found, after = [], ""
    for _ in range(3):
        more, after = new_files.search(str(tmp_path), after, 100.0)
        found += more
    assert (found, after) == (list(map(str, handles)), "")
