"""One fault gives one cause, with advice for that cause and one state for each volume."""

import re
from typing import Any

import msgspec
import pytest

from gd2raft.core import kv, model, plan
from gd2raft.core.findings import About, Finding, Serving, catalog, core_codes
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Condition, Conditions
from gd2raft.core.monitoring.health_checks import findings
from gd2raft.core.monitoring.machine.codes import SERVER_QUORUM_LOST, TLS_UNUSABLE
from gd2raft.core.monitoring.observations import Notice, PoolObservation
from gd2raft.core.monitoring.report.causes import VolumeHealth, root_causes, volume_states
from gd2raft.core.monitoring.storage.codes import BRICK_NOT_MOUNTED, DEVICE_OFFLINE
from gd2raft.core.restored_bricks import misplaced, restored_copies
from gd2raft.core.restored_bricks.restored_copies import RestoredCopies, RestoredCopy
from gd2raft.core.storage import devices

pytestmark = pytest.mark.fast

PEERS = ("p1", "p2", "p3")
PLACEHOLDER = re.compile(r"\b(VOLUME|PEER|BRICK|DEVICE)\b")


def volume(name: str, options: dict[str, str]) -> model.Volume:
    bricks = tuple(model.Brick(id=name + p, peer_id=p, path=f"/{name}", index=0) for p in PEERS)
    subvol = model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=bricks, replica_count=3)
    started = model.VolumeState.STARTED
    return model.Volume(
        id=name, name=name, state=started, username="", password="", subvols=(subvol,), options=options
    )  # fmt: skip


def on(peer: str, code: str, name: str = "a", **more: Any) -> tuple[str, Condition]:
    return peer, Condition(code=code, name=f"/{name}", volume=name, brick=name + peer, **more)


def look(
    *problems: tuple[str, Condition],
    options: dict[str, str] | None = None,
    records: dict[str, model.Record] | None = None,
    **seen: object,
) -> list[Finding]:
    """Return the findings of three peers with the volumes a and b. `options` are those of a."""
    stored = {
        model.volume_key("a"): volume("a", options or {}),
        model.volume_key("b"): volume("b", {}),
    }
    for p in PEERS:
        name = f"node{p[1]}"
        stored |= {
            model.peer_key(p): model.Peer(
                id=p, name=name, hostname=name, addresses=(), client_addresses=()
            ),
            conditions.key_of(p): Conditions(found=tuple(c for peer, c in problems if peer == p)),
        }
        for name in "ab":
            stored[model.brick_key(p, f"/{name}")] = model.BrickClaim(volume=name, brick=name + p)
    state = kv.KeyValueState()
    for key, record in (stored | (records or {})).items():
        change = plan.Change(key, msgspec.to_builtins(record))
        state.apply(kv.Operation(commit=plan.make_commit(state, (), (change,))))
    well = PoolObservation(quorum=True, leader="p1", voters=3, online=frozenset(PEERS))
    found = findings(model.View(state), msgspec.structs.replace(well, **seen))
    return [
        finding for finding in found if finding.code.name not in ("PLAIN_HTTP", "NEVER_CHECKED")
    ]


def entries(found: list[Finding]) -> dict[str, list[str]]:
    """Return the codes of the consequences of each cause."""
    roots = root_causes(found)
    return {
        f"{cause.code.name} {cause.name}".strip(): [
            f.code.name for f in found if roots.get(f) == cause
        ]
        for cause in found
        if cause not in roots
    }


def only_cause(found: list[Finding]) -> Finding:
    (cause,) = set(found) - root_causes(found).keys()
    return cause


HEALS = on("p1", "HEAL_PENDING"), on("p3", "HEAL_PENDING")


