"""The search, the examination and the holds of fragments, on real files."""

from __future__ import annotations

import asyncio
import hashlib
import os
import shutil
import struct
import subprocess
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from bench.integrity.fragments import encode
from gd2raft.brick import bitrot, heal_index, marks
from gd2raft.core.volumes.brick_layout import HELD, INDEX, handle_of
from gd2raft.core.volumes.generations import Generation, Stamp
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.gluster import crash_note
from gd2raft.gluster.fragments import changed_files, examination, holds, on_disk, testimony
from gd2raft.gluster.fragments.holds import Fragment
from gd2raft.gluster.fragments.survivors import Survivors, TooFew
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.kind import UNSUPPORTED, Answered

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


def test_the_search_finds_only_the_recent_changes_of_its_own_brick(
    brick: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setattr(changed_files, "PAGE_S", 0.0)
    monkeypatch.setattr(changed_files, "INODES_AT_ONCE", 4)
    written = create(brick, "written", 1)
    since = int(create(brick, "old", 2).stat().st_ctime) + 1
    while written.stat().st_ctime < since:
        time.sleep(0.05)
        written.write_text("later")
    os.mkfifo(brick / "pipe")
    register(brick, brick / "pipe", gfid_with(3))
    (other := brick.with_name("other")).mkdir()
    create(other, "file", 4)

    pages = [changed_files.page(str(brick), since)]
    while position := pages[-1].position:
        assert position.isdigit() == ("xfs" in request.node.name)
        pages.append(changed_files.page(str(brick), since, position))
    assert len(pages) > 2
    assert {g for page in pages for g in page.gfids} == {ROOT_GFID, gfid_with(1), gfid_with(3)}


class Set:
    """The directories of a 4+2 set, whose first brick has crashed. Only the network is replaced."""

    def __init__(self, directory: Path) -> None:
        self.bricks = [directory / str(at) for at in range(6)]
        self.context: Any = SimpleNamespace(disks=DISKS)
        self.answers: dict[int, Answered] = {}

    def add(
        self, number: int, stale: tuple[int, ...], versions: tuple[int, ...] = (1,) * 6
    ) -> None:
        old, new = (encode(os.urandom(5000), 4, 6) for _ in range(2))
        for at, brick in enumerate(self.bricks):
            brick.mkdir(exist_ok=True)
            (file := create(brick, str(number), number)).write_bytes(
                (old if at in stale else new)[at]
            )
            os.setxattr(file, marks.EC_VERSION, struct.pack(">QQ", versions[at], 1))

    def outdated(self, *, complete: bool = True) -> list[int]:
        bricks = [SimpleNamespace(id=str(at), peer_id=str(at)) for at in range(6)]
        subvol: Any = SimpleNamespace(bricks=bricks, data_count=4)
        stamp, path = Stamp(brick="0", seen={"2": Generation(number=7)}), str(self.bricks[0])
        survivors = Survivors(self._ask, "v", subvol, stamp, 0)
        work = examination.Examination(self.context, path, survivors)
        assert asyncio.run(work.after_crash(0)) == complete
        numbers = sorted(int(file.name) for file in self.bricks[0].glob("[0-9]"))
        return [number for number in numbers if not on_disk.states(path, [gfid_with(number)])]

    async def _ask(self, peer: str, _volume: str, _name: str, sent: Any, _s: float) -> Answered:
        question = msgspec.convert(sent, testimony.Question)
        found = await testimony.read(self.context, str(self.bricks[int(peer)]), question)
        special = self.answers.get(int(peer), Answered())
        value = msgspec.to_builtins(found) | {"online": True} | special.value
        return Answered(value=value, error=special.error)


def test_a_fragment_is_outdated_only_if_enough_others_can_rebuild_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = Set(tmp_path)
    files.add(1, stale=(0,))
    files.add(2, stale=())
    files.add(3, stale=(4,))
    files.add(4, stale=(0,), versions=(2, 2, 2, 2, 1, 1))
    files.add(5, stale=(0,), versions=(2, 1, 1, 1, 1, 1))
    files.add(6, stale=(0, 5), versions=(2, 2, 2, 2, 2, 1))
    with monkeypatch.context() as hurried:
        hurried.setattr(examination, "COMPARE_S", 0.0)
        assert files.outdated(complete=False) == []
    assert files.outdated() == files.outdated() == [1, 6]


def sign(file: Path) -> None:
    signature = bitrot.SIGNATURE.pack(1, 2, hashlib.sha256(file.read_bytes()).digest())
    os.setxattr(file, "trusted.bit-rot.signature", signature)
    os.setxattr(file, "trusted.bit-rot.version", struct.pack("=QQ", 2, 0))


@pytest.mark.parametrize("scrubbed", [True, False])
def test_a_corrupted_fragment_does_not_outvote_a_sound_one(tmp_path: Path, scrubbed: bool) -> None:
    files = Set(tmp_path)
    files.answers = {5: Answered(error="unreachable")}  # Any four fragments agree.
    files.add(1, stale=())
    files.add(2, stale=(0,))
    for file in tmp_path.glob("*/[12]"):
        sign(file)
    with (rotten := files.bricks[1] / "1").open("r+b") as opened:
        opened.write(b"rotten")
    if scrubbed:
        os.setxattr(rotten, bitrot.BAD_FILE, b"1")
    assert files.outdated(complete=scrubbed) == [2]


def test_only_the_holes_that_all_fragments_share_are_skipped(tmp_path: Path) -> None:
    files = Set(tmp_path)
    for number in (1, 2, 3):
        files.add(number, stale=())
    for at, data in enumerate(encode(os.urandom(5000), 4, 6)):
        for number, has_data in ((1, True), (2, at != 0), (3, at == 0)):
            with (files.bricks[at] / str(number)).open("r+b") as file:
                file.truncate(4 << 40)
                os.pwrite(file.fileno(), data if has_data else b"", (1 << 40) + 8192)
    assert files.outdated() == [2, 3]


@pytest.mark.parametrize(
    "answer",
    [
        Answered(error="unreachable"),
        Answered(error="too old", value={"kind": UNSUPPORTED}),
        Answered(value={"online": False}),
        Answered(value={"unverified": {"number": 7}}),
    ],
)
def test_two_crashed_bricks_need_all_four_others(tmp_path: Path, answer: Answered) -> None:
    files = Set(tmp_path)
    files.add(1, stale=(0, 1))
    files.answers = {1: Answered(value={"crashed": True}), 2: answer}
    with pytest.raises(TooFew):
        files.outdated()
    files.answers[2] = Answered(value={"unverified": {"number": 6}})  # That was an earlier crash.
    assert files.outdated() == [1]


def test_a_crash_is_remembered_until_the_brick_has_been_examined() -> None:
    stamp = Stamp(brick="b", boot="first").started("run", 0).advanced(at=5000, source=False, port=1)
    for boot in ("second", "second", "third"):
        stamp = stamp.returning(boot, 9000).advanced(at=9000, source=False, port=1)
    assert stamp.ended is not None
    assert crash_note.lost_since(crash_note.Note("second").stopped(), stamp.ended) == 4400
    assert crash_note.lost_since(crash_note.Note(earlier={"first": 7000}), stamp.ended) == 6400
    assert crash_note.lost_since(crash_note.Note("first").stopped(), stamp.ended) is None


def test_the_release_of_a_hold_finishes_a_deletion(brick: Path) -> None:
    (brick / HELD).mkdir()
    kept, deleted = create(brick, "kept", 1), create(brick, "deleted", 2)
    create(brick, "healed", 3)
    path, gfids = str(brick), [gfid_with(1), gfid_with(2)]
    for gfid in gfids:
        heal_index.add(path, gfid)
        (brick / HELD / gfid).hardlink_to(brick / handle_of(gfid))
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


def test_a_hold_ends_without_the_third_brick_once_its_own_name_is_healed() -> None:
    old, new, silent = Fragment(True, 5, ["d/old"]), Fragment(True, 5, ["d/new"]), Fragment()
    assert holds.is_needed(old, [new, silent])
    assert not holds.is_needed(new, [new, silent])
