"""brick.prepare and brick.check on real directories, and an undo that restores everything."""

import asyncio
import contextlib
import os
import subprocess
import threading
import uuid
from pathlib import Path
from typing import Any

import pytest
from brick_kit import OTHER, OURS, Place, mark, picture

from gd2raft.commands.step_kinds import CheckBrick
from gd2raft.core.volumes.peer_bricks import NO_BRICKS
from gd2raft.steps import brick_check, brick_paths, brick_prepare, notes
from gd2raft.steps.brick_paths import VOLUME_ID
from gd2raft.steps.step import StepFailed
from gd2raft.steps.threads import in_thread

pytestmark = pytest.mark.real  # trusted.* attributes and mounts need root


@pytest.fixture
def place(tmp_path: Path) -> Place:
    return Place(tmp_path)


# ---- accepted paths


def test_a_missing_directory_is_created_and_marked(place: Place) -> None:
    facts = place.do()
    assert facts == {"fsid": os.statvfs(place.brick).f_fsid, "inode": place.brick.stat().st_ino}
    assert (
        os.getxattr(place.brick, VOLUME_ID) == uuid.UUID(OURS).bytes
        and (place.brick / ".glusterfs/indices").is_dir()
    )
    place.check()


def test_the_step_is_idempotent(place: Place) -> None:
    assert place.do() == place.do()
    place.undo()
    assert not place.brick.exists() and not place.notes()


def test_a_directory_with_files_becomes_a_brick_and_keeps_them(place: Place) -> None:
    place.brick.mkdir()
    (place.brick / "file").write_text("precious")
    place.do()
    assert (place.brick / "file").read_text() == "precious"


# ---- undo


def test_an_undo_removes_the_directory_that_was_created(place: Place) -> None:
    before = picture(place.bricks)
    place.do()
    place.undo()
    assert picture(place.bricks) == before and not place.notes()


@pytest.mark.parametrize(
    "inside",
    [
        [],
        ["file"],
        [".glusterfs/"],
        [".glusterfs/", ".glusterfs/indices/"],
        [".glusterfs/", ".glusterfs/x"],
    ],
)
def test_an_undo_leaves_a_users_directory_exactly_as_it_was(
    place: Place, inside: list[str]
) -> None:
    place.brick.mkdir(mode=0o751)
    for name in inside:
        (place.brick / name).mkdir() if name.endswith("/") else (place.brick / name).write_text("x")
    before = picture(place.bricks)
    place.do()
    place.undo()
    assert picture(place.bricks) == before


def test_an_undo_restores_the_mark_of_the_previous_volume(place: Place) -> None:
    place.brick.mkdir()
    mark(place.brick)
    before = picture(place.bricks)
    place.do(reuse=True)
    assert os.getxattr(place.brick, VOLUME_ID) == uuid.UUID(OURS).bytes
    place.undo(reuse=True)
    assert picture(place.bricks) == before


def test_the_undo_is_idempotent(place: Place) -> None:
    place.do()
    place.undo()
    place.brick.mkdir()  # created by the user after the first undo
    place.undo()
    assert place.brick.is_dir()


def test_an_undo_of_a_step_that_never_ran_touches_nothing(place: Place) -> None:
    place.brick.mkdir()
    mark(place.brick, uuid.UUID(OURS).bytes)
    before = picture(place.bricks)
    place.undo()
    assert picture(place.bricks) == before


def test_a_created_directory_that_now_has_files_is_kept(place: Place) -> None:
    place.do()
    (place.brick / "file").write_text("precious")
    place.undo()
    assert (place.brick / "file").read_text() == "precious" and brick_paths.mark_of(
        str(place.brick)
    ) is None


def test_an_undo_leaves_a_brick_that_another_volume_has_taken_since(place: Place) -> None:
    place.brick.mkdir()
    place.do()
    mark(place.brick)
    before = picture(place.bricks)
    place.undo()
    assert picture(place.bricks) == before


def test_an_undo_succeeds_when_the_directory_is_gone(place: Place) -> None:
    place.do()
    subprocess.run(["rm", "-r", str(place.brick)], check=True, stdin=subprocess.DEVNULL)
    place.undo()
    assert not place.notes()


def test_undos_of_several_bricks_are_independent(place: Place) -> None:
    second = place.bricks / "b2"
    second.mkdir()
    place.do()
    place.do(second)
    place.undo()
    assert not place.brick.exists() and brick_paths.volume_id_of(str(second)) is not None
    place.undo(second)
    assert second.is_dir() and not (second / ".glusterfs").exists()


# ---- crashes


def crash_at(monkeypatch: pytest.MonkeyPatch, module: Any, name: str) -> None:
    def crash(*arguments: Any, **more: Any) -> None:
        raise KeyboardInterrupt("the machine went down")

    monkeypatch.setattr(module, name, crash)


