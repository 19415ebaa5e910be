"""The plans of the snapshot commands, and the guards on other commands."""

from typing import Any

import msgspec
import pytest
from pool_kit import Pool, peer_id
from snapshot_kit import do, names, refusal, started, survey, take, volume

from gd2raft.core.restored_bricks.generations import rewritten
from gd2raft.core.storage import disk_copies
from gd2raft.features.snapshot import health, records
from gd2raft.features.snapshot.commands.restore import side_effects

pytestmark = pytest.mark.fast

REPLICA_3: dict[str, Any] = {"replica": 3}
ARBITER: dict[str, Any] = {"replica": 3, "arbiter": 1}
DISPERSE: dict[str, Any] = {"disperse": 3, "disperse_redundancy": 1}
CREATE: dict[str, Any] = {"volname": "v", "snapname": "s"}


def findings(pool: Pool) -> list[str]:
    return [finding.code.name for check in health.CHECKS for finding in check.find(pool.view())]


def replace_brick(pool: Pool, old: int, new: int) -> None:
    source = {"src_peerid": f"node{old}", "src_brickpath": "/b"}
    target = {"dst_peerid": f"node{new}", "dst_brickpath": "/b"}
    do(pool, "volume-replace-brick", volume="v", force=True, **source, **target)


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"snapname": ""}, "bad-name"),
        ({"snapname": "a/b"}, "bad-name"),
        ({"snapname": "-a"}, "bad-name"),
        ({"snapname": "all"}, "bad-name"),
        ({"snapname": "a\n"}, "bad-name"),
        ({"snapname": "a" * 240, "suffix": "_GMT-2026.01.31-23.00.00"}, "bad-name"),
        ({"description": "two\nlines"}, "bad-description"),
        ({"volname": "none"}, "volume-not-found"),
        ({"snapname": "old"}, "snapshot-exists"),
    ],
)
def test_a_bad_request_to_create_is_refused(fields: dict[str, Any], code: str) -> None:
    pool = started()
    take(pool, "old")
    assert refusal(pool, "snapshot-create", **CREATE | fields).code == code


def test_snapshots_wait_for_a_rebalance() -> None:
    pool = started()
    do(pool, "rebalance-start", volume="v")
    assert refusal(pool, "snapshot-create", **CREATE).code == "job-under-way"


@pytest.mark.parametrize(
    ("bricks", "shape", "down", "stale", "possible"),
    [
        (3, {}, (1,), (), False),
        (2, {"replica": 2}, (0,), (), True),
        (2, {"replica": 2}, (0,), (1,), False),
        (3, REPLICA_3, (1,), (1,), True),
        (3, REPLICA_3, (1, 2), (), False),
        (3, REPLICA_3, (1,), (2,), False),
        (3, ARBITER, (2,), (), True),
        (3, ARBITER, (0,), (1,), False),
        (3, DISPERSE, (0,), (), True),
        (3, DISPERSE, (0,), (1,), False),
        (6, REPLICA_3, (0, 3), (), True),
        (6, REPLICA_3, (0,), (3, 4), True),
    ],
)
def test_force_needs_quorum_and_a_complete_copy_in_each_set(
    bricks: int,
    shape: dict[str, Any],
    down: tuple[int, ...],
    stale: tuple[int, ...],
    possible: bool,
) -> None:
    pool = started(bricks, **shape)
    found = survey(pool, down, stale)
    refused = refusal(pool, "snapshot-create", **CREATE, survey=found)
    assert (refused.code, "`force`" in refused.hint) == ("bricks-down", possible)
    assert f"node{down[0] + 1}:/b" in refused.message
    if possible:
        copies = take(pool, survey=found, force=True).copies
        assert len(copies) == bricks - len(down) and not copies.keys() & set(found["down"])
    else:
        assert refusal(pool, "snapshot-create", **CREATE, survey=found, force=True)


def test_the_bricks_of_an_offline_peer_count_as_down() -> None:
    pool = started(**REPLICA_3)
    pool.online.remove(peer_id(3))
    assert refusal(pool, "snapshot-create", **CREATE).code == "bricks-down"
    plan = pool.plan("snapshot-create", **CREATE, force=True)
    assert {step.peer_id for steps in plan.before for step in steps} == {peer_id(1), peer_id(2)}


