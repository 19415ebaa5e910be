"""A peer that was offline catches up with changes of the pool's secret. A state copy has no secret."""

import pytest

from gd2raft.core import model, plan
from gd2raft.core.kv import KeyValueState, Operation
from gd2raft.core.security import secret_rotation
from gd2raft.core.security.secret_rotation import Change, key_of, latest

pytestmark = pytest.mark.fast


def test_a_peer_that_missed_two_changes_has_the_secret_of_the_others() -> None:
    state = KeyValueState()
    view = model.View(state)
    secrets = ["5e" * 32]
    assert latest(view, secrets[0]) == secrets[0]
    for salt in ("a", "b"):
        record = Change(salt=salt)
        commit = plan.make_commit(state, (), (plan.put(view, key_of(secrets[-1]), record),))
        state.apply(Operation(commit=commit))
        secrets.append(latest(view, secrets[-1]))
    assert len(set(secrets)) == 3
    assert {latest(view, secret) for secret in secrets} == {secrets[-1]}
    assert latest(view, "00" * 32) == "00" * 32, "one that an administrator has written stays"
    stored = b"".join(item.value for _, item in state.list(secret_rotation.CHANGES))
    assert not any(secret.encode() in stored for secret in secrets)