def test_a_stopped_brick_is_one_cause_and_the_advice_starts_it() -> None:
    found = look(on("p2", "BRICK_OFFLINE", why="any text", reason="stopped"), *HEALS)
    assert entries(found) == {
        "BRICK_OFFLINE node2:/a": ["VOLUME_DEGRADED", "HEAL_PENDING", "HEAL_PENDING"]
    }
    assert only_cause(found).advice == "Start the brick again: gd2 volume start a force"
    assert volume_states(found) == {"a": VolumeHealth(Serving.DEGRADED)}


def test_a_brick_without_its_disk_is_not_told_to_start() -> None:
    cause = only_cause(look(on("p2", "BRICK_OFFLINE", why="?", reason="no-disk")))
    assert cause.advice.startswith("Mount") and "reset-brick a node2:/a start" in cause.advice
    assert not cause.command


def test_a_stale_brick_is_the_cause_of_its_absence() -> None:
    suspects = RestoredCopies(bricks={"ap2": RestoredCopy(volume="a", path="/f", other="ap1")})
    found = look(records={restored_copies.key_of("p2"): suspects})
    assert entries(found) == {"BRICK_STALE node2:/a": ["BRICK_OFFLINE", "VOLUME_DEGRADED"]}
    assert only_cause(found).command == "gd2 volume reset-brick a node2:/a refill"


def test_an_offline_peer_explains_all_of_its_volumes() -> None:
    found = look(*HEALS, online={"p1", "p3"})
    assert entries(found) == {
        "PEER_OFFLINE node2": [*["VOLUME_DEGRADED"] * 2, *["HEAL_PENDING"] * 2]
    }


def test_a_lost_quorum_is_one_entry() -> None:
    assert list(entries(look(online={"p1"}, quorum=False))) == ["NO_QUORUM"]


def test_unrelated_faults_keep_their_own_entries() -> None:
    failed = on("p2", "DISK_FAILED", why="Input/output error")
    assert entries(look(failed, on("p2", "BRICK_OFFLINE", "b"), on("p1", "BRICK_FULL"))) == {
        "DISK_FAILED node2:/a": ["BRICK_OFFLINE", "VOLUME_DEGRADED"],
        "BRICK_OFFLINE node2:/b": ["VOLUME_DEGRADED"],
        "BRICK_FULL node1:/a": [],
    }


def test_server_quorum_explains_only_the_bricks_that_depend_on_it() -> None:
    found = look(
        *(on("p2", "BRICK_OFFLINE", name) for name in "ab"),
        options={"cluster.server-quorum-type": "server"},
        notices=[Notice(SERVER_QUORUM_LOST, "p2", "?")],
    )
    assert list(entries(found)) == ["SERVER_QUORUM_LOST node2", "BRICK_OFFLINE node2:/b"]


def test_the_advice_for_a_stuck_heal_names_what_holds_it_up() -> None:
    assert only_cause(look(*HEALS)).command == "gd2 volume heal a"
    disabled = look(*HEALS, options={"cluster.self-heal-daemon": "off"})
    assert only_cause(disabled).command == "gd2 volume heal a enable"
    stopped = "p1", Condition(code="SERVICE_OFFLINE", name="shd/a", reason="stopped")
    assert only_cause(look(*HEALS, stopped)).command == "gd2 volume start a force"


def test_unusable_tls_affects_only_the_volumes_that_use_it() -> None:
    tls = {"client.ssl": "on", "server.ssl": "on"}
    found = look(options=tls, notices=[Notice(TLS_UNUSABLE, "p2", "?")])
    assert volume_states(found) == {"a": VolumeHealth(Serving.UNAVAILABLE)}


def test_a_volume_has_its_worst_state_and_otherwise_a_remark() -> None:
    found = look(
        on("p1", "BRICK_FULL"), on("p1", "BRICK_FULL", "b"), on("p1", "SPLIT_BRAIN"), *HEALS
    )
    assert volume_states(found) == {
        "a": VolumeHealth(Serving.SPLIT_BRAIN),
        "b": VolumeHealth(Serving.FULLY, "nearly full"),
    }


