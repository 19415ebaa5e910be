"""The commands that clear stuck transactions: resume, abort and forget."""

import msgspec
import pytest
from peers_kit import refused
from pool_kit import Pool, World, broken, peer_id

from gd2raft.core import model
from gd2raft.core.plan import Change, make_commit
from gd2raft.core.transactions.phases import Leftover

pytestmark = pytest.mark.fast


def stuck(pool: Pool) -> str:
    world = World(
        pool.state, lambda step, undo: broken(step) if step.peer_id == peer_id(2) else None
    )
    assert (
        pool.do("volume-create", world, name="v", bricks=["node1:/b/1", "node2:/b/1"]).outcome
        == "stuck"
    )
    [(key, _)] = pool.state.list(model.TRANSACTIONS)
    return key.removeprefix(model.TRANSACTIONS)


@pytest.mark.parametrize(
    "command", ["transaction-resume", "transaction-abort", "transaction-forget"]
)
def test_an_unknown_transaction_is_not_found(command: str) -> None:
    for name in ("nope", "", "x" * 100_000):
        assert refused(Pool(), command, transaction=name).http == 404


def test_forget_drops_only_the_leftovers_of_the_given_finished_transaction() -> None:
    pool = Pool()
    for identity in ("one", "another"):
        for number in (1, 2):
            left = Leftover(transaction=identity, command="volume-create", since=1.0, undo=())
            key = model.leftovers_prefix(peer_id(number)) + identity
            pool.commit(make_commit(pool.state, (), (Change(key, msgspec.to_builtins(left)),)))
    assert pool.do("transaction-forget", None, transaction="one").outcome == "done"
    left_keys = [key for key, _ in pool.state.list(model.LEFTOVERS) if key.count("/") == 2]
    assert [key.rsplit("/")[-1] for key in left_keys] == ["another", "another"]
    assert refused(pool, "transaction-forget", transaction="one").http == 404


def test_an_unfinished_transaction_cannot_be_forgotten() -> None:
    pool = Pool()
    error = refused(pool, "transaction-forget", transaction=stuck(pool))
    assert "has not ended; its phase is stuck" in error.message and "abort" in error.hint


def test_a_stuck_transaction_can_be_resumed() -> None:
    pool = Pool()
    identity = stuck(pool)
    assert pool.do("transaction-resume", None, transaction=identity).outcome == "done"
    resumed = pool.resumed(identity)
    assert resumed is not None and resumed[0].record.phase.value == "undoing"


def test_a_running_transaction_cannot_be_resumed() -> None:
    pool = Pool()
    life = pool.life("volume-create", "t", name="v", bricks=["node2:/b/1"])
    pool.commit(life.start().commit)  # type: ignore[union-attr]
    error = refused(pool, "transaction-resume", transaction="t")
    assert "is not stuck; its phase is preparing" in error.message and "abort" in error.hint
