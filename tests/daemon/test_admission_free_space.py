"""A command is refused if it starts a copy that is certain not to fit."""

import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from shapes_kit import Initiator, replaced, report_brick, shaped, shrinking, with_brick

from gd2raft.commands.job_start import new_job
from gd2raft.commands.remove_brick_start import RemoveBrickStart
from gd2raft.commands.step_kinds import SET_ASIDE, SetAside
from gd2raft.commands.volume_reset_brick_refill import VolumeResetBrickRefill
from gd2raft.core import model
from gd2raft.core.model import Volume
from gd2raft.core.plan import Plan, Refused, Request, put
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.free_space import Bounds, Usage
from gd2raft.daemon.admission import free_space
from gd2raft.daemon.registry import registry
from gd2raft.gluster.evidence import brick_disks
from gd2raft.rest import consent

pytestmark = pytest.mark.fast
FILLED = Usage(disk="sda", capacity=1000, free=200, size=Bounds(800, 800), inodes=Bounds(9, 9))
SMALL = Usage(disk="sda", capacity=100, free=100)
EMPTIED = with_brick(shaped(), "b3", epoch=1)
TWO_BRICKS = shaped("distribute", 2)
BRICK = {"peerid": "node3", "path": "/b3"}
MOVE = {
    "src_peerid": "node3",
    "src_brickpath": "/b3",
    "dst_peerid": "node7",
    "dst_brickpath": "/b7",
}


def request(command: str, **fields: Any) -> Request:
    made: Request = Pool(1).request(command, volume="v", **fields)
    return made


class Examiner(Initiator):
    def warnings(
        self, request: Request, before: Volume, after: Volume, by_gluster: bool = False
    ) -> list[str]:
        """Apply the rules to a plan that stores `after`, and that has what else the command needs."""
        self.pool.store(model.volume_key("v"), before)
        changes = []
        steps = ()
        if isinstance(request, VolumeResetBrickRefill):
            steps = ((SET_ASIDE.at(peer_id(3), SetAside(volume="v", path="/b3", name="1")),),)
        if isinstance(request, RemoveBrickStart):
            fields = {"kind": jobs.Kind.REMOVE_BRICK, "how": jobs.How.FORCE, "peers": (peer_id(1),)}
            _, job, changes = new_job(
                self.view(), before, self.pool.ids(), bricks=[], accepts_loss=False, **fields
            )
            after = replace(after, job=job.id)
        plan = Plan(
            before=steps, changes=(put(self.view(), model.volume_key("v"), after), *changes)
        )
        command = next(
            each for each in registry().commands.values() if each.request is type(request)
        )
        call = SimpleNamespace(headers={}, force_is_consent=not by_gluster)
        return self.check(plan, consent.translated(call, command, request)[1])


def peer(**disks: Usage) -> Examiner:
    return Examiner(free_space.RULES, {int(name[1:]): usage for name, usage in disks.items()})


@pytest.mark.parametrize(
    ("command", "fields", "before", "after"),
    [
        ("volume-replace-brick", MOVE, shaped(), replaced(shaped())),
        ("volume-reset-brick-refill", BRICK, shaped(), EMPTIED),
        ("volume-reset-brick-commit", BRICK, shaped(), EMPTIED),
        ("volume-expand", {"bricks": ["node3:/b3"]}, shaped(width=2), shaped()),
        ("remove-brick-start", {"bricks": ["node1:/b1"]}, TWO_BRICKS, shrinking(TWO_BRICKS, 1)),
    ],
)
def test_a_copy_that_cannot_fit_needs_force(command, fields, before, after):
    initiator = peer(b1=FILLED, b2=FILLED, b3=SMALL, b7=SMALL)
    with pytest.raises(Refused, match="volume v: the data does not fit") as raised:
        initiator.warnings(request(command, **fields), before, after)
    assert raised.value.code == "does-not-fit"
    (warning,) = initiator.warnings(request(command, **fields, force=True), before, after)
    assert "does not fit" in warning


def test_the_force_that_gluster_always_sends_does_not_apply():
    forced = request("volume-replace-brick", **MOVE, force=True)
    with pytest.raises(Refused):
        peer(b3=FILLED, b7=SMALL).warnings(forced, shaped(), replaced(shaped()), by_gluster=True)


def test_a_copy_that_may_fit_only_warns():
    initiator = peer(b3=replace(FILLED, size=Bounds(0, 800)), b7=SMALL)
    found = initiator.warnings(
        request("volume-replace-brick", **MOVE), shaped(), replaced(shaped())
    )
    assert len(found) == 1 and "may not fit" in found[0]


