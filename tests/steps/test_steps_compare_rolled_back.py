"""The comparison that lets a rolled-back brick start accepts only what self-heal will repair."""

import asyncio
import os
import struct
import uuid
from pathlib import Path
from typing import Any

import msgspec
import pytest
from shapes_kit import shaped

from gd2raft.brick import heal_index, marks, pending_marks, shared_attributes
from gd2raft.brick.pending_marks import PENDING
from gd2raft.brick.shared_attributes import RECORDED_TIMES
from gd2raft.commands.step_kinds import CompareBricks
from gd2raft.core.copies.content_comparison import Depth
from gd2raft.core.copies.copy_comparison import Member
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.daemon.controllers.restored_bricks.set_comparison import limit_names, still_holds
from gd2raft.gluster.evidence import brick_listing
from gd2raft.queries.kind import Answered
from gd2raft.steps import brick_compare

pytestmark = pytest.mark.root

GFID = uuid.UUID(int=77)
DATA = b"x" * 1024


class Peers:
    async def query_peers(self, volume: None, query: str, arguments: Any, **_: Any) -> Any:
        listing = await brick_listing.read(msgspec.convert(arguments, brick_listing.ListingQuery))
        return {"p": Answered(value=msgspec.json.decode(msgspec.json.encode(listing)))}


def record_write(file: Path, at: int) -> None:
    os.setxattr(file, RECORDED_TIMES, struct.pack(">9x6Q", at, 0, at, 0, 0, 0))


@pytest.fixture
def bricks(tmp_path: Path) -> list[Path]:
    """Return three equal bricks, of which the first was rolled back."""
    found = [tmp_path / name for name in ("back", "b", "c")]
    for brick in found:
        for gfid in (ROOT_GFID, str(GFID)):
            (brick / handle_of(gfid)).parent.mkdir(parents=True, exist_ok=True)
        (brick / handle_of(ROOT_GFID)).symlink_to("../../..")
        os.setxattr(brick, "trusted.gfid", uuid.UUID(ROOT_GFID).bytes)
        (brick / "f").write_bytes(DATA)
        os.setxattr(brick / "f", "trusted.gfid", GFID.bytes)
        record_write(brick / "f", 1000)
        os.link(brick / "f", brick / handle_of(str(GFID)))
    return found


def difference(
    bricks: list[Path], *, dispersed: bool = False, rolled_back: int = 1, **more: Any
) -> str:
    members = [
        Member(
            peer_id="p",
            path=str(brick),
            name=brick.name,
            client=brick.name,
            returning=at == 0,
            rolled_back=at < rolled_back,
            fragment=at if dispersed else None,
            **more,
        )
        for at, brick in enumerate(bricks)
    ]
    arguments = CompareBricks(volume="v", members=members, remedy="")

    async def walk() -> str:
        try:
            async for piece in brick_compare.compare(Peers(), arguments, "", Depth(True, 2)):
                assert not piece.waiting
        except brick_compare.Differs as error:
            return error.difference.path
        return ""

    return asyncio.run(walk())


def overwrite(brick: Path) -> None:
    with (brick / "f").open("r+b") as file:
        file.write(b"y")


CHANGES = {
    "write": (overwrite, "/f", "f"),
    "touch": (lambda brick: record_write(brick / "f", 1001), "/f", "f"),
    "chmod": (lambda brick: (brick / "f").chmod(0o700), "/f", "f"),
    "chmod of the root": (lambda brick: brick.chmod(0o700), "/", "."),
    "rename": (lambda brick: (brick / "f").rename(brick / "g"), "/f", "."),
    "mkdir": (lambda brick: (brick / "d").mkdir(), "/d", "."),
}


@pytest.mark.parametrize("kind", CHANGES)
def test_only_a_mark_of_a_current_brick_against_it_explains_a_change(bricks, kind: str) -> None:
    change, path, marked = CHANGES[kind]
    back, b, c = bricks
    assert difference(bricks) == ""
    change(b)
    change(c)
    for brick, name in ((back, "b"), (back, "c"), (back, "back"), (back, "dirty"), (b, "dirty")):
        os.setxattr(brick / marked, marks.against(name), PENDING)
        assert difference(bricks) == path
    os.setxattr(b / marked, marks.against("back"), PENDING)
    assert difference(bricks) == ""
    assert difference(bricks, rolled_back=2) == path


def test_a_marked_rename_does_not_hide_an_unmarked_write(bricks) -> None:
    for brick in bricks[1:]:
        overwrite(brick)
        (brick / "f").rename(brick / "g")
        os.setxattr(brick, marks.against("back"), PENDING)
    assert difference(bricks) == "/g"


def test_a_brick_that_equals_an_outdated_replica_does_not_start(bricks) -> None:
    os.setxattr(bricks[2] / "f", marks.against("b"), PENDING)
    assert difference(bricks) == "/f"


def test_a_backup_that_has_lost_its_hard_links_does_not_start(bricks) -> None:
    handle = bricks[0] / handle_of(str(GFID))
    handle.unlink()
    handle.write_bytes(DATA)
    assert difference(bricks) == "/f"