@pytest.mark.parametrize(
    ("module", "name"),
    [
        (notes, "create_durably"),
        (os, "fsync"),
        (os, "mkdir"),
        (brick_paths, "check_xattrs"),
        (os, "setxattr"),
        (os, "makedirs"),
        (os, "statvfs"),
    ],
)
@pytest.mark.parametrize("there", [False, True])
def test_a_step_that_crashes_anywhere_can_be_undone_or_repeated(
    place: Place, monkeypatch: pytest.MonkeyPatch, module: Any, name: str, there: bool
) -> None:
    if there:
        place.brick.mkdir()
        mark(place.brick)
    before = picture(place.bricks)
    with monkeypatch.context() as patch:
        crash_at(patch, module, name)
        with contextlib.suppress(KeyboardInterrupt):
            brick_prepare._prepare(
                place.context, place.arguments(reuse=True), brick_prepare.Known(NO_BRICKS, [], True)
            )  # type: ignore[arg-type]
    again = Place.__new__(Place)
    again.context, again.bricks, again.brick = place.context, place.bricks, place.brick
    again.undo()
    assert picture(place.bricks) == before
    again.do(reuse=True)
    again.undo(reuse=True)
    assert picture(place.bricks) == before


@pytest.mark.parametrize("keep", [0, 1, 10, -1])
@pytest.mark.parametrize("filling", [b"", bytes(20)])
def test_a_torn_note_is_ignored_and_rewritten(place: Place, keep: int, filling: bytes) -> None:
    """A power failure before fsync returns can tear the note.

    Nothing has been changed at that point.
    """
    place.brick.mkdir()
    mark(place.brick)
    before = picture(place.bricks)
    place.do(reuse=True)
    [note] = (place.context.localstatedir / notes.DIRECTORY).iterdir()
    whole = note.read_bytes()
    place.undo(reuse=True)
    note.write_bytes(whole[:keep] + filling)
    place.undo(reuse=True)
    assert picture(place.bricks) == before
    place.do(reuse=True)
    assert note.read_bytes() == whole
    place.undo(reuse=True)
    assert picture(place.bricks) == before


@pytest.mark.parametrize("name", ["removexattr", "rmdir"])
def test_an_undo_that_crashes_is_finished_by_the_next_one(
    place: Place, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    before = picture(place.bricks)
    place.do()
    with monkeypatch.context() as patch:
        crash_at(patch, os, name)
        with pytest.raises(KeyboardInterrupt):
            brick_prepare._restore(place.context, place.arguments())  # type: ignore[arg-type]
    place.undo()
    left = {path for path in picture(place.bricks) if path not in before}
    assert brick_paths.mark_of(str(place.brick)) is None and not left - {
        str(place.brick),
        *map(str, place.brick.rglob("*")),
    }
    assert not place.notes()


def test_an_unwritable_state_directory_is_named(place: Place) -> None:
    (place.context.localstatedir / notes.DIRECTORY).write_text("a file")
    assert "cannot record how to undo" in place.refused().args[0] and not place.brick.exists()


# ---- brick.check


def test_a_brick_that_vanished_is_named(place: Place) -> None:
    with pytest.raises(
        StepFailed, match=f"brick {place.brick} of volume v does not exist"
    ) as caught:
        place.check()
    assert "mounted" in caught.value.hint


def test_a_file_in_place_of_a_brick_is_named(place: Place) -> None:
    place.brick.write_text("x")
    with pytest.raises(StepFailed, match="is not a directory"):
        place.check()


def test_a_directory_without_the_mark_is_not_the_brick(place: Place) -> None:
    place.brick.mkdir()
    with pytest.raises(StepFailed, match="has no mark of volume v"):
        place.check()


@pytest.mark.parametrize("value", [OTHER.bytes, b"short"])
def test_a_directory_with_another_mark_is_reported_with_its_volume(
    place: Place, value: bytes
) -> None:
    place.brick.mkdir()
    mark(place.brick, value)
    for forced in (False, True):
        with pytest.raises(StepFailed, match="belongs to another volume") as caught:
            place.check(forced=forced)
        assert (str(OTHER) if len(value) == 16 else value.hex()) in str(caught.value)


def test_force_skips_a_lost_brick(place: Place) -> None:
    place.check(forced=True)
    place.brick.mkdir()
    place.check(forced=True)
    assert not place.brick.joinpath(".glusterfs").exists(), (
        "a lost brick is replaced, not recreated"
    )


def test_a_brick_check_can_be_repeated_and_undone_without_a_trace(place: Place) -> None:
    place.do()
    before = picture(place.bricks)
    for _ in range(2):
        place.check()
    asyncio.run(
        brick_check.STEP.undo(
            place.context, CheckBrick(volume="v", volume_id=OURS, path=str(place.brick))
        )
    )  # type: ignore[arg-type]
    assert picture(place.bricks) == before


# ---- slow disks


def test_a_cancelled_step_finishes_only_when_its_thread_has() -> None:
    async def body() -> None:
        going, release, ended = threading.Event(), threading.Event(), []

        def slow() -> None:
            going.set()
            release.wait(20)
            ended.append(True)

        task = asyncio.create_task(in_thread(slow))
        await asyncio.to_thread(going.wait, 20)
        task.cancel()
        await asyncio.wait([task], timeout=0.05)
        assert not task.done(), "its thread still works on the disk"
        release.set()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert ended

    asyncio.run(body())


def test_a_file_system_whose_blocks_would_crash_clients_is_refused(
    place: Place, monkeypatch: pytest.MonkeyPatch
) -> None:
    like_zfs = os.statvfs_result((2 << 20, *os.statvfs(place.bricks)[1:]))
    monkeypatch.setattr(os, "statvfs", lambda _: like_zfs)
    with pytest.raises(StepFailed, match="blocks above 1 MiB"):
        place.do()
    place.undo()
    assert not place.brick.exists()
