"""The sync flags and the holds of fragments, on real files."""

from __future__ import annotations

import os
import shutil
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from gd2raft.brick import heal_index
from gd2raft.core.volumes.brick_layout import INDEX, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.daemon.controllers import fragments
from gd2raft.gluster.fragments import holds, sync_flags
from gd2raft.gluster.fragments.holds import Fragment

pytestmark = [pytest.mark.root, pytest.mark.system]


@pytest.fixture(params=["xfs", "ext4"])
def brick(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Path]:
    script = f"truncate -s 300M image; mkfs.{request.param} -q image; mount --mkdir image disk"
    subprocess.run(["sh", "-ec", script], cwd=tmp_path, check=True)
    try:
        (root := tmp_path / "disk/brick").mkdir()
        register(root, root, ROOT_GFID)
        yield root
    finally:
        subprocess.run(["umount", "--lazy", tmp_path / "disk"], check=True)
        (tmp_path / "image").unlink()


def register(brick: Path, path: Path, gfid: str) -> None:
    os.setxattr(path, "trusted.gfid", uuid.UUID(gfid).bytes)
    (handle := brick / handle_of(gfid)).parent.mkdir(parents=True, exist_ok=True)
    (handle.symlink_to if path.is_dir() else handle.hardlink_to)(path)


def gfid_with(first_byte: int) -> str:
    return str(uuid.UUID(int=first_byte << 120))


def create(brick: Path, name: str, first_byte: int) -> Path:
    (path := brick / name).write_text("fragment")
    register(brick, path, gfid_with(first_byte))
    return path


def convert(brick: Path, synced: bool) -> None:
    assert any(sync_flags.advance(str(brick), synced).done for _ in range(100))


def test_a_file_that_is_created_behind_the_conversion_gets_the_flag_too(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sync_flags, "PART_S", 0.0)
    (brick / "dir").mkdir()
    register(brick, brick / "dir", gfid_with(0xF0))
    old = create(brick, "dir/old", 0x80)
    assert [sync_flags.advance(str(brick), True).after for _ in range(2)] == ["00/00", "80/00"]
    behind = create(brick, "dir/behind", 0x10)
    assert not sync_flags.has_flag(behind)

    convert(brick, True)
    new = create(brick, "dir/new", 0x20), create(brick, ".glusterfs/gd2-new", 0x30)
    assert all(map(sync_flags.has_flag, (old, behind, *new)))
    convert(brick, False)
    assert [path for path in brick.rglob("*") if sync_flags.has_flag(path)] == []


def test_a_copy_of_a_brick_is_converted_again(brick: Path) -> None:
    create(brick, "file", 0x10)
    convert(brick, True)
    subprocess.run(["cp", "-a", brick, copy := brick.with_name("copy")], check=True)
    assert not sync_flags.has_flag(copy / "file")
    convert(copy, True)
    assert sync_flags.has_flag(copy / "file")


def test_pipes_and_the_targets_of_symbolic_links_are_left_alone(brick: Path) -> None:
    os.mkfifo(brick / "pipe")
    register(brick, brick / "pipe", gfid_with(0x10))
    (outside := brick.with_name("outside")).touch()
    (brick / handle_of(gfid_with(0))).symlink_to(outside)
    convert(brick, True)
    assert not sync_flags.has_flag(outside)


def test_holds_continue_after_their_deadline_and_a_release_finishes_a_deletion(
    brick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fragments, "HOLD_S", 0.0)
    kept, deleted = create(brick, "kept", 1), create(brick, "deleted", 2)
    create(brick, "healed", 3)
    path, gfids = str(brick), [gfid_with(1), gfid_with(2)]
    for gfid in gfids:
        heal_index.add(path, gfid)
    steps = holds.hold_unhealed(path)
    assert [fragments._finishes(steps) for _ in range(3)] == [False, False, True]
    assert sorted(holds.held(path)) == gfids

    deleted.unlink()
    assert [each.named for each in holds.read(path, gfids)] == [True, False]
    holds.release(path, gfids)
    assert kept.stat().st_nlink == 2 and not (brick / handle_of(gfids[1])).exists()
    assert os.listdir(brick / INDEX) == gfids[:1]

    shutil.rmtree(brick / ".glusterfs")
    with pytest.raises(FileNotFoundError):
        holds.read(path, gfids)


def test_a_hold_stays_until_every_brick_has_caught_up_or_none_has_a_name() -> None:
    own, nameless, missing = Fragment(True, 5), Fragment(False, 5), Fragment()
    assert holds.is_needed(own, [own, Fragment(True, 0)])
    assert holds.is_needed(own, [own, missing])
    assert holds.is_needed(nameless, [own, missing])
    assert not holds.is_needed(own, [own, Fragment(True, 6)])
    assert not holds.is_needed(nameless, [nameless, missing])
