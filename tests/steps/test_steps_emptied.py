"""The step that keeps `remove-brick commit` from dropping a file.

A directory with the attributes that a client reports stands in for the mount.
"""

import asyncio
import contextlib
import os
from pathlib import Path

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.brick import remaining_files
from gd2raft.brick.marks import LINK_TO
from gd2raft.commands.step_kinds import BrickEmptied
from gd2raft.core import model
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.core.volumes import jobs
from gd2raft.steps import brick_emptied
from gd2raft.steps.step import StepFailed

pytestmark = pytest.mark.root
LEAVING, SAME_PEER, SAME_PATH = (1, "/b/10"), (1, "/b/1"), (2, "/b/10")
DATA = b"data"


class Removal:
    """The context of the step, while the first of three bricks is being removed."""

    peer_id, transaction = peer_id(1), "t"

    def __init__(self, root: Path) -> None:
        self.brick, self.mount, self.pool = root / "brick", root / "mount", Pool(2)
        os.makedirs(self.brick / ".glusterfs/ab/cd")
        os.mkdir(self.mount)
        self.view, self.arguments = self.pool.view, BrickEmptied(volume="v", path=str(self.brick))
        bricks = (f"node{peer}:{path}" for peer, path in (LEAVING, SAME_PEER, SAME_PATH))
        self.volume = self.pool.volume("v", *bricks)
        job = jobs.Job(
            id="j", kind=jobs.Kind.REMOVE_BRICK, volume="v", volume_id="", how=jobs.How.PLAIN,
            commit_hash=1, peers=(), started=0.0, bricks=(next(self.volume.bricks()).id,),
        )  # fmt: skip
        self.pool.store(jobs.JOBS + "j", job)
        self.pool.store(model.volume_key("v"), replace(self.volume, job="j"))

    def mounted(self, *_: object):
        return contextlib.nullcontext(self.mount)

    def debris(self, name: str, servers=(SAME_PEER,), left=DATA, served=DATA, mode=0o644) -> None:
        """Leave a file whose migration was interrupted, and which clients read from `servers`."""
        for file, data in ((self.brick / name, left), (self.mount / name, served)):
            file.write_bytes(data)
            os.utime(file, (1, 1))
        os.chmod(self.brick / name, mode)
        os.setxattr(self.brick / name, LINK_TO, b"v-client-1")
        os.link(self.brick / name, self.brick / ".glusterfs/ab/cd" / name)
        places = " ".join(f"<POSIX({path}):node{peer}:{path}/{name}>" for peer, path in servers)
        peers = " ".join(peer_id(peer) for peer, _ in servers)
        os.setxattr(self.mount / name, "trusted.glusterfs.pathinfo", places.encode())
        os.setxattr(self.mount / name, "trusted.glusterfs.node-uuid", peers.encode())

    def refusal(self) -> str:
        try:
            asyncio.run(brick_emptied.do(self, self.arguments))
        except StepFailed as error:
            return str(error)
        return ""


@pytest.fixture
def removal(tmp_path: Path) -> Removal:
    removal = Removal(tmp_path)
    removal.debris("first")
    return removal


def test_debris_whose_data_another_brick_serves_is_no_obstacle(removal):
    removal.debris("equal", [SAME_PATH])
    removal.debris("source", served=b"newer", mode=0o3644)
    removal.debris("stub", left=b"", mode=0)
    os.removexattr(removal.brick / "stub", LINK_TO)
    assert removal.refusal() == ""


@pytest.mark.parametrize("piece_s", [0, 1e9])
def test_an_ordinary_file_behind_harmless_debris_is_named(removal, monkeypatch, piece_s):
    monkeypatch.setattr(remaining_files, "PIECE_S", piece_s)
    removal.debris("last")
    os.removexattr(removal.brick / "last", LINK_TO)
    assert removal.refusal().endswith("still holds files, for example last")


@pytest.mark.parametrize("servers", [[], [LEAVING], [LEAVING, SAME_PATH], [(2, "/b/1")]])
def test_debris_must_be_served_by_bricks_that_stay_and_by_no_other(removal, servers):
    removal.debris("last", servers, mode=0o3644)
    assert removal.refusal().endswith("for example last")


@pytest.mark.parametrize("mode", [0o644, 0o1644, 0o2644, 0])
def test_debris_that_differs_in_its_last_byte_may_be_newer(removal, mode):
    start = bytes(2 * RANGE_BYTES)
    removal.debris("last", left=start + b"1", served=start + b"2", mode=mode)
    assert removal.refusal().endswith("for example last")


def test_debris_that_a_client_cannot_find_is_the_only_copy(removal):
    os.unlink(removal.mount / "first")
    assert removal.refusal().endswith("for example first")


def test_debris_cannot_be_judged_without_the_job_or_beyond_the_limit(removal, monkeypatch):
    removal.debris("last")
    monkeypatch.setattr(remaining_files, "DEBRIS_MAX", 1)
    assert removal.refusal().endswith("for example last")
    monkeypatch.undo()
    removal.pool.store(model.volume_key("v"), removal.volume)
    assert removal.refusal().endswith("for example first")


def test_a_file_whose_name_is_never_found_leaves_the_result_unknown(removal):
    os.rename(removal.brick / "first", removal.mount / "elsewhere")
    assert removal.refusal().startswith("it is unknown whether")


def test_a_missing_disk_is_not_empty(removal):
    os.rename(removal.brick, removal.mount / "elsewhere")
    assert str(removal.brick) in removal.refusal()


def test_a_search_resumes_only_behind_what_it_has_judged(removal, monkeypatch):
    async def position_after(position: str) -> str:
        return (await anext(brick_emptied.search(removal, removal.arguments, position))).position

    monkeypatch.setattr(remaining_files, "PIECE_S", 0)
    removal.debris("last", [LEAVING])
    position = asyncio.run(position_after(""))
    with pytest.raises(StepFailed, match="for example last"):
        asyncio.run(position_after(position))
