"""The link that keeps an unhealed fragment is no further name of its file."""

import contextlib
import os
import uuid
from pathlib import Path

import pytest

from gd2raft.brick.tree import GFID, Tree
from gd2raft.core.volumes.brick_layout import HELD, KEPT, handle_of
from gd2raft.features.check.scan.changes import Changes
from gd2raft.features.check.scan.reader import Reader
from gd2raft.features.check.scan.requests import Change, Setup

pytestmark = [pytest.mark.fast, pytest.mark.root]


@pytest.mark.parametrize("action", ["remove", "remove-copy"])
def test_a_repair_keeps_a_held_fragment_that_it_removes(tmp_path: Path, action: str) -> None:
    gfid, file = str(uuid.uuid4()), tmp_path / "f"
    file.write_text("fragment")
    os.setxattr(file, GFID, uuid.UUID(gfid).bytes)
    for link in (tmp_path / handle_of(gfid), tmp_path / HELD / gfid):
        link.parent.mkdir(parents=True)
        link.hardlink_to(file)
    with contextlib.chdir(tmp_path), contextlib.closing(Tree(str(tmp_path))) as tree:
        reader = Reader(tree, Setup(path=str(tmp_path), dispersed=True))
        (look,) = reader.looks(["/f"], deep=False)
        assert look.names == 1
        change = Change(action=action, kept="run", path="/f", gfid=gfid, inode=look.inode)
        Changes(tree, reader, os.getpid(), lambda *_: None).apply(change)
    assert [kept.read_text() for kept in (tmp_path / KEPT).glob("run/*/f")] == ["fragment"]
    assert not list((tmp_path / HELD).iterdir())
