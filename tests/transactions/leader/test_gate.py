"""Evidence that is gathered before a command's lock never outlives the state that it describes."""

import asyncio
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

import pytest
from leader_kit import CREATE, EnginePool, scenario
from msgspec.structs import replace
from pool_kit import peer_id
from structlog.testing import capture_logs

from bench.simulation.memberships import KnownPool
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import events, model
from gd2raft.core.guards.consent import NONE, UNATTENDED, Consent
from gd2raft.core.guards.effects import BricksFilled, OptionsChanged
from gd2raft.core.guards.harms import Harm, Kind
from gd2raft.core.kv import Expect
from gd2raft.core.plan import Conflict, Failed, Moved, Plan, Refused
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.daemon.admission.intake import Intake
from gd2raft.daemon.admission.runner import AdmissionRunner
from gd2raft.daemon.registry import registry
from gd2raft.extension.admission import Admission
from gd2raft.extension.rule import Rule
from gd2raft.features.snapshot.commands.create import SnapshotCreate, SnapshotSurvey
from gd2raft.tasks import loop_time

pytestmark = pytest.mark.fast
MOVE = {"src_peerid": "node2", "src_brickpath": "/b", "dst_peerid": "node2", "dst_brickpath": "/c"}


async def started(pool: EnginePool) -> None:
    await pool.run("volume-create", name="v", bricks=[f"node{n}:/b" for n in (1, 2, 3)], disperse=3)
    await pool.run("volume-start", volume="v")


def gate_of(
    pool: EnginePool, entries: Sequence[Admission] = (), rules: Sequence[Rule] = ()
) -> Intake:
    async def resolve(hosts: Sequence[str]) -> dict[str, tuple[str, ...]]:
        return {}

    context: Any = KnownPool(peer_id(1), pool.stores[0], peers=pool.records.online)
    member: Any = SimpleNamespace(member=SimpleNamespace(initiator=pool.initiators[0]))
    return Intake(member, AdmissionRunner(context, resolve, entries, rules), registry())


@scenario
async def test_a_snapshot_that_waited_for_a_replacement_surveys_the_new_brick(
    pool: EnginePool,
) -> None:
    await started(pool)
    may_commit = asyncio.Event()
    is_locked = asyncio.Event()

    async def hold(peer: str, call: Any) -> None:
        is_locked.set()
        await may_commit.wait()

    async def survey(context: Any, request: SnapshotCreate) -> SnapshotCreate:
        bricks = list(context.view().volume("v").bricks())
        stale = tuple(brick.id for brick in bricks if brick.path == "/c")
        asyncio.get_running_loop().call_later(0.05, may_commit.set)
        return replace(request, survey=SnapshotSurvey(down=(bricks[2].id,), stale=stale))

    pool.before_step = hold
    replacing = asyncio.create_task(pool.run("volume-replace-brick", volume="v", **MOVE))
    await is_locked.wait()
    intake = gate_of(pool, [Admission(requests=(SnapshotCreate,), prepare=survey)])
    request = SnapshotCreate(volname="v", snapname="s", force=True)
    with pytest.raises(Refused, match="would lack data or quorum"):
        await intake.run_own("snapshot-create", request, 20.0, NONE)
    await replacing


@scenario
async def test_a_rule_is_asked_again_if_the_volume_changes_while_it_looks(pool: EnginePool) -> None:
    await started(pool)
    seen = []

    async def check(context: Any, effect: BricksFilled, caller: Any) -> list[str]:
        seen.append(effect.volume.options.get("user.a"))
        if len(seen) == 1:
            await pool.run("volume-set", volume="v", options={"user.a": "b"})
        return [f"look {len(seen)}"]

    intake = gate_of(pool, rules=[Rule(effect=BricksFilled, summary="", check=check)])
    request = pool.records.request("volume-replace-brick", volume="v", **MOVE)
    assert await intake.run_own("volume-replace-brick", request, 20.0, NONE) == ["look 2"]
    assert seen == [None, "b"]


@scenario
async def test_the_callers_own_expectation_is_not_retried(pool: EnginePool) -> None:
    await started(pool)
    expect = (Expect(model.volume_key("v"), 1),)
    context = RequestContext(
        request_id="r", user="", timeout_s=20.0, received=loop_time(), expect=expect
    )
    with pytest.raises(Moved):
        await gate_of(pool).run(
            "snapshot-create", SnapshotCreate(volname="v", snapname="s"), context
        )


