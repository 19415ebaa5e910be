"""Finding and deleting kept copies in a brick's directory, whatever state its index is in."""

import json
import os
from pathlib import Path

import pytest

from gd2raft.core.volumes.brick_layout import KEPT
from gd2raft.features.kept import brick_files, brick_index, items, removal, target
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.brick_index import Found

pytestmark = pytest.mark.fast

RUN, GFID, MIB = "1700000000-0badc0de", "8f1274b3-fe82-4b68-abd1-f5ce10f68c2b", 1 << 20


@pytest.fixture
def run(tmp_path: Path) -> Path:
    (directory := tmp_path / KEPT / RUN).mkdir(parents=True)
    return directory


def shelf_of(run: Path) -> Shelf:
    return Shelf("b", str(run.parents[2]))


def scan(run: Path) -> list[Found]:
    return brick_index.scan(shelf_of(run), brick_index.runs_of(shelf_of(run)))


def note(run: Path, **line: object) -> None:
    with (run / "index").open("a") as index:
        index.write(json.dumps(line) + "\n")


def keep_file(run: Path, name: str, **more: object) -> Path:
    (run / name).mkdir()
    (run / name / name).write_text(name)
    note(run, path=f"/d/{name}", gfid=GFID, kept="file", directory=name, **more)
    return run / name


def keep_range(run: Path, offset: int, size: int, **more: object) -> None:
    descriptor = os.open(run / f"{GFID}.ranges", os.O_WRONLY | os.O_CREAT)
    os.pwrite(descriptor, b"x" * size, offset)
    os.close(descriptor)
    line = {"file": f"{GFID}.ranges", "offset": offset, "size": size, **more}
    note(run, path="/image", gfid=GFID, kept="range", **line)


def test_a_file_is_a_last_copy_unless_its_line_denies_it(run: Path) -> None:
    keep_file(run, "released")
    keep_file(run, "spare", last=False)
    keep_range(run, 0, MIB)
    lasting = {found.piece.path: found.piece.last for found in scan(run)}
    assert lasting == {"/d/released": True, "/d/spare": False, "/image": False}


def test_a_short_range_without_a_length_is_the_end_of_its_copy(run: Path) -> None:
    keep_range(run, 0, MIB)
    assert scan(run)[0].piece.length is None
    keep_range(run, 3 * MIB, 7)
    ((piece, _, _),) = scan(run)
    assert (piece.length, piece.ranges) == (3 * MIB + 7, ((0, MIB), (3 * MIB, 3 * MIB + 7)))


@pytest.mark.parametrize(
    "garbage",
    [
        b"\xff\0\n",
        b'{"path": "/cut',
        b"[1]\n",
        b'{"path": 1, "kept": "file"}\n',
        b"[" * 9999 + b"\n",
    ],
    ids=range(5),
)
def test_a_damaged_line_does_not_hide_the_others(run: Path, garbage: bytes) -> None:
    (run / "index").write_bytes(garbage)
    keep_file(run, "file", last=False)
    assert [(found.piece.path, found.piece.last) for found in scan(run)] == [("/d/file", False)]


def test_without_an_index_everything_is_a_last_copy(run: Path) -> None:
    keep_file(run, "file", last=False)
    keep_range(run, 2 * MIB, MIB)
    (run / "index").unlink()
    found = {piece.path: (piece.last, piece.ranges) for piece, _, _ in scan(run)}
    assert found == {"<unknown>/file": (True, ()), f"<gfid:{GFID}>": (True, ((2 * MIB, 3 * MIB),))}


def test_an_index_cannot_name_files_outside_its_directory(run: Path) -> None:
    (outside := run.parents[2] / "data").mkdir()
    (outside / "file").touch()
    note(run, path="/data", gfid="", kept="file", directory="../../../data")
    (run / "link").symlink_to(outside)
    with pytest.raises(NotADirectoryError):
        brick_files.read(shelf_of(run), f"{RUN}/link/file", 0, 1)
    removal.remove(shelf_of(run), scan(run))
    assert (outside / "file").exists() and not run.exists()


def test_a_gfid_link_is_its_own_item_only_if_it_is_a_different_file(run: Path) -> None:
    place = keep_file(run, "file")
    os.link(place / "file", place / GFID)
    assert len(scan(run)) == 1
    (place / GFID).unlink()
    (place / GFID).write_text("what clients wrote")
    named, link = scan(run)
    assert [i.what for i in items.grouped([named.piece, link.piece])] == [
        "file",
        "file (gfid link)",
    ]
    removal.remove(shelf_of(run), [named])
    assert [found.piece.item for found in scan(run)] == [link.piece.item]


def test_a_purge_never_makes_the_index_longer_and_ends_with_its_directory(run: Path) -> None:
    keep_file(run, "file")
    note(run, path="/mode", gfid="", kept="attributes", mode="0777", owner="1:2", xattrs={})
    note(run, path="/flag", gfid="", kept="flags", flags=16)
    keep_range(run, 0, 0, length=5)
    before = (run / "index").stat()
    for left in (3, 2, 1):
        removal.remove(shelf_of(run), scan(run)[-1:])
        after = (run / "index").stat()
        assert (len(scan(run)), after.st_ino, after.st_size) == (
            left,
            before.st_ino,
            before.st_size,
        )
    removal.remove(shelf_of(run), scan(run))
    assert not run.exists()


def test_a_purge_leaves_a_file_that_the_index_does_not_list(run: Path, monkeypatch) -> None:
    unlisted = keep_file(run, "file")
    monkeypatch.setattr(brick_index, "scan", lambda shelf, runs: [])
    removal.tidy(shelf_of(run), [RUN])
    assert (unlisted / "file").exists()


def test_a_walk_continues_after_any_node(run: Path) -> None:
    for name in ("t/a/b/c", "t/a.x", "t/a-/d", "t/\udcff"):
        (run / name).mkdir(parents=True)
    paths = [node.path for node in brick_files.walk(shelf_of(run), f"{RUN}/t")]
    assert len(paths) == 8
    for number, after in enumerate(paths, 1):
        rest = brick_files.walk(shelf_of(run), f"{RUN}/t", after)
        assert [node.path for node in rest] == paths[number:]


def test_a_name_beside_a_long_one_fits_and_stays_valid_text() -> None:
    name = ("é" * 125 + ".txt").encode().decode("latin-1")
    for each in list(target.names_beside(name))[1:12]:
        assert len(each) <= 255 and each.encode("latin-1").decode().endswith(".txt")
