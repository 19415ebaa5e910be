"""The steps of add-brick and remove-brick that mark new copies and search for remaining files."""

import asyncio
import os
import struct
import uuid
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from brick_kit import ME, OURS

from gd2raft.brick import remaining_files
from gd2raft.brick.remaining_files import Piece, Position, search
from gd2raft.commands.step_kinds import MarkReplica
from gd2raft.core.kv import KeyValueState
from gd2raft.core.volumes.brick_layout import INDEX
from gd2raft.daemon.registry import steps
from gd2raft.steps import replica_mark
from gd2raft.steps.brick_paths import VOLUME_ID
from gd2raft.steps.step import StepFailed

ROOT = "00000000-0000-0000-0000-000000000001"


@pytest.fixture
def brick(tmp_path: Path) -> Path:
    (tmp_path / ".glusterfs/00/00").mkdir(parents=True)
    (tmp_path / ".glusterfs/00/00" / "gfid").write_text("inside")
    (tmp_path / "dir" / "below").mkdir(parents=True)
    return tmp_path


def last(brick: Path, start: Position | None = None) -> Piece:
    return list(search(str(brick), start or Position()))[-1]


def look(brick: Path) -> str | None:
    return last(brick).found


def test_a_brick_of_empty_directories_is_empty(brick: Path) -> None:
    assert look(brick) is None


def test_a_dht_link_file_does_not_count_as_a_file(brick: Path) -> None:
    pointer = brick / "dir" / "pointer"
    pointer.touch()
    pointer.chmod(0o1000)
    assert look(brick) is None


@pytest.mark.parametrize(
    "kind", ["file", "empty file", "link", "socket-like", "sticky file with data"]
)
def test_remaining_files_are_named(brick: Path, kind: str) -> None:
    left = brick / "dir" / "below" / "left"
    if kind == "link":
        left.symlink_to("nowhere")
    elif kind == "socket-like":
        os.mkfifo(left)
    else:
        left.write_bytes(b"" if kind == "empty file" else b"data")
        left.chmod(0o1000 if kind.startswith("sticky") else 0o644)
    assert look(brick) == "dir/below/left"


def test_a_directory_with_a_glusterfs_internal_name_counts_below_the_top_level(brick: Path) -> None:
    (brick / "dir" / ".glusterfs").mkdir()
    (brick / "dir" / ".glusterfs" / "mine").write_text("x")
    assert look(brick) == "dir/.glusterfs/mine"


