"""One table of brick states, and what each decision about copies makes of it."""

import asyncio
from types import SimpleNamespace

import msgspec
import pytest
from health_kit import run_checks
from memory_store import MemoryStore

from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.copies.brick_survey import BrickReport
from gd2raft.core.copies.check_results import CheckProblem, CheckProgress
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.copies.rating import copies_of
from gd2raft.core.findings import brick_name
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring import conditions, feature_checks
from gd2raft.core.monitoring.report import causes
from gd2raft.core.monitoring.volumes import checks as volumes
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Rollback
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.daemon.controllers.device_evacuation import refills
from gd2raft.daemon.registry import registry
from gd2raft.features.check import records as checks
from gd2raft.features.snapshot import admission, records
from gd2raft.features.snapshot.commands import create
from gd2raft.gluster.marks_search import MarksSearch
from gd2raft.gluster.survey import Surveyor
from gd2raft.queries.kind import Answered
from gd2raft.steps import brick_redundant

pytestmark = pytest.mark.fast

SIZES = {"replica2": 2, "replica3": 3, "arbiter": 3, "disperse": 3}
CONDITIONS = {
    "offline": ("b", "BRICK_OFFLINE"),
    "behind": ("a", "HEAL_PENDING"),
    "interrupted": ("b", conditions.WRITES_INTERRUPTED),
    "index-incomplete": ("a", "HEAL_PENDING"),
}
"""The peer that stores a condition in each state of brick b, and its code."""


class Pool:
    """A volume of one set with one brick on each peer. Brick b is in `state`.

    In the state index-incomplete, brick a has yet to list what the others have missed.
    """

    def __init__(self, kind: str, state: str) -> None:
        self.state, self.store, self.peer_id = state, MemoryStore(), "a"
        self.features, self.volume = self, volume_of(kind, state)
        self.store.status = lambda: SimpleNamespace(voters=(), leader="")

    async def fill(self) -> None:
        records = {model.volume_key("v"): self.volume}
        if self.state == "rolled-back":
            rollback = Rollback(lacks=Generation(), held=True)
            suspects = {"b": restored_copies.RestoredCopy(volume="v", rollback=rollback)}
            records[restored_copies.key_of("b")] = restored_copies.RestoredCopies(bricks=suspects)
        if self.state == "damaged":
            problem = CheckProblem(kind="missing", path="/f", bricks=(self._name_of_b(),))
            progress = CheckProgress(started=1, ended=2).with_problems([problem])
            run = checks.Run(volume="v", id="run", peer_id="a", layout="", progress=progress)
            records[checks.RUNS + "v"] = run
        if reported := CONDITIONS.get(self.state):
            peer, code = reported
            condition = conditions.Condition(code=code, name="/v", volume="v", brick=peer)
            records[conditions.key_of(peer)] = conditions.Conditions(found=(condition,))
        puts = tuple(Put(key, model.dump(record)) for key, record in records.items())
        await self.store.commit(Commit(put=puts), timeout_s=1)

    def _name_of_b(self) -> str:
        return brick_name(self.view(), self.volume.subvols[0].bricks[1])

    def view(self) -> model.View:
        return model.View(self.store)

    def online(self) -> frozenset[str]:
        return frozenset("ac" if self.state == "silent" else "abc")

    async def query_peers(self, volume, query, arguments, *, peers, timeout_s):
        return {peer: self._answer(peer, query) for peer in peers}

    def _answer(self, peer: str, query: str) -> Answered:
        state = self.state if peer == "b" else "complete"
        if state == "silent":
            return Answered(error="the peer is down")
        online = state not in ("offline", "rolled-back", "reset")
        is_source = self.state == "behind" and peer != "b"
        marks = Marks(pending=["b"] if is_source else [])
        if self.volume.kind == "disperse":
            marks = Marks(versions={ROOT_GFID: (1 + is_source, 1)})
        marks = msgspec.structs.replace(
            marks,
            online=online,
            interrupted=state == "interrupted",
            index_incomplete=(self.state, peer) == ("index-incomplete", "a"),
        )
        if state == "rolled-back":
            marks = Marks(lost=True, stale=True)
        marks, mounts = (None, None) if state == "hung" else (marks, 1 if online else None)
        report = BrickReport(
            online=online, running=online, online_s=99, mounts=mounts, marks=marks,
            entries=int(is_source),
        )  # fmt: skip
        value = {"brick-copies": report, "heal-marks": marks}[query]
        return Answered(value={} if value is None else {peer: msgspec.to_builtins(value)})


def volume_of(kind: str, state: str) -> model.Volume:
    bricks = tuple(
        model.Brick(
            id=name,
            peer_id=name,
            path="/v",
            index=index,
            reset=(name, state) == ("b", "reset"),
            type=model.BrickType.ARBITER
            if (kind, name) == ("arbiter", "c")
            else model.BrickType.BRICK,
        )
        for index, name in enumerate("abc"[: SIZES[kind]])
    )
    counts = {"replica_count": len(bricks), "arbiter_count": int(kind == "arbiter")}
    subvol = model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=bricks, **counts)
    if kind == "disperse":
        counts = {"disperse_count": 3, "redundancy_count": 1}
        subvol = model.Subvolume(type=model.SubvolumeType.DISPERSE, bricks=bricks, **counts)
    started = model.VolumeState.STARTED
    return model.Volume(
        id="v", name="v", state=started, username="", password="", subvols=(subvol,)
    )


