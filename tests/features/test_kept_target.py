"""A restored file has exactly the kept bytes, and never harms a file that is already there."""

import os
import stat

import pytest

from gd2raft.features.kept import target
from gd2raft.features.kept.items import Node
from gd2raft.features.kept.versions import Segment, Version

pytestmark = pytest.mark.fast

OWNER = {"uid": os.getuid(), "gid": os.getgid()}


@pytest.fixture
def parent(tmp_path):
    with target.directory(tmp_path, "/") as descriptor:
        yield descriptor


def create(parent: int, name: str, *segments: Segment, **fields) -> None:
    target.create(parent, name, Version(Node(**OWNER, **fields), iter(segments)), lambda size: None)


def test_a_file_gets_its_bytes_between_holes_and_its_full_length(tmp_path, parent, monkeypatch):
    hole = bytes(target.HOLE_BYTES)
    block = b"a" * len(hole) + hole + b"b" * len(hole) + b"c" * len(hole) + b"surplus"
    end = len(block) - len(b"surplus")
    monkeypatch.setattr(target, "CHUNK_BYTES", 3 * len(hole))
    pwrite = os.pwrite
    monkeypatch.setattr(os, "pwrite", lambda file, data, at: pwrite(file, data[:50_000], at))
    segment = Segment(10, 0, end, lambda offset, size: block[offset : offset + size])
    create(parent, "file", segment, length=10 + end + 7)
    assert (tmp_path / "file").read_bytes() == bytes(10) + block[:end] + bytes(7)


def test_an_existing_file_is_not_written_to(tmp_path, parent):
    (tmp_path / "file").write_text("mine")
    with pytest.raises(FileExistsError):
        create(parent, "file")
    assert (tmp_path / "file").read_text() == "mine"


def test_a_link_and_a_fifo_get_their_types_and_no_link_is_followed(tmp_path, parent):
    (tmp_path / "mine").touch(0o600)
    create(parent, "hidden", kind="symlink", mode=stat.S_IFLNK | 0o777, target="mine")
    target.publish(parent, "hidden", "link", is_tree=False)
    create(parent, "fifo", kind="special", mode=stat.S_IFIFO | 0o640)
    assert os.readlink(tmp_path / "link") == "mine"
    assert (tmp_path / "mine").stat().st_mode == stat.S_IFREG | 0o600
    assert (tmp_path / "fifo").stat().st_mode == stat.S_IFIFO | 0o640


def test_discarding_the_hidden_name_of_a_published_file_keeps_its_data(tmp_path, parent):
    (tmp_path / "published").write_text("restored")
    os.link(tmp_path / "published", tmp_path / "hidden")
    target.discard(parent, "hidden")
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {"published": "restored"}
