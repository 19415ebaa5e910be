"""Health findings, which are computed only from records and from the observed state of peers."""

import msgspec
import pytest

from gd2raft.core import kv, model, plan
from gd2raft.core.copies.availability import can_spare, usable
from gd2raft.core.findings import Finding, Severity, core_codes
from gd2raft.core.model import Brick, BrickType, Subvolume, SubvolumeType, Volume, VolumeState
from gd2raft.core.monitoring.health_checks import findings
from gd2raft.core.monitoring.observations import FailingPart, Notice, PoolObservation
from gd2raft.core.monitoring.pool.codes import LOG_LOST, PEER_STRANGER
from gd2raft.core.security.rest_options import PLAIN_HTTP
from gd2raft.core.storage import devices
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction
from gd2raft.core.volumes import jobs
from gd2raft.features.check.default_schedule import for_volume
from gd2raft.features.check.records import SCHEDULES

pytestmark = pytest.mark.fast

PEERS = ("p1", "p2", "p3")
WELL = PoolObservation(quorum=True, leader="p1", voters=3, online=frozenset(PEERS))


def replicated(**options: str) -> Volume:
    bricks = tuple(Brick(id=f"b{p[1]}", peer_id=p, path="/b", index=i) for i, p in enumerate(PEERS))
    subvol = Subvolume(type=SubvolumeType.REPLICATE, bricks=bricks, replica_count=3)
    return Volume(
        id="v", name="v1", state=VolumeState.STARTED, username="", password="", subvols=(subvol,),
        options={name.replace("_", "-").replace("--", "."): value for name, value in options.items()},
    )  # fmt: skip


def pool(**more: model.Record) -> model.View:
    """Return three peers, the volume v1, and more records by key."""
    state = kv.KeyValueState()
    records: dict[str, model.Record] = {
        model.peer_key(p): model.Peer(
            id=p, name=f"node{p[1]}", hostname=f"node{p[1]}", addresses=(), client_addresses=()
        )
        for p in PEERS
    }
    records[model.GLOBAL_OPTIONS] = model.GlobalOptions(options={PLAIN_HTTP: "local"})
    records[SCHEDULES + "v1"] = for_volume(replicated(), 0.0)
    for key, record in (records | {model.volume_key("v1"): replicated()} | more).items():
        change = plan.Change(key, msgspec.to_builtins(record))
        state.apply(kv.Operation(commit=plan.make_commit(state, (), (change,))))
    return model.View(state)


def codes(found: list[Finding]) -> list[str]:
    return [finding.code.name for finding in found]


def seen(**changes: object) -> PoolObservation:
    return msgspec.structs.replace(WELL, **changes)


def test_a_healthy_pool_has_no_findings() -> None:
    assert findings(pool(), WELL) == []


def test_a_brick_is_named_as_it_was_given_at_creation() -> None:
    volume = replicated()
    bricks = tuple(msgspec.structs.replace(b, host=f"store{b.index}") for b in volume.bricks())
    subvols = (msgspec.structs.replace(volume.subvols[0], bricks=bricks),)
    view = pool(**{model.volume_key("v1"): msgspec.structs.replace(volume, subvols=subvols)})
    assert [f.name for f in findings(view, seen(bricks_down={"b1": ""}))] == ["store0:/b", "v1"]


def test_every_error_suggests_a_command() -> None:
    assert not [
        code.name for code in core_codes() if code.severity.value == "error" and not code.command
    ]


def test_the_most_severe_findings_come_first() -> None:
    down = dict.fromkeys(("b1", "b2", "b3"), "exited with code 1")
    found = findings(pool(), seen(quorum=False, online={"p1", "p3"}, bricks_down=down))
    assert codes(found) == ["NO_QUORUM", "VOLUME_OFFLINE", "PEER_OFFLINE", *["BRICK_OFFLINE"] * 3]
    assert found[3].what == "volume v1: brick node1:/b is offline: exited with code 1"
    assert (found[3].name, found[3].peer_id, found[3].volume) == ("node1:/b", "p1", "v1")


