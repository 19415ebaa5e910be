"""The cached desired processes always equal a fresh computation, whatever has changed."""

import random
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest
from pool_kit import Pool, peer_id
from searches import LONG

from bench.simulation.memberships import KnownPool
from gd2raft.core import model
from gd2raft.core.plan import delete, make_commit
from gd2raft.gluster.desired_processes import DesiredProcesses
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.gluster.volgen_input import Describer
from gd2raft.process import ProcessStatus
from gd2raft.store.watch import History
from gd2volgen.description import Description

pytestmark = pytest.mark.fast

ME = 1


class Processes:
    """All bricks are online."""

    inherited = SimpleNamespace(elsewhere=())

    def status(self, key: str) -> ProcessStatus:
        return ProcessStatus(key=key, online=True)

    def is_shared(self, key: str) -> bool:
        return False


class Jobs:
    """A fake Rebalances that only records the volumes it is given."""

    def __init__(self) -> None:
        self.known: set[str] = set()

    def tend(self, volume: model.Volume) -> None:
        self.known.add(volume.name)

    def forget(self, volume: str) -> None:
        self.known.remove(volume)

    def spec(self, volume: model.Volume) -> None:
        return None


def known_to(pool: Pool) -> KnownPool:
    return KnownPool(peer_id(ME), pool)


def desired_of(known: KnownPool, rebalances: Any) -> DesiredProcesses:
    """Return the desired processes of peer 1."""
    processes: Any = Processes()
    quorum = ServerQuorum(
        membership=known,
        running=lambda path: False,
        links=Mock(),
        on_change=lambda: None,
    )
    return DesiredProcesses(
        membership=known, host="h", port=1, bind_address="", workdir=Path("/w"),
        processes=processes, rebalances=rebalances, misplaced=lambda: False, quorum=quorum,
    )  # fmt: skip


