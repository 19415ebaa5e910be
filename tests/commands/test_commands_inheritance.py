"""What the successor of a lost peer inherits."""

from typing import Any

import pytest
from devices_kit import GIB, equipped
from msgspec.structs import replace
from peers_kit import add, refused
from pool_kit import Pool, World, peer_id, peer_record
from snapshot_kit import do, started, take, volume

from gd2raft.commands import inheritance, step_kinds
from gd2raft.core import model, plan
from gd2raft.core.monitoring.conditions import Condition, Conditions, key_of
from gd2raft.core.pool import feature_levels
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.volumes import jobs
from gd2raft.features.snapshot import health, records, succession, volfiles

pytestmark = pytest.mark.fast
LOST = peer_id(2)
STEPS = [
    *(k.name for k in vars(step_kinds).values() if isinstance(k, plan.StepKind)),
    *feature_levels.marks("1.2.0"),
]


def succeed(pool: Pool, world: World | None = None, force: bool = False, **found: Any) -> str:
    """Replace node2, and return the successor's id."""
    pool.online.discard(LOST)
    request = add(pool, steps=STEPS, **found)
    assert pool.do("peer-replace", world, peer="node2", force=force, **request).outcome == "done"
    pool.online.add(new := request["found"]["id"])
    return new


def by_size() -> Pool:
    pool = equipped(3)
    do(pool, "volume-create", name="v", size=GIB, replica=3)
    do(pool, "volume-start", volume="v")
    return pool


def test_even_force_prepares_nothing_on_an_inherited_device() -> None:
    pool = by_size()
    (device,), world = devices.of_peer(pool.view(), LOST), World(pool.state)
    new = succeed(pool, world, force=True)
    assert devices.of_peer(pool.view(), new) == [replace(device, peer_id=new)]
    assert {kind for kind, peer, _ in world.ran if peer == new} == {"device.find", "volume.follow"}
    assert [brick.epoch for brick in volume(pool).bricks()] == [0] * 3, "a backup stays detectable"
    devices.check(pool.view().glance)


def test_a_new_disk_takes_the_name_of_a_failed_device() -> None:
    pool = by_size()
    (old,) = devices.of_peer(pool.view(), LOST)
    do(pool, "device-edit", peer="node2", device=old.id, state="failed")
    do(pool, "device-add", peer="node2", device=old.path, provisioner="loop")
    found = {(d.path, d.lost, d.id == old.id) for d in devices.of_peer(pool.view(), LOST)}
    assert found == {(old.path, False, False), (old.former_path, True, True)}


@pytest.mark.parametrize(("host", "name"), [("10.0.0.2", "node2"), ("10.0.0.9", "10.0.0.9")])
def test_a_successor_at_the_old_address_keeps_the_name(host: str, name: str) -> None:
    pool = Pool()
    assert pool.view().host(succeed(pool, hostname=host, address=f"{host}:24008")) == name


def test_a_member_without_bricks_succeeds_without_joining_again() -> None:
    pool = started(replica=3)
    world = World(pool.state)
    assert succeed(pool, world, id=peer_id(5)) in volume(pool).peer_ids()
    assert "peer.admit" not in {kind for kind, _, _ in world.ran}


@pytest.mark.parametrize(("number", "why"), [(3, "has bricks of its own"), (5, "not online")])
def test_a_member_that_has_bricks_or_is_offline_cannot_be_the_successor(
    number: int, why: str
) -> None:
    pool = started(replica=3)
    pool.online -= {LOST, peer_id(5)}
    request = add(pool, steps=STEPS, id=peer_id(number))
    assert why in refused(pool, "peer-replace", peer="node2", **request).message


@pytest.mark.parametrize("force", [False, True])
def test_the_successors_disks_are_identified_before_any_brick_is_prepared(force: bool) -> None:
    pool = started(replica=3)
    world = World(pool.state)
    new = succeed(pool, world, force=force)
    kinds = [kind for kind, peer, _ in world.ran if peer == new]
    assert kinds[0] == step_kinds.INHERIT_BRICK.name
    assert (step_kinds.PREPARE_BRICK.name in kinds) == force