def test_the_soft_limit_warns_and_the_hard_limit_refuses() -> None:
    pool = started()
    do(pool, "snapshot-config", snap_max_hard_limit=10, snap_max_soft_limit=50)
    assert refusal(pool, "snapshot-config", volume="v", snap_max_hard_limit=11).code == "bad-limit"
    assert refusal(pool, "snapshot-config", volume="v", auto_delete=True).code == "bad-setting"
    do(pool, "snapshot-config", volume="v", snap_max_hard_limit=2)
    take(pool, "a")
    assert findings(pool) == []
    take(pool, "b")
    assert findings(pool) == ["SNAPSHOT_LIMIT"]
    assert refusal(pool, "snapshot-create", **CREATE).code == "snapshot-limit"


def test_auto_delete_removes_only_the_oldest_snapshot_for_each_new_one() -> None:
    pool = started()
    oldest, *_ = (take(pool, name) for name in "zyx")
    do(pool, "snapshot-config", snap_max_hard_limit=4, snap_max_soft_limit=25, auto_delete=True)
    assert names(pool) == ["z", "y", "x"]
    take(pool, "w")
    assert names(pool) == ["y", "x", "w"]
    assert [c.leaving for c in records.copies_of(pool.view(), oldest).values()] == [True] * 3


def test_a_deletion_is_kept_for_an_offline_peer_and_stops_bricks_first() -> None:
    pool = started()
    do(pool, "snapshot-config", activate_on_create=True)
    assert take(pool).active
    pool.online.remove(peer_id(3))
    plan = pool.plan("snapshot-delete", snapshot="s")
    assert [steps[0].kind for steps in plan.after] == ["snapshot.follow", "diskcopy.follow"]
    assert not any(step.must for steps in plan.after for step in steps)
    do(pool, "snapshot-delete", snapshot="s")
    (copy,) = disk_copies.of_peer(pool.view(), peer_id(3))
    assert (names(pool), copy.leaving, copy.mounted) == ([], True, False)


def test_a_restore_resets_options_and_quota_limits_but_not_access_rules() -> None:
    pool = started(**REPLICA_3)
    do(pool, "volume-set", volume="v", options={"auth.allow": "10.*", "performance.io-cache": "on"})
    do(pool, "quota-enable", volume="v")
    limit = {"volume": "v", "size": "10MB"}
    do(pool, "quota-limit", **limit, path="/a", gfid="11111111-fe82-4b68-abd1-f5ce10f68c2b")
    then, limits = volume(pool), [item.value for _, item in pool.list("quota/v/")]
    take(pool)
    changes = {"auth.allow": "10.1.*", "performance.io-cache": "off", "features.shard": "on"}
    do(pool, "volume-set", volume="v", options=changes)
    do(pool, "quota-limit", **limit, path="/b", gfid="22222222-fe82-4b68-abd1-f5ce10f68c2b")
    take(pool, "later")
    assert refusal(pool, "snapshot-restore", snapshot="s").code == "started"
    do(pool, "volume-stop", volume="v")
    do(pool, "snapshot-restore", snapshot="s")
    assert volume(pool).options == then.options | {"auth.allow": "10.1.*"}
    assert [item.value for _, item in pool.list("quota/v/")] == limits
    assert volume(pool).subvols == then.with_bricks(rewritten).subvols
    assert names(pool) == ["s", "later"]
    do(pool, "snapshot-clone", snapshot="later", clonename="c")
    assert len(pool.list("quota/c/")) == 2 and volume(pool, "c").options["features.shard"] == "on"


def test_a_replaced_brick_keeps_its_copy_and_is_reset_by_a_restore() -> None:
    pool = started(**REPLICA_3)
    snapshot = take(pool)
    replace_brick(pool, 3, 4)
    assert [c.leaving for c in records.copies_of(pool.view(), snapshot).values()] == [False] * 3
    do(pool, "volume-stop", volume="v")
    assert refusal(pool, "snapshot-restore", snapshot="s").code == "snapshot-incomplete"
    do(pool, "snapshot-restore", snapshot="s", force=True)
    assert [brick.reset for brick in volume(pool).bricks()] == [False, False, True]


def test_a_snapshot_is_not_restored_from_a_copy_that_was_stale() -> None:
    pool = started(2, replica=2)
    take(pool, survey=survey(pool, stale=(0,)))
    replace_brick(pool, 2, 4)
    refused = refusal(pool, "snapshot-restore", snapshot="s", force=True)
    assert refused.code == "layout-changed" and "gd2 snapshot clone" in refused.hint
    do(pool, "snapshot-clone", snapshot="s", clonename="c")


