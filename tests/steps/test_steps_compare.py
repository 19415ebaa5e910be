"""brick.compare on real directories, with pages so small that every comparison needs several."""

import asyncio
import os
import shutil
import struct
from pathlib import Path
from typing import Any

import msgspec
import pytest

from gd2raft.brick.marks import EC_VERSION
from gd2raft.brick.pending_marks import PENDING
from gd2raft.brick.shared_attributes import RECORDED_TIMES
from gd2raft.commands.step_kinds import CompareBricks
from gd2raft.core.copies.copy_comparison import Member
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.evidence import brick_listing
from gd2raft.queries.kind import Answered
from gd2raft.steps import brick_compare
from gd2raft.steps.step import StepFailed
from gd2raft.steps.walking import Pieces, Progress

pytestmark = pytest.mark.fast

FILES = ("a/b/c", "a/b-c", "a.b", "a/z", "m", "z/y/x", os.fsdecode(b"z/\xff"))


class Context:
    async def query_peers(self, volume: None, query: str, arguments: Any, **_: Any) -> Any:
        try:
            listing = await brick_listing.read(
                msgspec.convert(arguments, brick_listing.ListingQuery)
            )
        except QueryFailed as error:
            return {"p": Answered(error=str(error))}
        return {"p": Answered(value=msgspec.json.decode(msgspec.json.encode(listing)))}


@pytest.fixture
def bricks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[Path, Path]:
    monkeypatch.setattr(brick_listing, "PAGE_ENTRIES_MAX", 2)
    good = tmp_path / "good"
    for name in FILES:
        (good / name).parent.mkdir(parents=True, exist_ok=True)
        (good / name).write_text("old")
        os.utime(good / name, (1000, 1000))
    return good, shutil.copytree(good, tmp_path / "back")


def pieces(good: Path, back: Path, position: str = "") -> Pieces:
    members = [
        Member(peer_id="p", path=str(path), name=path.name, client=path.name, returning=returning)
        for path, returning in ((good, False), (back, True))
    ]
    arguments = CompareBricks(volume="v", members=members, remedy="")
    return brick_compare.compare(Context(), arguments, position)  # type: ignore[arg-type]


def one_page(good: Path, back: Path, position: str = "") -> Progress:
    async def first() -> Progress:
        return await anext(pieces(good, back, position))

    return asyncio.run(first())


def compare(good: Path, back: Path) -> list[Progress]:
    async def whole() -> list[Progress]:
        return [progress async for progress in pieces(good, back)]

    return asyncio.run(whole())


@pytest.mark.root
@pytest.mark.parametrize("version", [0, 1])
def test_an_empty_fragment_that_self_heal_has_created_needs_no_version(bricks, version) -> None:
    for brick in bricks:
        (brick / "empty").touch()
    os.setxattr(bricks[0] / "empty", EC_VERSION, struct.pack(">QQ", version, version))
    if version:
        with pytest.raises(StepFailed, match="stale copy"):
            compare(*bricks)
    else:
        assert compare(*bricks)[-1].ended


def test_a_comparison_continues_from_every_position(bricks: tuple[Path, Path]) -> None:
    whole = compare(*bricks)
    assert sum(progress.entries for progress in whole) == len(list(bricks[0].rglob("*")))
    assert [one_page(*bricks, progress.position) for progress in whole[:-1]] == whole[1:]


@pytest.mark.parametrize("number", [0, 1])
@pytest.mark.parametrize("page", [0, -1])
def test_a_brick_that_disappears_is_awaited_and_a_copy_cannot_take_its_place(
    bricks: tuple[Path, Path], number: int, page: int
) -> None:
    position = compare(*bricks)[page].position
    moved = bricks[number].rename(bricks[number].with_name("moved"))
    paused = one_page(*bricks, position)
    assert paused.waiting and not paused.ended and paused.position == position
    shutil.copytree(moved, bricks[number])
    with pytest.raises(StepFailed, match="was exchanged"):
        one_page(*bricks, position)


def test_a_finished_comparison_does_not_cover_a_brick_that_is_then_rolled_back(
    bricks: tuple[Path, Path],
) -> None:
    position = compare(*bricks)[-1].position
    for brick in bricks:  # The stamp of a running brick changes all the time.
        assert one_page(*bricks, position).ended
        (brick / ".glusterfs").mkdir()
        (brick / STAMP).write_text("another generation")
    with pytest.raises(StepFailed, match="exchanged or restored"):
        one_page(*bricks, position)


