"""Rules apply to what a plan does, whichever command has made the plan."""

import asyncio
from typing import Any

import pytest
from devices_kit import device
from evacuation_kit import Fleet
from health_kit import run_checks
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from snapshot_kit import do, refusal, started, take, volume

from gd2raft.commands.job_start import new_job
from gd2raft.commands.plan_effects import effects_of
from gd2raft.core import model
from gd2raft.core.copies.check_results import CheckProblem, CheckProgress
from gd2raft.core.findings import brick_name
from gd2raft.core.guards import harms
from gd2raft.core.guards.consent import NONE
from gd2raft.core.guards.effects import BricksGivenUp
from gd2raft.core.guards.harms import Harm
from gd2raft.core.monitoring import feature_checks
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View, delete, put
from gd2raft.core.restored_bricks.generations import left_behind, rewritten
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.transactions.plan_preview import preview
from gd2raft.core.volumes import jobs, known_damage
from gd2raft.daemon.admission import volume_remarks
from gd2raft.daemon.registry import Registry, registry
from gd2raft.extension.feature import Feature
from gd2raft.extension.rule import Rule
from gd2raft.features.check import records as checks
from gd2raft.features.kept import records as kept
from gd2raft.gluster.rebalance import results

pytestmark = pytest.mark.fast
THIRD = {"peerid": "node3", "path": "/b"}
MOVE = {"src_peerid": "node3", "src_brickpath": "/b", "dst_peerid": "node7", "dst_brickpath": "/b"}
FIRST_SET = ["node1:/b", "node2:/b", "node3:/b"]


def checked(pool: Pool, *damaged: int, name: str = "v", deep: bool = True) -> None:
    """Store a complete check that has found wrong contents on the bricks at these positions."""
    bricks = list(volume(pool, name).bricks())
    names = (brick_name(pool.view(), bricks[number]) for number in damaged)
    problems = [CheckProblem(kind="contents", path="/f", bricks=(each,)) for each in names]
    progress = CheckProgress(started=1.0, ended=2.0, deep=deep).with_problems(problems)
    run = checks.Run(volume=name, id="r", peer_id=peer_id(1), layout="", progress=progress)
    pool.store(checks.RUNS + name, replace(run, checked=2.0, deep_checked=2.0 if deep else 0.0))


def damaged(pool: Pool, name: str = "v") -> list[int]:
    found = known_damage.of_volume(pool.view(), volume(pool, name))
    return [number for number, brick in enumerate(volume(pool, name).bricks()) if brick.id in found]


def reported(pool: Pool) -> list[str]:
    found = run_checks(feature_checks.registered(), model.View(pool.state))
    return [finding.volume for finding in found if finding.code.name == "VOLUME_DAMAGED"]


def storage(pool: Pool, command: str, **fields: Any) -> str:
    plan = pool.plan(command, **fields)
    return "; ".join(preview(pool.view(), command, plan, effects_of(pool.view(), plan)).storage)


def concerns(fleet: Fleet, command: str, **fields: Any) -> list[harms.Concern]:
    return asyncio.run(fleet.examine(fleet.pool.plan(command, **fields), NONE))


@pytest.mark.parametrize(
    ("command", "fields", "expected"),
    [
        ("volume-set", {"options": {"user.a": "b"}}, "OptionsChanged"),
        ("volume-stop", {}, ""),
        ("volume-replace-brick", MOVE, "BricksChanged BricksGivenUp BricksFilled BricksOffline"),
        ("volume-reset-brick-start", THIRD, "BricksGivenUp BricksOffline"),
        ("volume-reset-brick-refill", THIRD, "BricksGivenUp BricksFilled BricksOffline"),
        ("volume-expand", {"bricks": ["node1:/c", "node2:/c", "node3:/c"]}, "BricksChanged"),
        ("rebalance-start", {}, "FilesMigrated"),
        ("rebalance-start", {"option": "fix-layout"}, ""),
        ("remove-brick-start", {"bricks": FIRST_SET}, "FilesMigrated"),
        (
            "remove-brick-commit",
            {"bricks": FIRST_SET, "force": True},
            "BricksChanged BricksGivenUp",
        ),
        ("volume-clone", {"name": "w"}, "BricksChanged ContentsReplaced"),
    ],
)
def test_the_effects_follow_from_the_plan(command: str, fields: Any, expected: str) -> None:
    pool = started(6, replica=3)
    found = effects_of(pool.view(), pool.plan(command, volume="v", **fields))
    assert " ".join(type(effect).__name__ for effect in found) == expected


