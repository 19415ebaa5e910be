"""Every feature follows every change of a peer or a volume.

A pool in memory uses all features. After each row of CHANGES, neither a record nor a health finding
may name something that is gone, and the pool's own description must leave nothing to do.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

import georep_examples as georep
import msgspec
import pytest
from examples import ALERT, ANN, EXAMPLES, FOUND, HOOK, LIMITED, SHARE, SMB, state_of
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from snapshot_kit import do

from gd2raft.core import model
from gd2raft.core.copies import refills
from gd2raft.core.monitoring.health_checks import findings
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.storage import devices, drains
from gd2raft.core.users import EVERYTHING
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.open_files import OpenFiles
from gd2raft.daemon.registry import registry
from gd2raft.features.check import records as check
from gd2raft.features.diagnose import records as diagnose
from gd2raft.features.georep import records as sessions
from gd2raft.features.kept import records as kept
from gd2raft.features.open_files import records as open_files
from gd2raft.features.share import records as share
from gd2raft.features.smart import records as smart
from gd2raft.features.subdirectories import records as subdirectories
from gd2raft.pool_file.document import Document

pytestmark = pytest.mark.fast
Row = tuple[str, dict[str, Any]]
V1, NODE2 = {"volume": "v1"}, {"peer": "node2"}
BRICK = {**V1, "peerid": "node2", "path": "/a"}
SHARED_BRICK = {"volume": "gluster_shared_storage", "bricks": ["node2:/var/lib/glusterd/ss_brick"]}


def bricks(*paths: str, peers: str = "213") -> list[str]:
    return [f"node{number}:{path}" for path in paths for number in peers]


def daemon(number: int, **more: str) -> dict[str, Any]:
    ip, host = f"10.0.0.{number}", f"node{number}"
    return FOUND | {
        "hostname": host,
        "address": f"{ip}:24008",
        "client_address": f"{ip}:24007",
        "steps": registry().abilities,
        **more,
    }


def replacement(number: int, force: bool) -> Row:
    return "peer-replace", {**NODE2, "addresses": ["new"], "found": daemon(number), "force": force}


SET_UP: list[Row] = [
    ("volume-create", {"name": "v1", "bricks": bricks("/a", "/b"), "replica": 3}),
    ("volume-create", {"name": "v2", "bricks": bricks("/c"), "replica": 3}),
    ("volume-start", V1),
    ("volume-start", {"volume": "v2"}),
    ("device-add", {**NODE2, "device": "/disk", "provisioner": "loop"}),
    ("user-add", {"name": "ann", "role": "operator", **V1}),
    ("webhook-add", HOOK),
    ("alert-add", ALERT),
    ("bitrot-enable", V1),
    ("quota-enable", V1),
    LIMITED,
    ("snapshot-create", {"volname": "v1", "snapname": "s1"}),
    ("snapshot-schedule", {**V1, "daily": 7}),
    ("snapshot-config", {**V1, "snap-max-hard-limit": 20}),
    georep.CHECKABLE,
    ("georep-schedule", {**georep.SESSION, "quick": "daily"}),
    (
        "georep-invite",
        {"volume": "v2", "address": "gate", "entry": {**georep.HOST, "peer_id": peer_id(2)}},
    ),
    ("check-schedule", {**V1, "deep": "monthly"}),
    ("volume-check", V1),
    ("kept-restore", {**V1, "id": "0123456789ab"}),
    ("share-setup", SMB | {"peers": ["node1", "node2", "node3"]}),
    ("share-user-add", ANN),
    ("share-add", SHARE),
]
UNSHARE, NO_SNAPSHOT = ("share-remove", {"name": "s"}), ("snapshot-delete", {"snapshot": "s1"})
STOP, LEAVING = ("volume-stop", {**V1, "force": True}), {**V1, "bricks": bricks("/b")}
MOVE = {
    **V1,
    "src-peerid": "node2",
    "src-brickpath": "/a",
    "dst-peerid": "node4",
    "dst-brickpath": "/a",
}
FEWER = {"replica": 2, "force": True}
CHANGES: dict[str, list[Row]] = {
    "replace a peer and its disks": [replacement(2, force=True)],
    "replace a peer under another name": [replacement(9, force=False)],
    "replace a peer in maintenance": [("peer-maintenance-enter", {**NODE2, "force": True}), replacement(9, force=True)],
    "replace a peer that rebalances": [("rebalance-start", V1), replacement(9, force=True)],
    "detach a lost peer": [
        ("remove-brick-commit", {**V1, "bricks": bricks("/a", "/b", peers="2"), **FEWER}),
        ("remove-brick-commit", {"volume": "v2", "bricks": ["node2:/c"], **FEWER}),
        ("remove-brick-commit", SHARED_BRICK | FEWER),
        ("share-setup", SMB | {"peers": ["node1", "node3"], "force": True}),
        ("peer-remove", {**NODE2, "force": True}),
    ],
    "move a peer": [("peer-edit", {**NODE2, "address": "10.0.0.9", "found": daemon(9, id=peer_id(2), pool="pool")})],
    "add peers": [
        ("peer-add", {"addresses": ["node8"], "found": daemon(8)}),
        ("peers-add", {"peers": [{"addresses": ["node9"]}], "found": [daemon(9, id=peer_id(9))]}),
    ],
    "replace a brick, and remove its set": [
        ("volume-replace-brick", {**MOVE, "force": True}),
        ("remove-brick-commit", {**V1, "bricks": bricks("/a", peers="413"), "force": True}),
    ],
    "reset a brick": [
        ("volume-reset-brick-start", BRICK),
        ("volume-reset-brick-commit", {**BRICK, "force": True}),
        ("volume-reset-brick-refill", BRICK),
    ],
    "grow": [("volume-expand", {**V1, "bricks": bricks("/d")})],
    "begin to shrink": [("remove-brick-start", LEAVING), ("remove-brick-stop", LEAVING)],
    "change options": [
        ("volume-set", {**V1, "options": {"auth.allow": "10.*"}}),
        ("volume-reset", {**V1, "all": True}),
        ("volume-rekey", {**V1, "force": True}),
        ("volume-tls", {**V1, "tls": "on"}),
    ],
    "clone": [("snapshot-clone", {"snapshot": "s1", "clonename": "v3"})],
    "restore": [STOP, ("snapshot-restore", {"snapshot": "s1"}), ("volume-start", V1)],
    "delete": [UNSHARE, STOP, NO_SNAPSHOT, ("volume-delete", V1)],
}  # fmt: skip

HISTORY = {
    "(events|results|former-peers|secret-)": "They record what has happened.",
    r"peers/\S+ former": "Clients may still use a former address.",
    r"bricks/": "A removed brick stays claimed until its peer has stopped it.",
    r"jobs/": "A job lists who took part. The test checks that it does not wait for them.",
    r"users/\S+ volume": "The user of a deleted volume must not gain access to any other.",
    r"features/snapshot/volumes/\S+ (source|copies)": "A snapshot describes the volume as it was.",
    r"copies/\S+ (volume|source)": "A peer removes the disk copies of a snapshot later.",
    r"features/check/runs/\S+ layout": "A result applies only to the bricks that were checked.",
    r"features/check/former/": "It describes a server that may return with its former brick.",
    r"features/refill/progress/\S+ bricks": "A measurement applies only while its brick exists.",
    r"features/share/config/nodes/\S+ address": "Its peer corrects it from its interfaces.",
    r"features/kept/usage/\S+ bricks": "Its peer updates it, after the warning about last copies.",
    r"features/georep/secondaries/\S+ invitation": "It repeats a token, which expires.",
}
"""What may name something that is gone, as patterns of "KEY FIELD" or of a code, with the reasons."""


@pytest.fixture
def pool() -> Pool:
    """Run SET_UP, and add the records that node2's daemon would write in the background."""
    pool, node2 = Pool(4), peer_id(2)
    for command, request in SET_UP:
        do(pool, command, **request)
    brick = next(iter(pool.view().volume("v1").bricks()))
    refill = refills.Refill(brick=brick.id, peer_id=node2, epoch=0)
    usage = kept.BrickUsage(volume="v1", brick=brick.id, path=brick.path, size=1)
    for key, record in {
        diagnose.SLOW + "v1": diagnose.Outliers(layout=""),
        subdirectories.SHARDED + "v1": subdirectories.Mounted(paths=("/d",)),
        drains.HOLDS + brick.id: devices.Hold(reason="open-files"),
        smart.DISKS + node2: smart.Disks(),
        kept.USAGE + node2: kept.Usage(bricks=(usage,)),
        share.NODES + node2: share.Node(address="10.0.0.2"),
        check.RUNS + "v1": replace(check.run_of(pool.view(), "v1"), peer_id=node2),
        check.DUE + "v1": check.Due(volume="v1", id="d", cause="crash", since=1, crashed=(node2,)),
        refills.PROGRESS + "v1": refills.Refills(bricks=(refill,)),
        open_files.PREFIX + "v1": open_files.Endangered(volume="v1", since=1, open=OpenFiles()),
    }.items():
        pool.store(key, record)
    return pool