def health_of(pool: Pool) -> str:
    checks = (*volumes.CHECKS, *feature_checks.registered())
    found = run_checks(checks, pool.view(), online=pool.online())
    return causes.volume_states(found).get("v", causes.VolumeHealth()).state.value


async def decisions(kind: str, state: str) -> tuple[str, str]:
    """Return the volume's state in health, and which of these things are allowed or true.

    stop: Brick a may be stopped. remove: Brick a may be removed or emptied. filled: Brick b counts
    as filled. snapshot: A snapshot needs no force. forced: It needs force.
    """
    registry()
    pool = Pool(kind, state)
    await pool.fill()
    view, volume = pool.view(), pool.volume
    faults = await Surveyor.of_daemon(pool).faults(volume, {"a"})
    need, _ = await brick_redundant._need(MarksSearch(pool.view, pool, volume, 0), ["a"], 0)
    planning = SimpleNamespace(glance=view, online=pool.online())
    down, stale = create._incomplete(planning, volume, await admission._survey(pool, volume))
    found = {
        "stop": not any(availability.shortages(volume, copies_of(faults), {"a"})),
        "remove": not need.behind,
        "filled": refills.is_whole(volume.subvols[0], "b", faults),
        "snapshot": not down,
        "forced": down and records.is_complete(volume, down, stale),
    }
    return health_of(pool), " ".join(name for name, holds in found.items() if holds)


TABLE = (
    ("replica2", "complete", "serving", "stop remove filled snapshot"),
    ("replica2", "offline", "degraded", "remove forced"),
    ("replica2", "behind", "degraded", "snapshot"),
    ("replica2", "rolled-back", "degraded", "forced"),
    ("replica2", "silent", "degraded", "forced"),
    ("replica2", "hung", "serving", "forced"),
    ("replica2", "reset", "degraded", "forced"),
    ("replica2", "damaged", "damaged", "filled snapshot"),
    ("replica2", "interrupted", "degraded", "snapshot"),
    ("replica2", "index-incomplete", "degraded", "snapshot"),
    ("replica3", "complete", "serving", "stop remove filled snapshot"),
    ("replica3", "offline", "degraded", "remove forced"),
    ("replica3", "behind", "degraded", "remove snapshot"),
    ("replica3", "rolled-back", "degraded", "remove forced"),
    ("replica3", "silent", "degraded", "remove forced"),
    ("replica3", "hung", "serving", "remove forced"),
    ("replica3", "reset", "degraded", "remove forced"),
    ("replica3", "damaged", "damaged", "remove filled snapshot"),
    ("replica3", "interrupted", "degraded", "snapshot"),
    ("replica3", "index-incomplete", "degraded", "snapshot"),
    ("arbiter", "complete", "serving", "stop remove filled snapshot"),
    ("arbiter", "offline", "degraded", "remove forced"),
    ("arbiter", "behind", "degraded", "snapshot"),
    ("arbiter", "rolled-back", "degraded", "forced"),
    ("arbiter", "silent", "degraded", "forced"),
    ("arbiter", "hung", "serving", "forced"),
    ("arbiter", "reset", "degraded", "forced"),
    ("arbiter", "damaged", "damaged", "filled snapshot"),
    ("arbiter", "interrupted", "degraded", "snapshot"),
    ("arbiter", "index-incomplete", "degraded", "snapshot"),
    ("disperse", "complete", "serving", "stop remove filled snapshot"),
    ("disperse", "offline", "degraded", "remove forced"),
    ("disperse", "behind", "degraded", "snapshot"),
    ("disperse", "rolled-back", "degraded", "forced"),
    ("disperse", "silent", "degraded", "forced"),
    ("disperse", "hung", "serving", "forced"),
    ("disperse", "reset", "degraded", "forced"),
    ("disperse", "damaged", "damaged", "filled snapshot"),
    ("disperse", "index-incomplete", "degraded", "snapshot"),
)


@pytest.mark.parametrize(("kind", "state", "health", "allowed"), TABLE)
def test_every_decision_judges_a_brick_by_the_same_survey(kind, state, health, allowed) -> None:
    assert asyncio.run(decisions(kind, state)) == (health, allowed)


@pytest.mark.parametrize("recorded", ["a", "b"])
def test_an_outdated_record_of_an_offline_brick_does_not_excuse_interrupted_writes(
    monkeypatch: pytest.MonkeyPatch, recorded: str
) -> None:
    monkeypatch.setitem(CONDITIONS, "interrupted", (recorded, "BRICK_OFFLINE"))
    assert "remove" not in asyncio.run(decisions("replica2", "interrupted"))[1]


@pytest.mark.parametrize(("counts", "shown"), [({"a": 9, "c": 1}, True), ({"c": 1}, False)])
def test_health_shows_what_is_left_to_heal_only_if_every_source_was_counted(counts, shown) -> None:
    asyncio.run((pool := Pool("replica3", "behind")).fill())
    found = run_checks(volumes.CHECKS, pool.view(), online=pool.online(), pending_heals=counts)
    assert any("left to heal" in finding.what for finding in found) == shown