def test_a_volume_is_offline_when_its_clients_lack_quorum() -> None:
    assert codes(findings(pool(), seen(bricks_down={"b1": ""}))) == [
        "BRICK_OFFLINE",
        "VOLUME_DEGRADED",
    ]
    two = codes(findings(pool(), seen(bricks_down={"b1": "", "b2": ""})))
    assert two == ["VOLUME_OFFLINE", "BRICK_OFFLINE", "BRICK_OFFLINE"]


def test_the_client_quorum_follows_the_options() -> None:
    one_left = {"b1", "b2"}
    assert usable(replicated(cluster__quorum_type="none"), one_left)
    fixed = {"cluster__quorum_type": "fixed", "cluster__quorum_count": "1"}
    assert usable(replicated(**fixed), one_left)
    assert not usable(replicated(**fixed | {"cluster__quorum_count": "2"}), one_left)
    assert not usable(replicated(cluster__quorum_type="none"), {"b1", "b2", "b3"})


def test_one_of_two_copies_is_enough_and_with_quorum_it_must_be_the_first() -> None:
    volume = replicated()
    pair = msgspec.structs.replace(volume.subvols[0], bricks=volume.subvols[0].bricks[:2])
    volume = msgspec.structs.replace(volume, subvols=(pair,))
    assert usable(volume, {"b1"}) and usable(volume, {"b2"})
    auto = msgspec.structs.replace(volume, options={"cluster.quorum-type": "auto"})
    assert usable(auto, {"b2"}) and not usable(auto, {"b1"})


def test_a_brick_can_be_spared_while_most_copies_of_its_set_stay() -> None:
    assert can_spare(replicated(), {"b1"}, set())
    assert not can_spare(replicated(), {"b1"}, {"b2"})
    assert not can_spare(replicated(cluster__quorum_type="none"), {"b1", "b2"}, set())
    assert can_spare(replicated(), set(), {"b1", "b2", "b3"}), "a whole set may leave"


def test_an_arbiter_alone_has_no_data() -> None:
    volume = replicated(cluster__quorum_type="none")
    bricks = volume.subvols[0].bricks
    arbiter = msgspec.structs.replace(bricks[2], type=BrickType.ARBITER)
    subvol = msgspec.structs.replace(volume.subvols[0], bricks=(*bricks[:2], arbiter))
    assert not usable(msgspec.structs.replace(volume, subvols=(subvol,)), {"b1", "b2"})


def test_plain_http_on_all_addresses_is_reported_but_is_not_a_problem() -> None:
    (found,) = findings(
        pool(**{model.GLOBAL_OPTIONS: model.GlobalOptions(options={PLAIN_HTTP: "on"})}), WELL
    )
    assert found.code.name == "PLAIN_HTTP" and found.severity is Severity.INFO


def test_a_stopped_volume_has_no_bricks_offline() -> None:
    stopped = msgspec.structs.replace(replicated(), state=VolumeState.STOPPED)
    view = pool(**{model.volume_key("v1"): stopped})
    assert findings(view, seen(bricks_down={"b1": ""})) == []


def test_the_leaders_notices_become_findings() -> None:
    reported = [
        Notice(LOG_LOST, "p2", "peer node2 had lost entries"),
        Notice(PEER_STRANGER, "p2", "node2:24008 answers as another"),
    ]
    assert codes(findings(pool(), seen(notices=reported))) == ["PEER_STRANGER", "LOG_LOST"]


def test_full_disks_and_a_missing_leader_are_reported() -> None:
    found = findings(pool(), seen(leader="", disks_full={"p2"}))
    assert codes(found) == ["DISK_FULL", "NO_LEADER"]
    assert found[0].what.endswith("full on peer node2")


def test_no_recovery_is_advised_while_a_voters_disk_is_full() -> None:
    observed = seen(leader="", quorum=False, disks_full={"p1"}, voter_ids=["p1"])
    found = next(each for each in findings(pool(), observed) if each.code.name == "NO_QUORUM")
    assert "DISK_FULL" in found.advice and "recover" not in found.advice


