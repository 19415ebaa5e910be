"""volume clone: what is planned, and what is refused."""

from typing import Any

import msgspec
import pytest
from devices_kit import GIB, device, equipped, free, refused, sized, spaces
from pool_kit import Pool, World, broken, drive, host, peer_id

from gd2raft.core import model
from gd2raft.core.plan import Plan, Refused
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.storage.devices import State
from gd2raft.core.transactions.transaction import Propose, TransactionMachine
from gd2raft.rest.heketi import schemas as heketi

pytestmark = pytest.mark.fast


def given(*, started: bool = True, peers: int = 3, **more: Any) -> tuple[Pool, model.Volume]:
    pool = equipped(peers)
    assert pool.do("volume-create", None, **sized(**{"replica": 3, **more})).outcome == "done"
    if started:
        assert pool.do("volume-start", None, volume="v").outcome == "done"
    return pool, volume_of(pool, "v")


def volume_of(pool: Pool, name: str) -> model.Volume:
    volume = pool.view().volume(name)
    assert volume is not None
    return volume


def changed(pool: Pool, volume: model.Volume, **fields: Any) -> None:
    pool.store(model.volume_key(volume.name), msgspec.structs.replace(volume, **fields))


def kinds_of(plan: Plan) -> list[list[str]]:
    return [[step.kind for step in barrier] for barrier in plan.before]


def test_all_bricks_are_paused_before_the_first_is_copied() -> None:
    pool = given()[0]
    plan: Plan = pool.plan("volume-clone", volume="v", name="c")
    kinds = ("diskcopy.prepare", "diskcopy.pause", "diskcopy.take", "diskcopy.mount")
    assert kinds_of(plan) == [[kind] * 3 for kind in (*kinds, "brick.prepare")]
    assert plan.locks == ("volume/c", "volume/v") and plan.after == ()


def test_a_clone_has_its_sources_layout_and_devices_but_its_own_space() -> None:
    pool, source = given(distribute=2, gid=7)
    assert (
        pool.do("volume-set", None, volume="v", options={"performance.io-cache": "on"}).outcome
        == "done"
    )
    assert pool.do("volume-barrier", None, volume="v", enable=True).outcome == "done"
    assert pool.do("volume-clone", None, volume="v", name="c").outcome == "done"
    source, clone = volume_of(pool, "v"), volume_of(pool, "c")
    assert (
        clone.state is model.VolumeState.CREATED
        and clone.starts == 0
        and clone.id != source.id
        and clone.password != source.password
    )
    assert (clone.type_name, clone.capacity, clone.sizing) == (
        source.type_name,
        source.capacity,
        source.sizing,
    )
    assert clone.options == {
        key: value for key, value in source.options.items() if key != "features.barrier"
    }
    pairs = list(zip(source.bricks(), clone.bricks(), strict=True))
    assert all(
        (a.device, a.size, a.index, a.type) == (b.device, b.size, b.index, b.type) and a.id != b.id
        for a, b in pairs
    )
    assert free(pool) == [6, 6, 6] and len(spaces(pool)) == 12
    devices.check(model.View(pool.state))
    claims = pool.view().brick_claims(peer_id(1))
    assert {claims[b.path].volume for b in clone.bricks() if b.peer_id == peer_id(1)} == {"c"}


def test_the_heal_marks_between_bricks_stay_valid_in_a_clone_of_a_clone() -> None:
    pool, source = given()
    for one, other in (("v", "c"), ("c", "d")):
        assert pool.do("volume-clone", None, volume=one, name=other).outcome == "done"
    assert pool.do("volume-expand", None, volume="d", size=2 * GIB).outcome == "done"
    clone = volume_of(pool, "d")
    assert source.origin == "" and clone.origin == "v"
    assert [clone.pending_name(brick) for brick in clone.bricks()] == [
        f"v-client-{n}" for n in range(6)
    ]