def names(view: model.View) -> set[str]:
    """Return everything by which a record could name a peer, a volume or a brick."""
    peers = ((p.id, p.hostname, *map(model.host_of, p.addresses)) for p in view.peers())
    volumes = ((v.id, v.name, *(brick.id for brick in v.bricks())) for v in view.volumes())
    return {name for each in (*peers, *volumes) for name in each}


def texts(pool: Pool) -> Iterator[tuple[str, str]]:
    """Yield the place and the text of each key, field and finding, except for finished work."""
    view = model.View(pool.state)
    # A brick remembers the name that it was created with, which applies only while its peer has it.
    volumes = {model.volume_key(v.name): view.as_advertised(v) for v in view.volumes()}
    for key, record in (pool.contents() | msgspec.to_builtins(volumes)).items():
        has_ended = record.get("progress", record).get("ended")
        for field, value in {"key": key, **record}.items():
            if field == "key" or not has_ended:
                yield f"{key} {field}", json.dumps(value)
    seen = PoolObservation(now=1000.0, quorum=True, leader=peer_id(1), voters=3, online=pool.online)
    yield from ((f.code.name, f"{f.what} {f.advice}") for f in findings(view, seen))


def change(pool: Pool, command: str, request: dict[str, Any]) -> None:
    if command in ("peer-replace", "peer-remove"):
        pool.online.discard(peer_id(2))
    do(pool, command, **request)
    pool.online = {peer.id for peer in pool.view().peers()}