@pytest.mark.root
@pytest.mark.parametrize("number", range(len(FILES)))
@pytest.mark.parametrize("deleted", [False, True])
def test_a_difference_anywhere_is_refused_unless_it_is_marked_for_that_brick(
    bricks: tuple[Path, Path], number: int, deleted: bool
) -> None:
    file = bricks[0] / FILES[number]
    if deleted:
        file.unlink()
    else:
        file.write_text("new")
    marked = file.parent if deleted else file
    os.setxattr(marked, "trusted.afr.another", PENDING)
    with pytest.raises(StepFailed, match="brick back holds a stale copy"):
        compare(*bricks)
    os.setxattr(marked, "trusted.afr.back", PENDING)
    compare(*bricks)


def test_different_timestamps_alone_do_not_make_a_copy_stale(bricks: tuple[Path, Path]) -> None:
    (bricks[0] / "m").touch()
    compare(*bricks)


def test_a_large_directory_is_not_read_again_for_each_page(
    bricks: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    for number in range(100):
        for brick in bricks:
            (brick / f"a/b/{number}").mkdir()
    read, scandir = [], os.scandir
    monkeypatch.setattr(os, "scandir", lambda path: read.append(path) or scandir(path))
    compare(*bricks)
    assert read.count(os.fsencode(bricks[0] / "a/b")) == 1


def test_an_overwritten_image_is_refused_whatever_its_size_and_times(
    bricks: tuple[Path, Path],
) -> None:
    for brick, last in zip(bricks, (b"new", b"old"), strict=True):
        with (brick / "image").open("wb") as image:
            image.write(b"start")
            image.seek(1 << 40)
            image.write(last)
        os.utime(brick / "image", (1000, 1000))
    with pytest.raises(StepFailed, match="'/image' differs"):
        compare(*bricks)


def test_the_reading_of_a_large_file_continues_where_it_has_stopped(
    bricks: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(brick_compare, "PIECE_S", 0.0)
    monkeypatch.setattr(brick_compare.content_comparison, "RANGES_AT_ONCE", 1)
    for brick in bricks:
        (brick / "image").write_bytes(b"x" * (3 << 20))
    whole = compare(*bricks)
    assert sum('"/image","",' in progress.position for progress in whole) >= 2
    assert [one_page(*bricks, progress.position) for progress in whole[:-1]] == whole[1:]


@pytest.mark.root
def test_only_the_times_that_clients_record_spare_the_reading_of_a_file(
    bricks: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    read, read_span = set(), brick_listing.read_span
    monkeypatch.setattr(
        brick_listing, "read_span", lambda at, span: read.add(span.path) or read_span(at, span)
    )
    times = struct.Struct(">9x6Q")  # Seconds and nanoseconds of the change, write and access times.
    for other_ns, brick in enumerate(bricks):
        os.setxattr(brick / "m", RECORDED_TIMES, times.pack(1, 0, 1, 0, 0, other_ns))
        os.setxattr(brick / "a.b", RECORDED_TIMES, times.pack(1, other_ns, 1, 0, 0, 0))
    compare(*bricks)
    assert "/m" not in read and {"/a.b", "/a/z"} <= read


@pytest.mark.root
@pytest.mark.parametrize("name", ["m", "a/b"])
@pytest.mark.parametrize(
    "change",
    [
        lambda file: file.chmod(0o700),
        lambda file: os.chown(file, 7, 7),
        lambda file: os.setxattr(file, "user.colour", b"red"),
    ],
    ids=["chmod", "chown", "setxattr"],
)
def test_a_missed_attribute_is_refused_unless_it_is_marked_as_such(
    bricks: tuple[Path, Path], name: str, change
) -> None:
    file = bricks[0] / name
    change(file)
    os.setxattr(file, "trusted.afr.back", struct.pack(">III", 1, 0, 1))
    with pytest.raises(StepFailed, match=f"'/{name}' differs"):
        compare(*bricks)
    os.setxattr(file, "trusted.afr.back", struct.pack(">III", 0, 1, 0))
    compare(*bricks)