def limits_of(quota: str, version: int) -> tuple[str, ...]:
    options = {"features.quota": quota}
    return limit_names(msgspec.structs.replace(shaped(), options=options, quota_version=version))


@pytest.mark.parametrize("path", ["/", "/d"])
@pytest.mark.parametrize("kind", ["limit-set", "limit-objects"])
@pytest.mark.parametrize("limits", [(1, 2, 2), (0, 2, 2), (1, 0, 0)])
def test_only_the_quota_limits_in_force_must_be_equal(bricks, path, kind, limits) -> None:
    for brick, limit in zip(bricks, limits, strict=True):
        (brick / "d").mkdir()
        if limit:
            value = struct.pack(">qq", limit, -1)
            os.setxattr(f"{brick}{path}", f"trusted.glusterfs.quota.{kind}.1", value)
    assert difference(bricks, limit_names=limits_of("on", 1)) == path
    assert difference(bricks, limit_names=limits_of("on", 2)) == ""
    assert difference(bricks, limit_names=limits_of("off", 1)) == ""
    os.setxattr(f"{bricks[1]}{path}", marks.against("back"), PENDING)
    assert difference(bricks, limit_names=limits_of("on", 1)) == ""


def test_a_daemon_that_reports_no_quota_limits_causes_no_difference(bricks, monkeypatch) -> None:
    names = limits_of("on", 1)
    for brick in bricks:
        os.setxattr(brick, names[0], bytes(16))
    read = shared_attributes.quota_limits
    monkeypatch.setattr(
        shared_attributes, "quota_limits", lambda file: read(file) if b"/back" in file else None
    )
    assert difference(bricks, limit_names=names) == ""


def test_a_comparison_begins_again_when_quota_is_disabled() -> None:
    before = Member(peer_id="p", path="/b", name="", client="", limit_names=limits_of("on", 1))
    assert still_holds([before], [before])
    assert not still_holds([before], [msgspec.structs.replace(before, limit_names=())])


def set_version(brick: Path, version: int) -> None:
    os.setxattr(brick / "f", marks.EC_VERSION, struct.pack(">QQ", version, version))


@pytest.mark.parametrize("rolled_back", [1, 2])
def test_a_fragment_is_verified_against_the_others(bricks, rolled_back: int) -> None:
    for brick in bricks:  # Equal fragments are the values of a constant polynomial.
        set_version(brick, 1)
    assert difference(bricks, dispersed=True, rolled_back=rolled_back) == ""
    overwrite(bricks[0])
    assert difference(bricks, dispersed=True, rolled_back=rolled_back) == "/f"


@pytest.mark.parametrize("kind", ["write", "chmod", "mkdir"])
def test_the_mark_of_a_dead_client_explains_nothing_without_a_higher_version(bricks, kind) -> None:
    change, path, marked = CHANGES[kind]
    for brick in bricks:
        set_version(brick, 1)
    for brick in bricks[1:]:
        change(brick)
        os.setxattr(brick / marked, marks.EC_DIRTY, struct.pack(">QQ", 1, 1))
    assert difference(bricks, dispersed=True) == path
    for brick in bricks[1:]:
        os.setxattr(brick / marked, marks.EC_VERSION, struct.pack(">QQ", 2, 2))
    assert difference(bricks, dispersed=True) == ""


def test_beside_a_stale_fragment_the_version_and_the_time_of_the_last_write_decide(bricks) -> None:
    for brick, version in zip(bricks, (2, 1, 2), strict=True):
        set_version(brick, version)
    overwrite(bricks[1])
    assert difference(bricks, dispersed=True, rolled_back=2) == ""
    assert difference([bricks[1], bricks[0], bricks[2]], dispersed=True, rolled_back=2) == "/f"
    os.setxattr(bricks[0] / "f", marks.EC_DIRTY, struct.pack(">QQ", 1, 1))
    assert difference(bricks, dispersed=True, rolled_back=2) == ""
    record_write(bricks[2] / "f", 1001)
    assert difference(bricks, dispersed=True, rolled_back=2) == "/f"
    os.removexattr(bricks[0] / "f", RECORDED_TIMES)
    assert difference(bricks, dispersed=True, rolled_back=2) == "/f"


def test_a_stale_fragment_with_the_same_version_does_not_hold_a_current_one(bricks) -> None:
    for brick in bricks:
        set_version(brick, 1)
    overwrite(bricks[1])
    record_write(bricks[1] / "f", 999)
    assert difference(bricks, dispersed=True, rolled_back=2) == ""
    assert difference([bricks[1], bricks[0], bricks[2]], dispersed=True, rolled_back=2) == "/f"


def test_only_the_marks_against_the_compared_bricks_are_withdrawn(bricks) -> None:
    back = bricks[0]
    heal_index.add(str(back), str(GFID))
    for file in (back, back / "f"):
        for name in "bc":
            os.setxattr(file, marks.against(name), PENDING)
    pending_marks.withdraw_all(str(back), ["b"])
    assert list(marks.read(str(back))) == list(marks.read(str(back / "f"))) == ["c"]