async def set_conditionally(pool: EnginePool, *, is_disturbed: bool) -> None:
    """Run a command with a current If-Match, whose admission sets an option as read_only.py does."""
    await started(pool)

    async def wait(context: Any, request: VolumeSet, timeout_s: float) -> list[str]:
        if "user.asked" in request.options:
            own = VolumeSet(volume="v", options={"user.own": "a"})
            await intake.run_own("volume-set", own, timeout_s, NONE)
            if is_disturbed:
                await pool.run("volume-set", volume="v", options={"user.other": "a"})
        return []

    intake = gate_of(pool, [Admission(requests=(VolumeSet,), wait=wait)])
    item = pool.stores[0].get(model.volume_key("v"))
    assert item is not None
    expect = (Expect(model.volume_key("v"), item.modified),)
    context = RequestContext(
        request_id="r", user="", timeout_s=20.0, received=loop_time(), expect=expect
    )
    await intake.run("volume-set", VolumeSet(volume="v", options={"user.asked": "a"}), context)


@scenario
async def test_a_change_by_the_commands_own_admission_does_not_break_its_if_match(
    pool: EnginePool,
) -> None:
    await set_conditionally(pool, is_disturbed=False)
    volume = pool.records.view().volume("v")
    assert volume is not None and {"user.own", "user.asked"} <= volume.options.keys()


@scenario
async def test_another_change_during_admission_still_breaks_if_match(pool: EnginePool) -> None:
    with pytest.raises(Moved):
        await set_conditionally(pool, is_disturbed=True)


@scenario
async def test_the_last_look_at_open_files_undoes_the_steps(pool: EnginePool) -> None:
    async def object_to(plan: Plan, consent: Consent, *, is_final: bool) -> list[str]:
        assert is_final and pool.world.marks, "all steps have run"
        raise Conflict("/db is open")

    pool.engines[0]._driver._check_clients = object_to
    with pytest.raises(Failed, match="/db is open"):
        await pool.run("volume-create", **CREATE)
    assert pool.quiet() and not pool.world.marks and pool.records.view().volume("v") is None


SET = VolumeSet(volume="v", options={"user.a": "b"})


def is_set(pool: EnginePool) -> bool:
    return "user.a" in pool.records.view().volume("v").options


def with_local_plan(intake: Intake, plan: Any) -> Intake:
    """Give the initiator another plan function for `volume set` than the leader has."""
    command = replace(registry().commands["volume-set"], plan=plan)
    intake._registry = SimpleNamespace(commands={"volume-set": command})
    return intake


@pytest.mark.parametrize("place", ["plan", "rule"])
@scenario
async def test_an_exception_stops_the_command_and_is_logged(pool: EnginePool, place: str) -> None:
    def broken(*_: Any) -> Any:
        raise KeyError("planted")

    await started(pool)
    intake = gate_of(pool, rules=[Rule(effect=OptionsChanged, summary="", check=broken)])
    if place == "plan":
        with_local_plan(intake, broken)
    with capture_logs() as logged, pytest.raises(Failed, match="nothing was done"):
        await intake.run_own("volume-set", SET, 20.0, UNATTENDED)
    assert [line for line in logged if "internal error" in line["event"] and line["exc_info"]]
    assert not is_set(pool)


@pytest.mark.parametrize("first", [Refused("the volume is not known here yet"), Plan()])
@scenario
async def test_the_leader_runs_no_effect_that_the_rules_have_not_seen(
    pool: EnginePool, first: Refused | Plan
) -> None:
    outcomes = [first]

    def plan(*arguments: Any) -> Plan:
        if not outcomes:
            return registry().commands["volume-set"].plan(*arguments)
        if isinstance(outcome := outcomes.pop(), Refused):
            raise outcome
        return outcome

    async def check(*_: Any) -> list[Harm]:
        return [Harm("it ends a mount", kind=Kind.MOUNTS)]

    await started(pool)
    intake = gate_of(pool, rules=[Rule(effect=OptionsChanged, summary="", check=check)])
    with pytest.raises(Conflict, match="it ends a mount"):
        await with_local_plan(intake, plan).run_own("volume-set", SET, 20.0, NONE)
    assert not is_set(pool)

    await intake.run_own("volume-set", SET, 20.0, frozenset({"mounts", "exposure"}))
    stored = pool.stores[0].list(model.EVENTS)
    recorded = (model.load(key, item.value, events.Event).data for key, item in stored)
    assert [data["accepted"] for data in recorded if "accepted" in data] == ["mounts"]


@scenario
async def test_a_harm_does_not_hide_the_result_of_an_earlier_attempt(pool: EnginePool) -> None:
    found = []

    async def check(*_: Any) -> list[Harm]:
        return found

    await started(pool)
    intake = gate_of(pool, rules=[Rule(effect=OptionsChanged, summary="", check=check)])
    context = RequestContext(
        request_id="r", user="", timeout_s=20.0, received=loop_time(), idempotency_key="k"
    )
    done = await intake.run("volume-set", SET, context)
    await pool.run("volume-reset", volume="v", options=["user.a"])
    found.append(Harm("it loses data"))
    assert (await intake.run("volume-set", SET, context)).revision == done.revision