def test_without_a_leader_no_peer_is_called_offline_or_given_up() -> None:
    *_, found = findings(pool(), seen(leader="", online={"p1"}))
    assert found.code.name == "PEER_OFFLINE" and "it may still be running" in found.what
    assert "force" not in found.do


def test_a_job_whose_process_keeps_dying_is_named() -> None:
    job = jobs.Job(
        id="j", kind=jobs.Kind.REMOVE_BRICK, volume="v1", volume_id="v", how=jobs.How.PLAIN,
        commit_hash=1, peers=("p2",), started=5.0,
    )  # fmt: skip
    (found,) = findings(pool(), seen(failing=[FailingPart(job, "p2", "exited with code 1")]))
    assert found.code.name == "JOB_FAILING"
    assert found.what == "the remove-brick of volume v1 on peer node2: exited with code 1"


@pytest.mark.parametrize(
    ("status", "phase", "waits"),
    [
        (jobs.Status.COMPLETED, jobs.Phase.WANTED, True),
        (jobs.Status.FAILED, jobs.Phase.WANTED, False),
        (jobs.Status.RUNNING, jobs.Phase.WANTED, False),
        (jobs.Status.COMPLETED, jobs.Phase.STOPPED, False),
        (jobs.Status.COMPLETED, jobs.Phase.COMMITTED, False),
    ],
)
def test_only_a_completed_removal_is_said_to_wait_for_its_commit(
    status: jobs.Status, phase: jobs.Phase, waits: bool
) -> None:
    job = jobs.Job(
        id="j", kind=jobs.Kind.REMOVE_BRICK, volume="v1", volume_id="v", how=jobs.How.PLAIN,
        commit_hash=1, peers=("p2",), started=5.0, bricks=("b2",), phase=phase,
    )  # fmt: skip
    records = {
        model.volume_key("v1"): msgspec.structs.replace(replicated(), job="j"),
        jobs.job_key("j"): job,
        jobs.result_key("j", "p2"): jobs.Progress(status=status),
    }
    found = [
        f.command for f in findings(pool(**records), WELL) if f.code.name == "REMOVAL_UNCOMMITTED"
    ]
    assert found == (["gd2 volume remove-brick v1 node2:/b commit"] if waits else [])


def test_stuck_transactions_and_leftovers_are_reported_with_their_age() -> None:
    stuck = Transaction(
        id="t", command="volume-create", phase=Phase.STUCK, initiator="p1", started=7.0
    )
    left = Leftover(transaction="u", command="volume-create", since=9.0, undo=())
    view = pool(**{f"{model.TRANSACTIONS}t": stuck, f"{model.leftovers_prefix('p2')}u": left})
    found = findings(view, WELL)
    assert [(f.code.name, f.since) for f in found] == [
        ("TRANSACTION_STUCK", 7.0),
        ("UNDO_LEFT", 9.0),
    ]
    assert (
        found[1].what == "peer node2 still has to undo its part of the failed command volume-create"
    )


def test_devices_that_should_be_empty_but_have_bricks_are_reported() -> None:
    def device(name: str, **more: object) -> devices.Device:
        made = devices.Device(id=name, peer_id="p1", path=f"/srv/{name}", provisioner="loop")
        return msgspec.structs.replace(made, size=8 << 30, **more)

    def space(name: str, *, leaving: bool = False) -> devices.Space:
        return devices.Space(
            brick=name, volume="v1", path=f"/{name}", size=1, pool=1, leaving=leaving
        )

    state = devices.State
    view = pool(
        **{
            "devices/a": device("a"),
            "space/a/1": space("1"),
            "devices/b": device("b", state=state.FAILED, note="no room elsewhere"),
            "space/b/2": space("2"),
            "space/b/3": space("3", leaving=True),
            "devices/c": device("c", state=state.OFFLINE),
            "devices/d": device("d", short=2 << 30),
        }
    )
    assert [(f.code.name, f.what) for f in findings(view, WELL)] == [
        ("DEVICE_FAILED", "device node1:/srv/b still has 1 brick (volumes: v1): no room elsewhere"),
        (
            "DEVICE_SHORT",
            "device node1:/srv/d: 2 GiB of its 8 GiB are missing, so its bricks will fill up early",
        ),
    ]