@pytest.mark.parametrize(("own_size", "warns"), [(50, False), (500, True), (None, True)])
def test_a_brick_on_a_shared_disk_needs_only_the_space_of_its_own_files(own_size, warns):
    """None stands for a peer that is too old for the query, or whose disk does not answer."""
    shared = replace(FILLED, size=Bounds(0, 800))

    class Measuring(Examiner):
        async def query_peers(self, sender, query, arguments, **more):
            if query == brick_disks.OWN_USAGE.name:
                self.disks = {3: replace(shared, size=Bounds(0, own_size))} if own_size else {}
            return await super().query_peers(sender, query, arguments, **more)

    found = Measuring(free_space.RULES, {3: shared, 7: SMALL}).warnings(
        request("volume-replace-brick", **MOVE), shaped(), replaced(shaped())
    )
    assert ["may not fit" in text for text in found] == [True] * warns


def test_a_brick_is_measured_without_its_neighbours_unless_that_takes_too_long(
    tmp_path: Path, monkeypatch
):
    for name, size in (("brick/a/b/file", 1), ("brick/.glusterfs/stale/file", 8), ("other", 8)):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(os.urandom(size << 20))
    wanted = brick_disks.BrickDiskQuery(str(tmp_path / "brick"))
    assert 1 << 20 < brick_disks.own_usage_of(wanted).size.most < 2 << 20
    monkeypatch.setattr(brick_disks, "WALK_S", -1.0)
    assert brick_disks.own_usage_of(wanted).size.most >= 17 << 20


def test_a_copy_that_fits_does_not_hide_the_next_one():
    before = shaped(width=2, sets=2)
    after = replaced(replaced(before, 1, 7), 3, 8)
    with pytest.raises(Refused, match="node8:/b8"):
        peer(b1=SMALL, b3=FILLED, b7=SMALL, b8=SMALL).warnings(
            request("volume-replace-brick", **MOVE), before, after
        )


@pytest.mark.parametrize("loss", ["silent", "reset", "failed"])
def test_any_disk_may_replace_a_lost_brick(loss):
    initiator = peer(b1=FILLED, b7=SMALL) if loss == "silent" else peer(b3=FILLED, b7=SMALL)
    if loss == "failed":
        report_brick(initiator.pool, 3, "DISK_FAILED")
    before = with_brick(shaped(), "b3", reset=loss == "reset")
    found = initiator.warnings(request("volume-replace-brick", **MOVE), before, replaced(before))
    assert len(found) == 1 and "does not fit" in found[0]


def test_the_files_of_a_brick_count_as_free_only_if_it_keeps_them():
    initiator = peer(b1=FILLED, b3=replace(FILLED, inodes_free=0))
    commit = request("volume-reset-brick-commit", **BRICK)
    assert initiator.warnings(commit, shaped(), EMPTIED) == []
    with pytest.raises(Refused):
        initiator.warnings(request("volume-reset-brick-refill", **BRICK), shaped(), EMPTIED)


def test_the_refill_of_a_stale_brick_warns_if_it_fits_only_without_the_old_files():
    def warnings(disk: Usage) -> list[str]:
        initiator = peer(b1=FILLED, b3=disk)
        stale = with_brick(shaped(), "b3", valid_from=1)
        refill = request("volume-reset-brick-refill", **BRICK)
        return initiator.warnings(refill, stale, with_brick(stale, "b3", epoch=1))

    assert warnings(replace(FILLED, capacity=2000, free=1200)) == []
    (warning,) = warnings(FILLED)
    assert "old files are counted as used space" in warning
    assert "stay until you run `gd2 volume reset-brick v node3:/b3 purge`" in warning
    with pytest.raises(Refused):
        warnings(SMALL)


def test_a_brick_that_keeps_its_files_can_still_lack_inodes_or_be_silent():
    commit = request("volume-reset-brick-commit", **BRICK)
    few_inodes = replace(FILLED, inodes=Bounds(4, 4), inodes_free=4)
    with pytest.raises(Refused, match="about 9 inodes, and there is room for 8"):
        peer(b1=FILLED, b3=few_inodes).warnings(commit, shaped(), EMPTIED)
    (warning,) = peer(b1=FILLED).warnings(commit, shaped(), EMPTIED)
    assert "node3:/b3 did not answer" in warning


def test_new_sets_warn_about_bricks_that_have_reached_their_reserve():
    initiator = peer(b1=replace(FILLED, free=10), b2=replace(FILLED, free=11))
    expand = request("volume-expand", bricks=["node4:/b4"])
    (warning,) = initiator.warnings(expand, shaped(), shaped(sets=2))
    assert "full ones: node1:/b1;" in warning
    assert initiator.warnings(expand, shaped(), shaped()) == []