def test_trusting_an_older_copy_fills_nothing_and_needs_no_other_copy() -> None:
    pool = started(3, replica=3)
    trusted = volume(pool).with_bricks(lambda b: left_behind(b) if b.index else rewritten(b))
    plan = Plan(changes=(put(pool.view(), model.volume_key("v"), trusted),))
    (effect,) = effects_of(pool.view(), plan)
    assert isinstance(effect, BricksGivenUp) and len(effect.bricks) == 2 and not effect.covered


def test_the_successor_of_a_peer_does_not_change_the_bricks() -> None:
    pool = started(3, replica=3)
    moved = volume(pool).with_bricks(lambda b: b if b.index else replace(b, peer_id="new"))
    stored = put(pool.view(), model.volume_key("v"), moved)
    gone = delete(model.peer_key(peer_id(1)))
    assert effects_of(pool.view(), Plan(changes=(stored,)))
    assert not effects_of(pool.view(), Plan(changes=(stored, gone), result={"peer": "new"}))


def test_ending_a_running_check_is_a_harm_once_it_has_found_something() -> None:
    def about_check() -> list[harms.Concern]:
        found = concerns(fleet, "rebalance-start", volume="v")
        return [each for each in found if "ends the running check" in str(each)]

    fleet = Fleet(3)
    fleet.pool.volume("v", "node1:/b", "node2:/b")
    do(fleet.pool, "volume-start", volume="v")
    assert not about_check()
    do(fleet.pool, "volume-check", volume="v")
    assert [type(each) for each in about_check()] == [str]
    run = checks.run_of(fleet.view(), "v")
    progress = replace(run.progress, counts={"missing-copy": 1})
    fleet.pool.store(checks.RUNS + "v", replace(run, progress=progress))
    assert [type(each) for each in about_check()] == [Harm]


class Shuffle(Request, frozen=True):
    pass


def plan_migration(view: View, _: Shuffle, ids: Ids) -> Plan:
    old = view.volume("v")
    assert old is not None
    how = {"kind": jobs.Kind.REBALANCE, "how": jobs.How.PLAIN, "peers": old.peer_ids()}
    new, _job, changes = new_job(view, old, ids, bricks=[], accepts_loss=False, **how)
    return Plan(changes=(put(view, model.volume_key("v"), new), *changes))


def plan_swap(view: View, _: Shuffle, ids: Ids) -> Plan:
    old = view.volume("v")
    assert old is not None
    new = old.with_bricks(lambda b: replace(b, id="new", path="/new") if b.index == 0 else b)
    return Plan(changes=(put(view, model.volume_key("v"), new),))


def test_a_new_command_gets_the_guards_of_its_effects_without_naming_them() -> None:
    own = [
        Command(name=name, request=Shuffle, plan=plan, route=Route("POST", f"/v1/{name}"))
        for name, plan in (("migrate", plan_migration), ("swap", plan_swap))
    ]
    features = [*registry().features.values(), Feature(name="own", commands=own)]
    commands = Registry(features).commands
    pool = started(6, replica=3)
    swap = commands["swap"].plan(pool.view(), Shuffle(), pool.ids())
    assert [step.kind for (step,) in swap.before] == ["brick.redundant", "brick.spare"]
    checked(pool, 4)
    with pytest.raises(Refused, match="cannot be migrated safely") as raised:
        commands["migrate"].plan(pool.view(), Shuffle(), pool.ids())
    assert "accept-loss" not in raised.value.hint