def test_a_search_finds_a_file_that_appears_while_it_is_interrupted_or_after_its_end(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(remaining_files, "PIECE_S", 0)
    pieces = list(search(str(brick), Position()))
    for number, piece in enumerate(pieces, 1):
        rest = sum(each.entries for each in search(str(brick), piece.at))
        assert rest == sum(each.entries for each in pieces[number:])
    (brick / "a").write_text("new")
    os.link(brick / "a", brick / ".glusterfs/00/00/new")
    assert {last(brick, piece.at).found for piece in pieces} == {"a"}


def test_a_file_that_leaves_the_trash_after_the_search_is_found(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(remaining_files, "CLOCK_TOLERANCE_S", 0)
    (brick / ".trashcan").mkdir()
    os.link(brick / ".glusterfs/00/00/gfid", brick / ".trashcan/deleted")
    assert (end := last(brick)).ended
    (brick / ".trashcan/deleted").rename(brick / "restored")
    assert last(brick, end.at).found == "restored"


def test_a_missing_or_exchanged_disk_is_not_called_empty(brick: Path) -> None:
    (brick / "dir/.glusterfs").mkdir()
    with pytest.raises(OSError, match="exchanged"):
        last(brick / "dir", last(brick).at)
    with pytest.raises(FileNotFoundError):
        look(brick / "unmounted")


def test_a_file_is_found_although_its_directory_is_renamed_during_the_search(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (brick / "dir/below/left").write_text("data")
    (brick / ".glusterfs/ab/cd").mkdir(parents=True)
    os.link(brick / "dir/below/left", brick / ".glusterfs/ab/cd/abcd")
    scandir = os.scandir

    def rename_first(path):
        if path == bytes(brick / "dir") and (brick / "dir/below").exists():
            (brick / "dir/below").rename(brick / "moved")
        return scandir(path)

    monkeypatch.setattr(os, "scandir", rename_first)
    assert look(brick) == "moved/left"


def test_a_file_in_the_trash_does_not_block_the_removal(brick: Path) -> None:
    (brick / ".trashcan").mkdir()
    os.link(brick / ".glusterfs/00/00/gfid", brick / ".trashcan/deleted")
    assert look(brick) is None


def test_a_file_that_is_being_deleted_does_not_block_the_removal(brick: Path) -> None:
    (brick / ".glusterfs/landfill").mkdir()
    os.link(brick / ".glusterfs/00/00/gfid", brick / ".glusterfs/landfill/deleted")
    assert look(brick) is None


def test_a_file_that_escapes_every_pass_leaves_the_result_unknown(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    os.link(brick / ".glusterfs/00/00/gfid", brick / "dir/left")
    scandir = os.scandir

    def rename_first(path):
        if os.path.basename(path).startswith(b"dir"):
            os.rename(path, path + b"x")
        return scandir(path)

    monkeypatch.setattr(os, "scandir", rename_first)
    assert "00/00/gfid" in last(brick).unknown


def view_with_self_heal() -> Any:
    volume = SimpleNamespace(options={}, bricks=tuple, subvols=())
    return SimpleNamespace(volume=lambda _: volume, reader=KeyValueState(), record=lambda *_: None)


class Heals:
    """A context with a scripted self-heal, which starts after `heal` was called a given number of
    times.
    """

    def __init__(self, brick: Path, begins_at: int) -> None:
        self.brick = brick
        self.begins_at = begins_at
        self.asked = 0
        self.listed = 0
        self.view = view_with_self_heal

    async def heal(self, volume: str) -> None:
        self.asked += 1
        entry = self.brick / INDEX / ROOT
        self.listed += entry.exists()
        if self.asked >= self.begins_at:
            os.setxattr(self.brick, "trusted.afr.v-client-2", struct.pack(">III", 1, 0, 1))
        else:
            entry.unlink()  # as a self-heal daemon does before it knows of the new copy
            raise StepFailed("the self-heal daemon is starting")


def run(name: str, context: Any, arguments: MarkReplica, *, undo: bool = False) -> None:
    code = steps()[name]
    action = code.undo if undo else code.do
    assert action is not None
    asyncio.run(action(context, arguments))  # type: ignore[arg-type]


def arguments(brick: Path) -> MarkReplica:
    return MarkReplica(volume="v", path=str(brick), clients=["v-client-2"])


def marks(brick: Path) -> dict[str, bytes]:
    return {
        name: os.getxattr(brick, name)
        for name in os.listxattr(brick)
        if name.startswith("trusted.afr.")
    }


@pytest.mark.real
def test_a_good_copy_is_marked_and_the_undo_removes_the_mark(brick: Path) -> None:
    for _ in range(2):
        run("replica.mark", None, arguments(brick))
        assert marks(brick) == {"trusted.afr.v-client-2": struct.pack(">III", 1, 1, 1)}
    os.setxattr(brick, VOLUME_ID, uuid.UUID(OURS).bytes)
    volume = SimpleNamespace(id=OURS, bricks=lambda: [SimpleNamespace(peer_id=ME, path=str(brick))])
    context = SimpleNamespace(peer_id=ME, view=lambda: SimpleNamespace(volume=lambda _: volume))
    for _ in range(2):
        run("replica.mark", context, arguments(brick), undo=True)
        assert marks(brick) == {}


@pytest.mark.real
def test_the_root_is_added_to_the_heal_index_until_self_heal_starts(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(replica_mark, "FILL_POLL_S", 0.01)
    run("replica.mark", None, arguments(brick))
    context = Heals(brick, begins_at=3)
    run("replica.fill", context, arguments(brick))
    assert (context.asked, context.listed) == (3, 3)


@pytest.mark.real
def test_self_heal_that_starts_too_late_is_reported(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(replica_mark, "FILL_REPLICA", SimpleNamespace(timeout_s=0))
    context = SimpleNamespace(view=view_with_self_heal)
    with pytest.raises(StepFailed, match="has not started"):
        run("replica.fill", context, arguments(brick))


@pytest.mark.real
def test_the_roots_index_entry_is_a_link_to_the_index_base_file(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory = brick / INDEX
    directory.mkdir(parents=True)
    (directory / "xattrop-1234").touch()
    run("replica.mark", None, arguments(brick))
    run("replica.fill", Heals(brick, begins_at=1), arguments(brick))
    assert (directory / ROOT).stat().st_ino == (directory / "xattrop-1234").stat().st_ino


def test_a_missing_brick_cannot_be_marked(tmp_path: Path) -> None:
    with pytest.raises(StepFailed, match="nowhere"):
        run("replica.mark", None, arguments(tmp_path / "nowhere"))