@pytest.mark.parametrize("ended", [False, True])
def test_the_successor_has_the_part_of_a_job(ended: bool) -> None:
    pool, result = started(), jobs.Progress(status=jobs.Status.COMPLETED, files=7)
    do(pool, "rebalance-start", volume="v")
    if ended:
        pool.store(jobs.result_key(volume(pool).job, LOST), result)
    new = succeed(pool)
    job = jobs.under_way(pool.view(), volume(pool))
    assert job and new in job.peers
    assert jobs.results(pool.view(), job) == ({new: result} if ended else {})


@pytest.mark.parametrize("code", ["BRICK_OFFLINE", "DISK_FAILED"])
def test_only_the_brick_that_a_job_waits_for_is_renewed_during_it(code: str) -> None:
    pool = started(4, replica=2)
    do(pool, "remove-brick-start", volume="v", bricks=["node1:/b", "node2:/b"])
    move = {"volume": "v", "src_peerid": "node2", "src_brickpath": "/b", "dst_brickpath": "/c"}
    refused(pool, "volume-replace-brick", dst_peerid="node2", **move)
    down = Condition(code=code, name="/b", brick=volume(pool).subvols[0].bricks[1].id)
    pool.store(key_of(LOST), Conditions(found=(down,)))
    hint = refused(pool, "volume-replace-brick", dst_peerid="node5", **move).hint
    assert hint.endswith("gd2 volume remove-brick v node1:/b node2:/b stop")
    do(pool, "volume-replace-brick", dst_peerid="node2", **move)
    job = jobs.under_way(pool.view(), volume(pool))
    assert job and set(job.bricks) == {brick.id for brick in volume(pool).subvols[0].bricks}


def test_snapshots_that_exceed_one_commit_follow_with_their_copies(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(succession, "BATCH_BYTES", 1)
    pool = started(replica=3)
    for name in "abc":
        take(pool, name)
    new = succeed(pool)
    for moved in (1, 2, 3):
        view = pool.view()
        assert len(disk_copies.of_peer(view, new)) == moved
        assert [len(records.copies_of(view, s)) for s in records.all_snapshots(view)] == [3] * 3
        for rest in model.read_all(view.reader, records.SUCCESSIONS, records.Succession):
            changes = tuple(succession.further_changes(view, rest))
            pool.commit(plan.make_commit(view.reader, view.expectations, changes))
    assert not pool.list(records.SUCCESSIONS) and not disk_copies.of_peer(pool.view(), LOST)


def test_a_snapshot_is_served_until_its_last_copy_is_lost() -> None:
    pool, seen = started(replica=3), []
    snapshot = take(pool)
    for copy in records.copies_of(pool.view(), snapshot).values():
        pool.store(copy.key, replace(copy, lost=True))
        quorum = volfiles.served(pool.view(), snapshot).volume.options.get("cluster.quorum-type")
        seen.append(
            (quorum, [f.code.name for check in health.CHECKS for f in check.find(pool.view())])
        )
    assert seen == [(None, []), ("none", []), (None, ["SNAPSHOT_LOST"])]


@pytest.mark.parametrize(
    ("has_bricks", "force", "may_be_lost"),
    [(True, False, False), (True, True, True), (False, False, True)],
)
def test_a_device_with_bricks_may_be_missing_only_with_force(
    has_bricks: bool, force: bool, may_be_lost: bool
) -> None:
    pool = by_size() if has_bricks else equipped(3)
    sent = []

    def record(step: plan.Step, undo: bool) -> None:
        if step.kind == step_kinds.FIND_DEVICE.name:
            sent.append(step.arguments.get("may_be_lost", False))

    succeed(pool, World(pool.state, record), force=force)
    assert sent == [may_be_lost]


def test_an_inherited_device_does_not_take_the_path_of_the_successors_own() -> None:
    view = equipped(3).view()
    (lost,) = devices.of_peer(view, LOST)
    (change,) = inheritance.of_devices(view, [lost], peer_record(3), 0)
    assert change.record and change.record["path"] == lost.former_path


def test_a_job_without_the_lost_peer_does_not_hide_the_next_job() -> None:
    pool = Pool()
    for name, other in (("a", "node3"), ("b", "node2")):
        pool.volume(name, f"node1:/{name}", f"{other}:/{name}")
        do(pool, "volume-start", volume=name)
        do(pool, "rebalance-start", volume=name)
    volumes = [pool.view().volume(name) for name in "ab"]
    (change,) = inheritance.of_jobs(pool.view(), volumes, peer_record(2), peer_record(3))
    assert change.key == jobs.job_key(volumes[1].job)