def test_a_rule_of_any_module_of_the_core_amends_plans(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> Plan:
        raise Refused("the brick is precious")

    rule = Rule(effect=BricksGivenUp, summary="", amend=refuse)
    monkeypatch.setattr(volume_remarks, "RULES", (*volume_remarks.RULES, rule))
    swap = Command(name="swap", request=Shuffle, plan=plan_swap, route=Route("POST", "/v1/swap"))
    features = [*registry().features.values(), Feature(name="own", commands=[swap])]
    pool = started(6, replica=3)
    with pytest.raises(Refused, match="precious"):
        Registry(features).commands["swap"].plan(pool.view(), Shuffle(), pool.ids())


def test_no_job_moves_files_off_a_set_with_known_damage() -> None:
    pool = started(6, replica=3)
    checked(pool, 4)
    for option in ("", "force"):
        assert refusal(pool, "rebalance-start", volume="v", option=option).code == "copies-damaged"
    assert pool.plan("rebalance-start", volume="v", option="fix-layout")
    assert pool.plan("rebalance-start", volume="v", accept_loss=True)
    assert pool.plan("remove-brick-start", volume="v", bricks=FIRST_SET)


def test_a_shrink_also_reads_the_other_sets_on_its_peers() -> None:
    pool = started(3, replica=3)
    second = ["node1:/c", "node2:/c", "node3:/c"]
    do(pool, "volume-expand", volume="v", bricks=second)
    checked(pool, 0)
    assert refusal(pool, "remove-brick-start", volume="v", bricks=second).code == "copies-damaged"


def test_a_shrink_with_files_left_does_not_spread_to_the_peers_of_a_damaged_set() -> None:
    pool = started(6, replica=2)
    checked(pool, 2)
    do(pool, "remove-brick-start", volume="v", bricks=["node1:/b", "node2:/b"])
    job = jobs.of_volume(pool.view(), volume(pool, "v"))
    pool.store(jobs.job_key(job.id), replace(job, preparing=False))
    files_left = jobs.Progress(status=jobs.Status.COMPLETED, failures=1)
    for is_handed_over in (False, True):
        for peer in job.peers:
            pool.commit(results.commit_of(pool.view(), job.id, peer, files_left))
        job = jobs.find(pool.view(), job.id)
        assert (job.widened, job.handed_over) == (True, is_handed_over)
        assert job.peers == tuple(map(peer_id, (1, 2, 5, 6)))


def test_the_preview_says_that_a_clone_loses_its_files_and_its_source_does_not() -> None:
    pool = started(3, replica=3)
    take(pool)
    do(pool, "snapshot-clone", snapshot="s", clonename="w")
    assert storage(pool, "volume-delete", volume="w").startswith("destroys the bricks on node1:")
    assert "leaves" not in storage(pool, "volume-delete", volume="w")
    old = {"src_peerid": "node3", "src_brickpath": list(volume(pool, "w").bricks())[2].path}
    do(pool, "volume-start", volume="w")
    assert storage(pool, "volume-replace-brick", volume="w", **MOVE | old).startswith("destroys")
    do(pool, "snapshot-delete", snapshot="s")
    do(pool, "volume-stop", volume="v")
    assert storage(pool, "volume-delete", volume="v").startswith("leaves the files on node1:/b")


def test_a_clone_stays_while_its_file_system_holds_something_else() -> None:
    pool = started(3, replica=3)
    do(pool, "volume-clone", volume="v", name="w")
    path = next(volume(pool, "w").bricks()).path
    mount = path.rpartition("/")[0]
    pool.volume("other", f"node1:{mount}/other")
    assert "of volume other" in refusal(pool, "volume-delete", volume="w", force=True).message
    do(pool, "volume-delete", volume="other")
    do(pool, "volume-start", volume="w")
    move = {"src_peerid": "node1", "src_brickpath": path, "dst_peerid": "node1"}
    error = refusal(pool, "volume-replace-brick", volume="w", **move, dst_brickpath=f"{mount}/new")
    assert f"also holds brick {mount}/new" in error.message
    do(pool, "volume-stop", volume="w")
    assert pool.plan("volume-delete", volume="w")
    do(pool, "device-add", peer="node1", device=f"{mount}/images", provisioner="loop")
    assert "also holds device" in refusal(pool, "volume-delete", volume="w").message


def test_damage_travels_with_a_snapshot_until_a_deep_check() -> None:
    pool = started(3, replica=3)
    take(pool, "good")
    checked(pool, 1)
    take(pool, "bad")
    do(pool, "volume-clone", volume="v", name="live")
    do(pool, "snapshot-clone", snapshot="bad", clonename="w")
    assert (damaged(pool, "live"), damaged(pool, "w")) == ([1], [1])
    assert sorted(reported(pool)) == ["live", "v", "w"]
    for name in ("live", "w"):
        do(pool, "volume-delete", volume=name)

    do(pool, "volume-stop", volume="v")
    do(pool, "snapshot-restore", snapshot="good")
    assert not damaged(pool) and not reported(pool) and checks.run_of(pool.view(), "v") is None
    checked(pool)
    do(pool, "snapshot-restore", snapshot="bad")
    assert damaged(pool) == [1] and reported(pool) == ["v"]
    assert checks.run_of(pool.view(), "v") is None

    do(pool, "volume-start", volume="v")
    take(pool, "second-hand")
    checked(pool, deep=False)
    assert damaged(pool) == [1]
    checked(pool)
    assert not damaged(pool) and not reported(pool)
    do(pool, "snapshot-clone", snapshot="second-hand", clonename="w")
    assert damaged(pool, "w") == [1]


def test_a_kept_last_copy_is_a_harm_however_its_brick_goes() -> None:
    fleet = Fleet(4)
    fleet.create("v", (1, 2, 3), replica=3)
    take(fleet.pool)
    brick = fleet.brick(2)
    usage = kept.BrickUsage(volume="v", brick=brick.id, path=brick.path, last=2)
    fleet.pool.store(kept.USAGE + peer_id(2), kept.Usage(bricks=(usage,)))

    def harm_of(command: str, **fields: Any) -> str:
        (harm,) = (each for each in concerns(fleet, command, **fields) if isinstance(each, Harm))
        assert "2 items that a repair kept" in harm.text
        return harm.text

    def remark_of(command: str, **fields: Any) -> str:
        found = concerns(fleet, command, **fields)
        assert not any(isinstance(each, Harm) for each in found)
        return " ".join(found)

    later = "destroyed once the new brick is full"
    move = {"volume": "v", "src_peerid": "node2", "src_brickpath": brick.path}
    assert later in harm_of("volume-replace-brick", **move)
    assert later in harm_of("device-edit", peer="node2", device="/disk", state="failed")
    assert "save it" in remark_of(
        "volume-reset-brick-start", volume="v", peerid="node2", path=brick.path
    )
    fleet.switch_off(2)
    assert later in remark_of("volume-replace-brick", **move), "the copy is out of reach already"
    fleet.pool.online.add(peer_id(2))
    fleet.drain(2)
    fleet.rounds()
    assert not fleet.moved
    do(fleet.pool, "volume-stop", volume="v")
    assert "is destroyed" in harm_of("snapshot-restore", snapshot="s")
    do(fleet.pool, "snapshot-delete", snapshot="s")
    assert "is destroyed" in remark_of("volume-delete", volume="v")


def test_a_device_stays_while_it_holds_the_last_copy_of_a_snapshot() -> None:
    fleet = Fleet(3)
    fleet.create("v", (1, 2))
    do(fleet.pool, "volume-expand", volume="v", size=1 << 30)
    take(fleet.pool)
    brick = next(fleet.volume().bricks())
    name = brick_name(fleet.view(), brick)
    do(fleet.pool, "remove-brick-commit", volume="v", bricks=[name], force=True)
    if not all(space.leaving for space in devices.spaces(fleet.view(), brick.device)):
        pytest.fail("both bricks were placed on one device")
    target = {"peer": brick.peer_id, "device": device(int(brick.peer_id[:8])).path}
    for force in (False, True):
        error = refusal(fleet.pool, "device-remove", **target, force=force)
        assert "holds the last copy of files in 1 snapshot: s" in error.message
    for copy in disk_copies.of_peer(fleet.view(), brick.peer_id):
        fleet.pool.store(copy.key, replace(copy, lost=True))
    assert fleet.pool.plan("device-remove", **target, force=True)