def test_a_snapshot_is_restored_only_with_the_subvolumes_of_its_time() -> None:
    pool = started(2)
    take(pool)
    do(pool, "volume-expand", volume="v", bricks=["node3:/b"], force=True)
    assert refusal(pool, "snapshot-restore", snapshot="s", force=True).code == "layout-changed"
    do(pool, "remove-brick-commit", volume="v", bricks=["node3:/b"], force=True)
    assert refusal(pool, "snapshot-restore", snapshot="s").code == "started"
    do(pool, "remove-brick-commit", volume="v", bricks=["node2:/b"], force=True)
    assert refusal(pool, "snapshot-restore", snapshot="s", force=True).code == "layout-changed"


def test_a_volume_is_deleted_only_after_its_snapshots_and_takes_its_schedule_along() -> None:
    pool = started()
    take(pool)
    do(pool, "snapshot-schedule", volume="v", daily=1)
    do(pool, "snapshot-config", volume="v", snap_max_hard_limit=5)
    do(pool, "volume-stop", volume="v")
    assert refusal(pool, "volume-delete", volume="v", force=True).http == 424
    do(pool, "snapshot-delete", snapshot="s")
    do(pool, "volume-delete", volume="v")
    assert pool.list(records.PREFIX) == []


@pytest.mark.parametrize(("lost", "force"), [(1, False), (2, False), (2, True)])
def test_a_snapshot_is_activated_without_its_lost_copies(lost: int, force: bool) -> None:
    pool = started() if force else started(**REPLICA_3)
    snapshot = take(pool)
    ids = list(snapshot.copies)
    if force:
        refused = refusal(pool, "snapshot-activate", snapshot="s", lost=ids[:lost])
        assert refused.code == "snapshot-incomplete"
        assert refusal(pool, "snapshot-activate", snapshot="s", lost=ids, force=True)
    do(pool, "snapshot-activate", snapshot="s", lost=ids[:lost], force=force)
    copies = records.copies_of(pool.view(), snapshot)
    assert [brick for brick, copy in copies.items() if copy.mounted] == ids[lost:]


def test_a_peer_with_a_spare_copy_of_a_snapshot_is_detached_only_when_it_is_lost() -> None:
    pool = started(3, replica=3)
    take(pool)
    do(pool, "remove-brick-commit", volume="v", bricks=["node2:/b"], replica=2, force=True)
    assert refusal(pool, "peer-remove", peer="node2", force=True).code == "has-snapshots"
    pool.online.remove(peer_id(2))
    assert refusal(pool, "peer-remove", peer="node2").code == "peer-offline"
    do(pool, "peer-remove", peer="node2", force=True)
    assert "SNAPSHOT_LOST" not in findings(pool)


def test_not_even_force_detaches_the_peer_with_the_last_copy_of_a_snapshot() -> None:
    pool = started(2)
    take(pool)
    do(pool, "remove-brick-commit", volume="v", bricks=["node2:/b"], force=True)
    assert refusal(pool, "peer-remove", peer="node2", force=True).code == "has-snapshots"
    pool.online.remove(peer_id(2))
    assert "last copy" in refusal(pool, "peer-remove", peer="node2", force=True).message
    do(pool, "snapshot-delete", snapshot="s")
    do(pool, "peer-remove", peer="node2", force=True)
    assert findings(pool) == []


def test_a_snapshot_that_has_lost_files_is_not_cloned_and_keeps_no_peer() -> None:
    pool = started(3)
    snapshot = take(pool)
    lost = next(iter(records.copies_of(pool.view(), snapshot).values()))
    pool.store(lost.key, msgspec.structs.replace(lost, lost=True))
    assert findings(pool) == ["SNAPSHOT_LOST"]
    assert (
        refusal(pool, "snapshot-clone", snapshot="s", clonename="c").code == "snapshot-incomplete"
    )
    do(pool, "remove-brick-commit", volume="v", bricks=["node2:/b"], force=True)
    pool.online.remove(peer_id(2))
    do(pool, "peer-remove", peer="node2", force=True)


def test_a_snapshot_of_a_dispersed_volume_is_reported_unless_it_was_drained() -> None:
    pool = started(3, **DISPERSE)
    new, old = take(pool, "new"), take(pool, "old")
    pool.store(old.key, old := msgspec.structs.replace(old, drained=False))
    (finding,) = (found for check in health.CHECKS for found in check.find(pool.view()))
    assert finding.code.name == "SNAPSHOT_UNSAFE" and finding.what.endswith("corrupt data: old")
    assert side_effects(pool.view(), new) == []
    assert "may contain corrupt data" in side_effects(pool.view(), old)[0]
