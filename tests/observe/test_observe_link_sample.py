"""The sample of a brick's links, on plain directories that are laid out as bricks."""

import os
import shutil
import threading
import uuid
from collections.abc import Iterable
from pathlib import Path

import pytest

from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.observe.bricks import link_sample
from gd2raft.observe.bricks.link_sample import Sample

pytestmark = pytest.mark.root


def handle(brick: Path, gfid: object) -> Path:
    (path := brick / handle_of(str(gfid))).parent.mkdir(parents=True, exist_ok=True)
    return path


def create(brick: Path, path: str) -> Path:
    """Create a file in the order in which a brick does, and return its handle."""
    (file := brick / path).parent.mkdir(parents=True, exist_ok=True)
    file.touch()
    os.setxattr(file, "trusted.gfid", gfid := b"\xca" + os.urandom(15))  # Few directories suffice.
    os.link(file, link := handle(brick, uuid.UUID(bytes=gfid)))
    return link


def separate(brick: Path, paths: Iterable[str]) -> None:
    for path in paths:
        shutil.copy2(brick / path, brick / "copy")
        (brick / "copy").rename(brick / path)


@pytest.fixture
def settled(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(link_sample, "SETTLED_S", 0.0)


def test_files_below_many_directories_are_reached(tmp_path: Path, settled: None) -> None:
    for number in range(300):
        (tmp_path / f"empty{number}/below").mkdir(parents=True)
    create(tmp_path, path := "d/" * 60 + "file").unlink()
    assert link_sample.take(str(tmp_path)).example == f"/{path}"


def test_one_copied_directory_among_many_is_found(tmp_path: Path) -> None:
    for number in range(1500):
        create(tmp_path, f"d{number % 50}/f{number}")
    assert link_sample.take(str(tmp_path)) == Sample()
    separate(tmp_path, (f"d7/f{number}" for number in range(7, 1500, 50)))
    assert link_sample.take(str(tmp_path)).example.startswith("/d7/")


def test_handles_lead_to_files_that_the_search_by_name_does_not_reach(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(link_sample, "DIRECTORIES_MAX", 0)
    handle(tmp_path, ROOT_GFID).symlink_to("../../..")
    os.setxattr(create(tmp_path, "file"), "trusted.gfid2path.0", f"{ROOT_GFID}/file".encode())
    separate(tmp_path, ["file"])
    assert link_sample.take(str(tmp_path)).example == "/file"


def test_a_file_that_was_found_is_examined_until_it_is_linked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    link = create(tmp_path, "file")
    separate(tmp_path, ["file"])
    assert link_sample.take(str(tmp_path)).example == "/file"
    monkeypatch.setattr(link_sample, "FILES_MAX", 0)
    assert link_sample.take(str(tmp_path)).example == "/file"
    link.unlink()
    os.link(tmp_path / "file", link)
    assert link_sample.take(str(tmp_path)) == Sample()
    assert not (tmp_path / link_sample.NOTE).exists()


def test_what_a_crash_or_an_administrator_leaves_is_no_copied_brick(
    tmp_path: Path, settled: None
) -> None:
    create(tmp_path, "sound")
    create(tmp_path, "half-created").unlink()
    for number in range(5):
        (tmp_path / f"without-gfid{number}").touch()
        create(tmp_path, f"link-file{number}").unlink()
        (tmp_path / f"link-file{number}").chmod(0o1000)
        create(tmp_path, f".glusterfs/gd2-kept/file{number}").unlink()
    assert link_sample.take(str(tmp_path)) == Sample()


def test_files_that_are_being_created_and_deleted_raise_no_alarm(tmp_path: Path) -> None:
    stop = threading.Event()

    def churn(name: str) -> None:
        while not stop.is_set():
            create(tmp_path, name).unlink()
            (tmp_path / name).unlink()

    threads = [threading.Thread(target=churn, args=(f"f{number}",)) for number in range(4)]
    for thread in threads:
        thread.start()
    try:
        examples = {link_sample.take(str(tmp_path)).example for _ in range(10)}
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert examples == {""}
