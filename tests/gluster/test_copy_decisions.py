"""One table of brick states, and what each decision about copies makes of it."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import msgspec
import pytest
from memory_store import MemoryStore

from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.volumes import availability, suspect_copies
from gd2raft.core.volumes.brick_survey import BrickReport, copies_of
from gd2raft.core.volumes.generations import Generation, Rollback
from gd2raft.core.volumes.heal_sources import Marks
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.daemon.controllers import device_evacuation
from gd2raft.features.snapshot import admission
from gd2raft.features.snapshot.commands import create
from gd2raft.gluster.survey import Surveyor
from gd2raft.rest.backend import Answered
from gd2raft.steps import brick_redundant

pytestmark = pytest.mark.fast

SIZES = {"replica2": 2, "replica3": 3, "arbiter": 3, "disperse": 3}


class Pool:
    """A volume of one set with one brick on each peer. Brick b is in `state`."""

    def __init__(self, kind: str, state: str) -> None:
        self.state, self.store, self.peer_id = state, MemoryStore(), "a"
        self.features, self.volume = self, volume_of(kind, state)
        self.store.status = lambda: SimpleNamespace(voters=(), leader="")

    async def fill(self) -> None:
        records = {model.volume_key("v"): self.volume}
        if self.state == "rolled-back":
            rollback = Rollback(lacks=Generation(), held=True)
            suspects = {"b": suspect_copies.Suspect(volume="v", rollback=rollback)}
            records[suspect_copies.key_of("b")] = suspect_copies.Suspects(bricks=suspects)
        puts = tuple(Put(key, model.dump(record)) for key, record in records.items())
        await self.store.commit(Commit(put=puts), timeout_s=1)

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
        online = state in ("complete", "behind", "hung")
        is_source = self.state == "behind" and peer != "b"
        marks = Marks(pending=["b"] if is_source else [])
        if self.volume.kind == "disperse":
            marks = Marks(versions={ROOT_GFID: (1 + is_source, 1)})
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


async def decisions(kind: str, state: str) -> str:
    """Return which of these things are allowed or true.

    stop: Brick a may be stopped. remove: Brick a may be removed or emptied. filled: Brick b counts
    as filled. snapshot: A snapshot needs no force. forced: It needs force.
    """
    pool = Pool(kind, state)
    await pool.fill()
    view, volume = pool.view(), pool.volume
    faults = await Surveyor.of_daemon(pool).faults(volume, {"a"})
    behind, _ = await brick_redundant._behind(pool, volume, 0, ["a"], confirm=True)
    planning = SimpleNamespace(glance=view, online=pool.online())
    down, stale = create._incomplete(planning, volume, await admission._survey(pool, volume))
    found = {
        "stop": not any(availability.shortages(volume, copies_of(faults), {"a"})),
        "remove": not behind,
        "filled": device_evacuation.is_whole(volume.subvols[0], "b", faults),
        "snapshot": not down,
        "forced": down and create.is_complete(volume, down, stale),
    }
    return " ".join(name for name, holds in found.items() if holds)


TABLE = (
    ("replica2", "complete", "stop remove filled snapshot"),
    ("replica2", "offline", "remove forced"),
    ("replica2", "behind", "snapshot"),
    ("replica2", "rolled-back", "forced"),
    ("replica2", "silent", "forced"),
    ("replica2", "hung", "forced"),
    ("replica2", "reset", "forced"),
    ("replica3", "complete", "stop remove filled snapshot"),
    ("replica3", "offline", "remove forced"),
    ("replica3", "behind", "remove snapshot"),
    ("replica3", "rolled-back", "remove forced"),
    ("replica3", "silent", "remove forced"),
    ("replica3", "hung", "remove forced"),
    ("replica3", "reset", "remove forced"),
    ("arbiter", "complete", "stop remove filled snapshot"),
    ("arbiter", "offline", "remove forced"),
    ("arbiter", "behind", "snapshot"),
    ("arbiter", "rolled-back", "forced"),
    ("arbiter", "silent", "forced"),
    ("arbiter", "hung", "forced"),
    ("arbiter", "reset", "forced"),
    ("disperse", "complete", "stop remove filled snapshot"),
    ("disperse", "offline", "remove forced"),
    ("disperse", "behind", "snapshot"),
    ("disperse", "rolled-back", "forced"),
    ("disperse", "silent", "forced"),
    ("disperse", "hung", "forced"),
    ("disperse", "reset", "forced"),
)


@pytest.mark.parametrize(("kind", "state", "allowed"), TABLE)
def test_every_decision_judges_a_brick_by_the_same_survey(kind, state, allowed) -> None:
    assert asyncio.run(decisions(kind, state)) == allowed