def test_a_failed_clone_leaves_nothing_and_resumes_the_paused_bricks() -> None:
    pool = given()[0]
    world = World(
        pool.state,
        lambda step, undo: broken(step) if step.kind == "diskcopy.take" and not undo else None,
    )
    life = pool.life("volume-clone", "t", volume="v", name="c")
    assert drive(pool, life, life.start(), world).outcome == "failed"
    assert free(pool) == [8, 8, 8] and pool.view().volume("c") is None
    assert {("diskcopy.pause", peer_id(n), True) for n in (1, 2, 3)} <= set(world.ran)


@pytest.mark.parametrize(
    ("fields", "code", "expected"),
    [
        ({"name": "v"}, "volume-exists", "volume v already exists"),
        ({"name": "a b"}, "bad-name", "invalid volume name"),
        ({"volume": "w"}, "volume-not-found", "volume w does not exist"),
    ],
)
def test_invalid_names_are_refused(fields: dict[str, str], code: str, expected: str) -> None:
    pool, _ = given()
    why = refused(pool, "volume-clone", **{"volume": "v", "name": "c", **fields})
    assert why.code == code and expected in why.message


def test_the_clone_of_a_brick_without_a_device_is_a_disk_copy_deleted_with_its_volume() -> None:
    pool = Pool(1)
    pool.volume("v", "node1:/b/one", force=True)
    assert pool.do("volume-clone", None, volume="v", name="c").outcome == "done"
    clone = volume_of(pool, "c")
    (brick,) = clone.bricks()
    (copy,) = disk_copies.of_peer(pool.view(), peer_id(1))
    assert copy.path == brick.path == f"/run/gluster/snaps/{devices.hex_of(clone.id)}/brick1/one"
    assert copy.mounted and copy.source == "/b/one"
    assert pool.do("volume-delete", None, volume="c").outcome == "done"
    assert [each.leaving for each in disk_copies.of_peer(pool.view(), peer_id(1))] == [True]


def begun(pool: Pool, life: TransactionMachine) -> bool:
    """Return whether the earlier plan can still begin."""
    first = life.start()
    assert isinstance(first, Propose)
    return pool.commit(first.commit).outcome == "done"


def test_the_clone_of_a_thin_volume_keeps_its_sources_thin_pool_allocated() -> None:
    pool = equipped(1, provisioner="lvm", extent=4 << 20)
    assert pool.do("volume-create", None, **sized()).outcome == "done"
    for one, other in (("v", "c"), ("c", "d")):
        assert pool.do("volume-clone", None, volume=one, name=other).outcome == "done"
    (brick,) = volume_of(pool, "v").bricks()
    held = [copy.space for copy in disk_copies.of_peer(pool.view(), peer_id(1))]
    assert held == [devices.space_key(brick.device, brick.id)] * 2
    assert volume_of(pool, "d").capacity == 0 and len(spaces(pool)) == 1
    source, clone = (heketi.volume(pool.view(), volume_of(pool, n), peer_id(1)) for n in "vd")
    assert (clone.size, clone.bricks[0].size) == (source.size, source.bricks[0].size)
    assert clone.size > 0
    devices.check(model.View(pool.state))


def test_an_offline_peer_or_a_device_that_accepts_no_bricks_is_named() -> None:
    pool, _ = given()
    pool.online.discard(peer_id(2))
    why = refused(pool, "volume-clone", volume="v", name="c")
    assert (
        why.code == "peer-offline"
        and "node2:/disk cannot take new bricks: its peer is not online" in why.message
    )
    pool.online.add(peer_id(2))
    pool.store(devices.device_key(device(3).id), device(3, state=State.OFFLINE))
    why = refused(pool, "volume-clone", volume="v", name="c")
    assert (
        why.code == "device-offline"
        and "node3:/disk cannot take new bricks: it is offline" in why.message
    )


def test_a_full_device_is_named_with_the_space_that_it_needs() -> None:
    pool, _ = given(size=6 * GIB)
    why = refused(pool, "volume-clone", volume="v", name="c")
    assert why.code == "no-space" and "node2:/disk: 4 GiB are free, 6 GiB are needed" in why.message
    assert set(why.fields["devices"]) == {f"{host(n)}:/disk" for n in (1, 2, 3)}
    assert free(pool) == [4, 4, 4]


