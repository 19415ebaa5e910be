"""A volume with 999 bricks on 1,000 peers stays within the limits of commits and messages."""

import hashlib
import uuid
from collections.abc import Callable
from typing import Any

import msgspec
import pool_kit
import pytest
from pool_kit import Pool, World

import gd2volgen
from gd2raft.core import model
from gd2raft.core.copies.heal_sets import healed_on
from gd2raft.core.kv import Commit, Result, check_limits
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Condition
from gd2raft.core.monitoring.volumes import heal_questions
from gd2raft.core.plan import Ids, Step
from gd2raft.core.transactions.phases import StepProblem
from gd2raft.gluster.volgen_input import Describer
from gd2raft.rpc.fields import PAYLOAD_BYTES_MAX

pytestmark = pytest.mark.system

PEERS, BRICKS = 1000, 999


def scattered(text: str) -> str:
    """Return an id that compresses as badly as a random one."""
    return str(uuid.UUID(bytes=hashlib.sha256(text.encode()).digest()[:16], version=4))


class Limited(Pool):
    """Refuses a commit that the real store would refuse."""

    def commit(self, commit: Commit) -> Result:
        check_limits(commit)
        return super().commit(commit)

    def ids(self) -> Ids:
        return Ids(lambda: scattered(f"id {next(self._numbers)}"), 1000.0)

    def done(self, name: str, /, **fields: Any) -> None:
        assert self.do(name, **fields).outcome == "done"


@pytest.fixture
def pool(monkeypatch: pytest.MonkeyPatch) -> Limited:
    monkeypatch.setattr(pool_kit, "peer_id", lambda number: scattered(f"peer {number}"))
    monkeypatch.setattr(pool_kit, "host", lambda number: f"storage-{number:04}.site.example.com")
    monkeypatch.setattr(pool_kit, "check_invariants", lambda pool: None)  # They take seconds here.
    return Limited(PEERS)


def bricks(directory: str = "/srv/gluster/disk-01/archive/brick") -> list[str]:
    return [f"{pool_kit.host(number)}:{directory}" for number in range(1, BRICKS + 1)]


def everywhere(pool: Pool, kind: str, problem: Callable[[Step], StepProblem]) -> World:
    """Return a world in which this step and every undo fail, with errors of a realistic length."""

    def fails(step: Step, undo: bool) -> StepProblem | None:
        wordy = msgspec.structs.replace(problem(step), error="it does not answer; " * 15)
        return wordy if undo or step.kind == kind else None

    return World(pool.state, fails)


def test_the_volume_can_be_created_inspected_changed_and_deleted(pool: Limited) -> None:
    volume = pool.volume("archive", *bricks(), replica=3)
    pool.done("volume-start", volume="archive")
    pool.done("volume-set", volume="archive", options={"performance.cache-size": "48MB"})

    peer = pool_kit.peer_id(500)
    description = Describer(pool.view(), peer, "/var/lib/gd2raft").describe(volume)
    assert len(gd2volgen.client_volfile(description, True)) < PAYLOAD_BYTES_MAX
    heals = gd2volgen.shd_volfile(description, healed_on(volume, peer))
    assert heals.count("type protocol/client") == 3
    assert "volume archive-replicate-166\n" in heals

    pool.done("volume-stop", volume="archive")
    pool.done("volume-delete", volume="archive")
    assert not pool.list(model.VOLUMES)


def test_health_asks_only_the_sets_of_a_wide_volume_that_are_healing(pool: Limited) -> None:
    volume = pool.volume("archive", *bricks()[:60], replica=3)
    source = volume.subvols[7].bricks[1]
    pending = Condition(code="HEAL_PENDING", name=source.path, volume="archive", brick=source.id)
    pool.store(conditions.key_of(source.peer_id), conditions.Conditions(found=(pending,)))
    asked = heal_questions.healing_peers(model.View(pool.state), volume)
    assert asked == [brick.peer_id for brick in volume.subvols[7].bricks]


def test_the_creation_ends_if_no_peer_answers(pool: Limited) -> None:
    world = everywhere(pool, "brick.prepare", pool_kit.unreachable)
    finish = pool.do("volume-create", world, name="archive", bricks=bricks(), replica=3)
    assert finish.outcome == "failed" and not pool.list(model.LOCKS)
    assert all(pool.list(model.leftovers_prefix(pool_kit.peer_id(n))) for n in (1, BRICKS))


def test_the_creation_can_be_recorded_as_stuck_on_every_peer(pool: Limited) -> None:
    world = everywhere(pool, "brick.prepare", pool_kit.broken)
    finish = pool.do("volume-create", world, name="archive", bricks=bricks(), replica=3)
    assert finish.outcome == "stuck"
    resumed, _ = pool.resumed(pool.list(model.TRANSACTIONS)[0][0].removeprefix(model.TRANSACTIONS))
    assert len(resumed.plan.before[-1]) == BRICKS
