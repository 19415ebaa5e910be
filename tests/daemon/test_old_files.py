"""The files that a refill has set aside are deleted only if they are proven equal, or purged."""

import os
import struct
import uuid
from pathlib import Path

import pytest
from msgspec.structs import replace

from gd2raft.brick import marks, set_aside
from gd2raft.core.copies.content_comparison import Span
from gd2raft.core.copies.copy_comparison import Member
from gd2raft.core.volumes.brick_layout import SET_ASIDE_DIRECTORY, handle_of
from gd2raft.daemon.controllers.restored_bricks.old_files import is_equal
from gd2raft.gluster.evidence.brick_listing import read_span

pytestmark = pytest.mark.root

GFID = uuid.UUID(int=77)
DATA = b"x" * 1024


@pytest.fixture
def copies(tmp_path: Path) -> list[Path]:
    """Return the old files of a brick, and two current bricks."""
    found = [tmp_path / "a" / SET_ASIDE_DIRECTORY / "1", tmp_path / "b", tmp_path / "c"]
    for top in found:
        (top / handle_of(str(GFID))).parent.mkdir(parents=True)
        (top / "f").write_bytes(DATA)
        os.setxattr(top / "f", "trusted.gfid", GFID.bytes)
        os.link(top / "f", top / handle_of(str(GFID)))
    return found


def is_proven(copies: list[Path], *, dispersed: bool) -> bool:
    readings = {}
    for at, top in enumerate(copies):
        member = Member(peer_id="p", path=str(top), name="", client="")
        member = replace(member, fragment=at) if dispersed else member
        readings[member] = read_span(str(top), Span("/f", GFID.hex, 0, len(DATA)))
    return is_equal(readings, next(iter(readings)), 2 if dispersed else 1)


def delete(top: Path) -> None:
    (top / "f").unlink()
    (top / handle_of(str(GFID))).unlink()


CHANGES = {
    "write": lambda top: (top / "f").write_bytes(b"y" + DATA[1:]),
    "append": lambda top: (top / "f").write_bytes(DATA * 2),
    "chmod": lambda top: (top / "f").chmod(0o700),
    "deletion": delete,
    "lost name": lambda top: (top / "f").unlink(),
}


@pytest.mark.parametrize("dispersed", [False, True])
@pytest.mark.parametrize("change", CHANGES)
def test_a_file_that_differs_in_any_way_is_kept(copies, change: str, dispersed: bool) -> None:
    for top in copies if dispersed else ():
        os.setxattr(top / "f", marks.EC_VERSION, struct.pack(">QQ", 1, 1))
    assert is_proven(copies, dispersed=dispersed)
    assert not is_proven(copies[: 2 if dispersed else 1], dispersed=dispersed)
    for top in copies[1:]:
        CHANGES[change](top)
    assert not is_proven(copies, dispersed=dispersed)


def test_a_file_gives_its_space_back_with_its_last_name(copies) -> None:
    old = copies[0]
    os.link(old / "f", old / "g")
    set_aside.delete_files(str(old), ["/f"])
    assert (old / handle_of(str(GFID))).exists()
    set_aside.delete_files(str(old), ["/g"])
    assert not [file for file in old.rglob("*") if file.is_file()]


def test_a_refill_that_can_still_be_undone_makes_no_room(tmp_path: Path, copies) -> None:
    brick = str(tmp_path / "a")
    set_aside.ask_for_room(brick, 2)
    assert set_aside.needs_room(brick, 2) and not set_aside.needs_room(brick, 1)


def test_a_purge_deletes_what_health_has_named(tmp_path: Path, copies) -> None:
    brick = str(tmp_path / "a")
    old = set_aside.measure(brick, "v")
    assert (old.files, old.examples) == (1, ("1/f",)) and old.size >= len(DATA)
    set_aside.give_up(brick)
    assert not set_aside.directories(brick)
    set_aside.delete_given_up(brick)
    assert not [file for file in Path(brick).rglob("*") if file.is_file()]