def test_space_that_is_missing_on_the_disk_is_not_allocated() -> None:
    pool, _ = given()
    pool.store(devices.device_key(device(1).id), device(1, short=7 * GIB))
    assert list(refused(pool, "volume-clone", volume="v", name="c").fields["devices"]) == [
        "node1:/disk"
    ]


def test_a_volume_is_not_cloned_while_its_files_are_migrated() -> None:
    pool, source = given(distribute=2)
    assert pool.do("rebalance-start", None, volume="v").outcome == "done"
    assert refused(pool, "volume-clone", volume="v", name="c").code == "job-under-way"
    changed(
        pool,
        source,
        subvols=tuple(
            msgspec.structs.replace(s, bricks=tuple(decommissioned(s.bricks)))
            for s in source.subvols[1:]
        ),
    )
    assert refused(pool, "volume-clone", volume="v", name="c").code == "remove-brick-pending"


def decommissioned(bricks: tuple[model.Brick, ...]) -> list[model.Brick]:
    return [msgspec.structs.replace(brick, decommissioned=True) for brick in bricks]


def test_a_brick_that_is_being_reset_or_filled_is_waited_for() -> None:
    pool, source = given()
    first, *others = source.subvols[0].bricks
    reset = msgspec.structs.replace(
        source.subvols[0], bricks=(msgspec.structs.replace(first, reset=True), *others)
    )
    changed(pool, source, subvols=(reset,))
    assert refused(pool, "volume-clone", volume="v", name="c").code == "brick-reset"
    changed(pool, source)
    space = next(s for s in spaces(pool) if s.brick == first.id)
    pool.store(
        devices.space_key(first.device, first.id), msgspec.structs.replace(space, filling=True)
    )
    assert refused(pool, "volume-clone", volume="v", name="c").code == "filling"


def test_a_volume_with_quota_is_not_cloned() -> None:
    pool, _ = given()
    assert pool.do("quota-enable", None, volume="v").outcome == "done"
    why = refused(pool, "volume-clone", volume="v", name="c")
    assert why.code == "quota" and "gd2 volume quota v disable" in why.hint


def test_one_of_two_clones_that_need_the_last_free_space_is_refused() -> None:
    pool, _ = given(size=5 * GIB)
    life = pool.life("volume-clone", "t1", volume="v", name="c")
    other = pool.life("volume-create", "t2", **sized("w", 5 * GIB))
    begin, also = life.start(), other.start()
    assert pool.commit(begin.commit).outcome == "done"  # type: ignore[union-attr]
    assert pool.commit(also.commit).outcome == "conflict"  # type: ignore[union-attr]


def test_a_clone_is_replanned_if_its_source_changes() -> None:
    pool, source = given()
    life = pool.life("volume-clone", "t1", volume="v", name="c")
    begin = life.start()
    changed(pool, source, metadata={"a": "b"})
    assert pool.commit(begin.commit).outcome == "conflict"  # type: ignore[union-attr]


def test_disabling_quota_is_not_advised_for_a_volume_that_cannot_be_cloned_anyway() -> None:
    pool, source = given(size=6 * GIB)
    changed(pool, source, options={"features.quota": "on"})
    with pytest.raises(Refused, match="No space"):
        pool.plan("volume-clone", volume="v", name="c")


def test_a_reset_brick_may_return_on_its_device_below_the_state_directory() -> None:
    pool, source = given()
    brick = next(source.bricks())
    which = {"volume": "v", "peerid": brick.peer_id, "path": brick.path}
    assert pool.do("volume-reset-brick-start", None, **which).outcome == "done"
    [prepare] = pool.plan("volume-reset-brick-commit", force=True, **which).before[0]
    assert prepare.arguments["provisioned"] and not prepare.arguments["create_folder"]