class VolumeChanges:
    """Events that happen to a pool's volumes, in any order."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(seed)
        self.pool = Pool(3)
        self.count = 0

    def step(self) -> None:
        volumes = self.pool.view().volumes()
        if not volumes or self.chance.random() < 0.4:
            self.chance.choice([self.create, self.create, self.rename, self.options])()
        else:
            self.chance.choice(
                [self.start, self.start, self.start, self.stop, self.delete, self.set, self.leave]
            )(self.chance.choice(volumes))

    def create(self) -> None:
        self.left()
        self.count += 1
        numbers = self.chance.choice([(1,), (2,), (1, 2, 3), (2, 3)])
        bricks = [f"node{n}:/b/{self.count}" for n in numbers]
        self.pool.volume(
            f"v{self.count}",
            *bricks,
            force=True,
            **({"replica": len(bricks)} if len(bricks) > 1 else {}),
        )

    def rename(self) -> None:
        peer = self.pool.view().peer(peer_id(self.chance.randint(1, 3)))
        assert peer is not None
        self.pool.store(
            model.peer_key(peer.id),
            msgspec.structs.replace(peer, hostname=f"new{self.pool.state.revision}"),
        )

    def options(self) -> None:
        self.pool.store(
            model.GLOBAL_OPTIONS,
            model.GlobalOptions(options={"cluster.op-version": str(self.pool.state.revision)}),
        )

    def start(self, volume: model.Volume) -> None:
        self.put(volume, state=model.VolumeState.STARTED)

    def stop(self, volume: model.Volume) -> None:
        self.put(volume, state=model.VolumeState.STOPPED)

    def set(self, volume: model.Volume) -> None:
        self.put(volume, options={"cluster.self-heal-daemon": self.chance.choice(["on", "off"])})

    def delete(self, volume: model.Volume) -> None:
        self.put(volume, state=model.VolumeState.STOPPED)
        self.left()
        self.pool.do("volume-delete", None, volume=volume.name)

    def leave(self, volume: model.Volume) -> None:
        """Keep a removed local brick running for clients that still use it."""
        path = f"/left/{self.pool.state.revision}"
        self.pool.store(
            model.brick_key(peer_id(ME), path),
            model.BrickClaim(volume=volume.name, brick="b", leaving=True),
        )

    def left(self) -> None:
        """Drop the removed bricks for good. Commands never see them outside a transaction."""
        for path in self.pool.view().bricks_of(peer_id(ME)).leaving:
            self.pool.commit(
                make_commit(self.pool.state, (), (delete(model.brick_key(peer_id(ME), path)),))
            )

    def put(self, volume: model.Volume, **fields: Any) -> None:
        self.pool.store(model.volume_key(volume.name), msgspec.structs.replace(volume, **fields))


@pytest.mark.parametrize("remembered", [10_000, 20])
@pytest.mark.parametrize("seed", range(5) if LONG else [1])
def test_the_cached_result_equals_a_fresh_one_after_any_number_of_changes(
    seed: int, remembered: int
) -> None:
    """`remembered` is the number of events that the store keeps.

    If more have happened, all volumes are examined.
    """
    changes, jobs = VolumeChanges(seed), Jobs()
    changes.pool.history = History(changes.pool.state.revision, remembered)
    remembering, ran = desired_of(known_to(changes.pool), jobs), 0
    for _ in range(200 if LONG else 80):
        for _ in range(changes.chance.choice([1, 1, 2, 10])):
            changes.step()
        bricks, services = remembering.look()
        assert (bricks, services) == desired_of(known_to(changes.pool), Jobs()).look()
        view = changes.pool.view()
        here = {v.name for v in view.volumes()} & set(view.bricks_of(peer_id(ME)).volumes)
        assert jobs.known == here, "rebalances know the volumes of this peer, and no others"
        ran += bool(bricks and services)
    assert ran > 10


def test_an_interrupted_update_is_repeated(monkeypatch: pytest.MonkeyPatch) -> None:
    changes = VolumeChanges(0)
    for number in range(2):
        changes.pool.volume(f"v{number}", f"node{ME}:/b/{number}", force=True)
        changes.start(changes.pool.view().volumes()[-1])
    desired = desired_of(known_to(changes.pool), Jobs())
    assert len(desired.look()[0]) == 2
    for volume in changes.pool.view().volumes():
        changes.stop(volume)
    with monkeypatch.context() as broken, pytest.raises(OSError):
        broken.setattr(DesiredProcesses, "_part", fail)
        desired.look()
    assert desired.look()[0] == []


def fail(*_: object) -> None:
    raise OSError


def test_a_replaced_store_is_read_again_in_full() -> None:
    """This happens when the peer joins another pool, where the same revision may be a different
    state.
    """
    changes = VolumeChanges(0)
    changes.pool.volume("v", f"node{ME}:/b/1", force=True)
    changes.start(changes.pool.view().volumes()[0])
    known = known_to(changes.pool)
    desired = desired_of(known, Jobs())
    assert len(desired.look()[0]) == 1
    known.store, known.cache = Pool(3), {}
    assert desired.look()[0] == []


def test_only_volumes_that_changed_are_described(monkeypatch: pytest.MonkeyPatch) -> None:
    changes, described = VolumeChanges(0), list[str]()
    for number in range(3):
        changes.pool.volume(f"v{number}", f"node{ME}:/b/{number}", force=True)
        changes.start(changes.pool.view().volumes()[-1])
    desired, describe = desired_of(known_to(changes.pool), Jobs()), Describer.describe

    def noted(describer: Describer, volume: model.Volume) -> Description:
        described.append(volume.name)
        return describe(describer, volume)

    monkeypatch.setattr(Describer, "describe", noted)
    for changed in (["v0", "v1", "v2"], ["v1"], []):
        for name in changed[:1]:
            changes.put(
                changes.pool.view().volumes()[int(name[1:])], options={"auth.allow": "1.2.3.4"}
            )
        described.clear()
        desired.look()
        assert described == changed