def test_advice_has_the_names_that_the_finding_knows() -> None:
    for code in core_codes():
        about = About.DEVICE if "DEVICE" in code.do else About.BRICK
        advice = Finding(code, "", about, "node1:/my disk", "p1", "VOLUME2").advice
        assert not PLACEHOLDER.search(advice), code.name
    assert "set 'n:/a b' online" in Finding(DEVICE_OFFLINE, "", About.DEVICE, "n:/a b").advice


def test_a_heal_that_a_full_disk_blocks_is_a_consequence_of_that_disk() -> None:
    full = on("p2", "BRICK_FULL", percent=100, why="100 % used")
    found = look(full, *HEALS)
    assert list(entries(found)) == ["BRICK_FULL node2:/a"]
    assert {"HEAL_STUCK", "VOLUME_DEGRADED"} <= {each.code.name for each in root_causes(found)}
    assert any("node2:/a is full" in each.what for each in found)
    orphan = on("p1", "HEAL_STUCK", why="<gfid:1>")
    assert "HEAL_STUCK a" in entries(look(full, orphan, *HEALS)), "room alone would not help"


@pytest.mark.parametrize(
    ("code", "what", "command"),
    [
        ("SOCKET_LOST", "/b (pid 7) has lost its socket", "gd2 volume start b force"),
        ("OPTIONS_UNUSABLE", "peer node2: volume a: a conflict", "gd2 volume reset a OPTION"),
        ("SOCKET_LOST", "the shared process of /a, /b (pid 7)", "gd2 volume start VOLUME force"),
        ("DEVICE_MISSING", "the disk of device /dev/sdb1 is missing", "set node2:/dev/sdb1 failed"),
        ("DEVICE_MISSING", "LVM cannot list the disks: /dev/sdb", "set DEVICE failed"),
    ],
)
def test_advice_for_a_notice_has_the_one_name_that_it_mentions(
    code: str, what: str, command: str
) -> None:
    disks: dict[str, model.Record] = {
        devices.device_key(name): devices.Device(
            id=name, peer_id="p2", path=f"/dev/{name}", size=1, provisioner="lvm"
        )
        for name in ("sdb", "sdb1")
    }
    (found,) = look(records=disks, notices=[Notice(catalog()[code], "p2", what)])
    assert command in found.advice


def test_a_disk_that_another_peer_has_found_explains_the_failing_mount() -> None:
    device = devices.Device(id="d", peer_id="p2", path="/d", provisioner="loop")
    records: dict[str, model.Record] = {
        devices.device_key("d"): device,
        misplaced.key_of("p3"): misplaced.Strays(devices={"d": "/mnt"}),
    }
    notice = Notice(BRICK_NOT_MOUNTED, "p2", "a brick of volume a on device /d is not mounted")
    found = look(records=records, notices=[notice])
    assert entries(found) == {"DEVICE_MISPLACED node2:/d": ["BRICK_NOT_MOUNTED"]}
    assert only_cause(found).command == "gd2 device adopt node2:/d node3:/mnt"


def test_each_code_is_defined_once() -> None:
    assert len({code.name for code in core_codes()}) == len(core_codes())


def test_a_volume_is_degraded_before_the_peers_have_stored_the_heal_of_an_emptied_brick() -> None:
    assert entries(look(new_sources={"ap1", "ap3"})) == {"VOLUME_DEGRADED a": []}


def test_a_pending_heal_names_the_brick_that_is_behind() -> None:
    def texts(found: list[Finding]) -> list[str]:
        return [finding.what for finding in found if finding.code.name == "HEAL_PENDING"]

    behind = [f"volume a: brick node2:/a needs healing from node{n}" for n in (1, 3)]
    assert texts(look(*HEALS)) == behind
    assert texts(look(HEALS[0], online={"p1", "p3"})) == behind[:1]
    everywhere = texts(look(*HEALS, on("p2", "HEAL_PENDING")))
    assert everywhere[0] == "volume a: brick node1:/a has files that need healing"
