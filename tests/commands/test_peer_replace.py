"""peer replace recreates a brick only with force, and only if self-heal can fill it."""

from typing import Any

import pytest
from msgspec.structs import replace
from peers_kit import add, refused
from pool_kit import Pool, World, broken, peer_id, peer_record
from shapes_kit import with_brick
from snapshot_kit import do, started, volume

from gd2raft.commands import step_kinds
from gd2raft.commands.step_kinds import (
    ADMIT_PEER,
    BRICK_RECOVERABLE,
    CHECK_BRICK,
    FILL_REPLICA,
    FOLLOW_VOLUME,
    MARK_REPLACED,
    MARK_REPLICA,
    PREPARE_BRICK,
    PrepareBrick,
)
from gd2raft.core import model
from gd2raft.core.plan import Plan, Step, StepKind
from gd2raft.core.pool import feature_levels
from gd2raft.core.storage.heketi import STORAGE

pytestmark = pytest.mark.fast
LOST = peer_id(2)
NEW = peer_id(9)
STEPS = (
    *(kind.name for kind in vars(step_kinds).values() if isinstance(kind, StepKind)),
    *feature_levels.marks("1.2.0"),
)


def after_loss(pool: Pool) -> Pool:
    """Switch node2 off, and let the other daemons report that they support every step."""
    pool.online.discard(LOST)
    for peer in pool.view().peers():
        if peer.id != LOST:
            pool.store(model.peer_key(peer.id), replace(peer, steps=STEPS))
    return pool


def with_volume(*bricks: str, **shape: Any) -> Pool:
    """Return a pool that has lost node2, with the stopped volume v."""
    pool = Pool()
    pool.volume("v", *bricks, force=True, **shape)
    return after_loss(pool)


def edit_brick(pool: Pool, index: int, **fields: Any) -> None:
    brick = list(volume(pool).bricks())[index]
    pool.store(model.volume_key("v"), with_brick(volume(pool), brick.id, **fields))


def request(pool: Pool, force: bool = False, **found: Any) -> dict[str, Any]:
    return {"peer": "node2", "force": force, **add(pool, steps=STEPS, **found)}


def planned(pool: Pool, force: bool = False) -> Plan:
    return pool.plan("peer-replace", **request(pool, force))


def before_commit(plan: Plan, kind: StepKind) -> list[Step]:
    return [step for barrier in plan.before for step in barrier if step.kind == kind.name]


def after_commit(plan: Plan, kind: StepKind) -> list[Step]:
    return [step for barrier in plan.after for step in barrier if step.kind == kind.name]


def peers_of(steps: list[Step]) -> list[str]:
    return [step.peer_id for step in steps]


def test_force_first_checks_that_the_lost_brick_had_no_last_copy() -> None:
    pool = after_loss(started(replica=3))
    plan = planned(pool, force=True)
    (check,) = before_commit(plan, BRICK_RECOVERABLE)
    assert check.arguments["leaving"] == [volume(pool).subvols[0].bricks[1].id]
    assert check.arguments["successor"] == NEW
    kinds = [barrier[0].kind for barrier in plan.before]
    assert kinds.index(BRICK_RECOVERABLE.name) < kinds.index(PREPARE_BRICK.name)


def test_without_force_every_brick_is_verified_and_none_is_changed() -> None:
    pool = with_volume("node1:/a", "node2:/a", "node2:/b", "node3:/b", replica=2)
    plan = planned(pool)
    checks = before_commit(plan, CHECK_BRICK)
    assert [step.arguments["path"] for step in checks] == ["/a", "/b"]
    assert not any(step.arguments.get("forced") for step in checks)
    for kind in (BRICK_RECOVERABLE, PREPARE_BRICK, MARK_REPLACED, MARK_REPLICA):
        assert not before_commit(plan, kind)


def test_force_keeps_an_existing_brick_and_otherwise_needs_an_empty_directory() -> None:
    (step,) = before_commit(planned(after_loss(started(replica=3)), force=True), PREPARE_BRICK)
    arguments = PrepareBrick(**step.arguments)
    assert arguments.keep and arguments.empty
    assert arguments.force and arguments.allow_root and arguments.allow_mount


def test_force_does_not_recreate_a_brick_without_copies() -> None:
    plan = planned(after_loss(started()), force=True)
    assert not before_commit(plan, PREPARE_BRICK)
    assert [step.arguments["forced"] for step in before_commit(plan, CHECK_BRICK)] == [True]


@pytest.mark.parametrize(
    ("bricks", "shape"),
    [
        (("node2:/a", "node2:/b"), {"replica": 2}),
        (("node2:/a", "node2:/b", "node3:/c"), {"replica": 2, "arbiter": 1}),
        (("node1:/a", "node2:/b", "node2:/c"), {"disperse": 3, "disperse_redundancy": 1}),
    ],
)
def test_a_set_that_cannot_be_healed_is_taken_over_only_with_its_disks(
    bricks: tuple[str, ...], shape: dict[str, int]
) -> None:
    pool = with_volume(*bricks, **shape)
    assert "too many bricks" in refused(pool, "peer-replace", **request(pool, force=True)).message
    do(pool, "peer-replace", **request(pool))


def test_force_needs_the_last_other_copy_to_be_online() -> None:
    pool = with_volume("node2:/b", "node3:/b", replica=2)
    assert peers_of(before_commit(planned(pool, force=True), MARK_REPLACED)) == [peer_id(3)]
    pool.online.discard(peer_id(3))
    assert refused(pool, "peer-replace", **request(pool, force=True)).code == "peer-offline"