@pytest.mark.parametrize("named_by", ["name", "id"])
@pytest.mark.parametrize("title", CHANGES)
def test_nothing_names_what_is_gone(pool: Pool, title: str, named_by: str) -> None:
    known, document = names(pool.view()), Document(registry().sections)
    for command, request in CHANGES[title]:
        volume = pool.view().volume(request.get("volume", ""))
        change(pool, command, request | ({"volume": getattr(volume, named_by)} if volume else {}))
        view = pool.view()
        known |= names(view)
        gone = known - names(view)
        current = ((at, text) for at, text in texts(pool) if not re.match("|".join(HISTORY), at))
        stale = [(at, name) for at, text in current for name in gone if name in text]
        assert not stale, f"after {command}: {stale}"
        for job in filter(None, (jobs.under_way(view, each) for each in view.volumes())):
            assert gone.isdisjoint(job.peers - jobs.results(view, job).keys())
        spec = msgspec.json.decode(msgspec.json.encode(document.export(view, EVERYTHING)))
        assert list(document.actions(view, document.parse(spec), EVERYTHING)) == [], command


def test_the_pool_has_a_record_of_every_feature_that_stores_any(pool: Pool) -> None:
    storing = (feature for feature in registry().features.values() if feature.records)
    unused = [f.name for f in storing if not any(pool.list(each.prefix) for each in f.records)]
    assert unused == [], "add a line to SET_UP"


def test_every_command_that_takes_a_name_away_has_a_row() -> None:
    covered = {command for rows in CHANGES.values() for command, _ in rows}
    for command in sorted(EXAMPLES.keys() - covered):
        for example in EXAMPLES[command]:
            after = example._replace(given=(*example.given, (command, example.request)))
            assert names(model.View(state_of(example))) <= names(model.View(state_of(after))), (
                command
            )


def test_a_successor_inherits_the_crash_and_does_not_lead_the_replication(pool: Pool) -> None:
    change(pool, *replacement(2, force=True))
    view = pool.view()
    new = {brick.id for brick in view.volume("v1").bricks() if brick.peer_id == FOUND["id"]}
    assert {each.new for each in sessions.sessions(view, "v1")[0].stand_ins} == new != set()
    assert check.due_of(view, "v1").crashed == (FOUND["id"],)
