"""docs/design/transactions.md matches the code."""

import re
from pathlib import Path

import pytest

from gd2raft.core.plan import LOCK_WAIT_S
from gd2raft.core.pool.liveness import LEASE_S
from gd2raft.core.transactions.phases import POSSIBLE, Phase
from gd2raft.rpc.limits import RpcLimits
from gd2raft.transaction import driver, undo_worker

pytestmark = pytest.mark.fast

ROOT = Path(__file__).resolve().parents[2]
TEXT = (ROOT / "docs" / "design" / "transactions.md").read_text()


def test_every_phase_can_be_entered_and_left() -> None:
    assert {new for _, new in POSSIBLE} >= set(Phase)
    assert {old for old, _ in POSSIBLE} >= set(Phase)


def test_a_committed_transaction_is_never_undone() -> None:
    assert {new for old, new in POSSIBLE if old is Phase.COMPLETING} == {Phase.COMPLETING, None}


@pytest.mark.parametrize(
    ("pattern", "value"),
    [
        (r"waits up to (\d+) s for a held lock", LOCK_WAIT_S),
        (r"down after (\d+) s offline", LEASE_S),
        (r"exceeds its (\d+) s deadline", driver.COMMIT_TIMEOUT_S),
        (r"it retries every (\d+) s", undo_worker.RETRY_S),
        (r"last ([\d,]+) answers", driver.RESULTS_KEPT),
        (r"until it notices \((\d+) s\)", LEASE_S),
        (r"closed after (\d+) s of silence", RpcLimits().dead_after_s),
    ],
)
def test_the_numbers_in_the_text_match_the_code(pattern: str, value: float) -> None:
    found = re.search(pattern, " ".join(TEXT.split()))
    assert found is not None
    assert float(found[1].replace(",", "")) == value


def test_tests_that_the_text_names_exist() -> None:
    for file in re.findall(r"`(tests/\S+\.py)`", TEXT):
        assert (ROOT / file).exists(), file