def test_the_good_copies_are_marked_before_the_commit_and_start_the_heal_after_it() -> None:
    plan = planned(after_loss(started(replica=3)), force=True)
    marks = before_commit(plan, MARK_REPLACED)
    fills = after_commit(plan, FILL_REPLICA)
    assert peers_of(marks) == peers_of(fills) == [peer_id(1), peer_id(3)]
    for mark in marks:
        assert mark.arguments["clients"] == ["v-client-1"]
        assert mark.arguments["successor"] == NEW
        assert mark.arguments["lasting"], "an undo must not remove a mark that existed before"
    assert not any(fill.must for fill in fills)


@pytest.mark.parametrize("fault", ["offline", "reset"])
def test_a_copy_that_is_not_in_service_is_no_heal_source(fault: str) -> None:
    pool = after_loss(started(replica=3))
    if fault == "offline":
        pool.online.discard(peer_id(3))
    else:
        edit_brick(pool, 2, reset=True)
    assert peers_of(before_commit(planned(pool, force=True), MARK_REPLACED)) == [peer_id(1)]


def test_a_successor_that_cannot_verify_its_bricks_is_refused() -> None:
    pool = with_volume("node2:/b")
    refusal = refused(
        pool,
        "peer-replace",
        peer="node2",
        **add(pool, steps=[PREPARE_BRICK.name, *feature_levels.marks("2.0.0")]),
    )
    assert refusal.code == "old-peer" and CHECK_BRICK.name in refusal.message


@pytest.mark.parametrize(("force", "epochs"), [(False, [0, 0, 0]), (True, [0, 1, 0])])
def test_only_a_recreated_brick_may_start_without_its_history(
    force: bool, epochs: list[int]
) -> None:
    pool = after_loss(started(replica=3))
    do(pool, "peer-replace", **request(pool, force))
    assert [brick.epoch for brick in volume(pool).bricks()] == epochs


@pytest.mark.parametrize("force", [False, True])
def test_only_a_recreated_brick_gets_the_id_of_its_new_file_system(force: bool) -> None:
    plan = planned(after_loss(started(replica=3)), force)
    (claim,) = (change for change in plan.changes if change.key == model.brick_key(NEW, "/b"))
    steps = [step for barrier in plan.before for step in barrier]
    sources = [step for index, step in enumerate(steps) if index == claim.facts_from]
    assert sources == before_commit(plan, PREPARE_BRICK)


@pytest.mark.parametrize(("force", "awaited"), [(False, ["/b"]), (True, [])])
def test_the_command_waits_only_for_bricks_that_are_known_to_exist(
    force: bool, awaited: list[str]
) -> None:
    follows = after_commit(planned(after_loss(started()), force), FOLLOW_VOLUME)
    found = [(step.peer_id, step.arguments["bricks"]) for step in follows]
    assert found == [(NEW, awaited), (peer_id(1), []), (peer_id(3), [])]


def test_a_new_daemon_is_admitted_before_it_runs_a_step() -> None:
    (first,) = planned(after_loss(started())).before[0]
    assert (first.kind, first.arguments["peer_id"]) == (ADMIT_PEER.name, NEW)


def test_a_member_stays_in_the_pool_if_it_fails_to_become_the_successor() -> None:
    pool = after_loss(started(replica=3))
    peers = pool.view().peers()
    world = World(pool.state, lambda step, undo: None if undo else broken(step))
    assert pool.do("peer-replace", world, **request(pool, id=peer_id(5))).outcome != "done"
    assert pool.view().peers() == peers


@pytest.mark.parametrize(("host", "kept"), [("10.0.0.9", "10.0.0.9"), ("10.0.0.2", "")])
def test_clients_keep_a_bricks_address_only_if_the_successor_has_it(host: str, kept: str) -> None:
    pool = after_loss(started(replica=3))
    edit_brick(pool, 1, host=host)
    do(pool, "peer-replace", **request(pool))
    assert volume(pool).subvols[0].bricks[1].host == kept


def test_the_successor_inherits_the_metadata_except_the_lost_servers_storage_address() -> None:
    pool = after_loss(Pool())
    pool.store(model.peer_key(LOST), peer_record(2, metadata={"rack": "4", STORAGE: "10.1.0.2"}))
    do(pool, "peer-replace", **request(pool))
    assert pool.view().peer(NEW).metadata == {"rack": "4"}


def test_the_successor_becomes_the_thin_arbiter_of_a_volume_without_its_bricks() -> None:
    pool = with_volume("node1:/b", "node3:/b", replica=2)
    thin = model.ThinArbiter(host="node2", path="/thin", peer_id=LOST)
    subvol = replace(volume(pool).subvols[0], thin_arbiter=thin)
    pool.store(model.volume_key("v"), replace(volume(pool), subvols=(subvol,)))
    do(pool, "peer-replace", **request(pool))
    assert volume(pool).subvols[0].thin_arbiter == replace(thin, host="node9", peer_id=NEW)


def test_a_volume_that_does_not_use_the_lost_peer_is_left_alone() -> None:
    plan = planned(with_volume("node1:/b", "node3:/b", replica=2), force=True)
    assert "volume/v" not in plan.locks
    assert model.volume_key("v") not in {change.key for change in plan.changes}
