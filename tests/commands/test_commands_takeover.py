"""A pool during a takeover from glusterd: what is refused meanwhile, and how the takeover ends."""

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.plan import Refused, Unavailable
from gd2raft.daemon.admission.return_to_glusterd import changed_volumes

pytestmark = pytest.mark.fast


def going(*glusterds: str, back: bool = False) -> Pool:
    pool = Pool()
    pool.store(takeover.KEY, takeover.Takeover(glusterds=glusterds, back=back))
    return pool


def test_nothing_is_changed_while_a_peer_still_runs_glusterd() -> None:
    pool = going(peer_id(2))
    with pytest.raises(Refused, match="glusterd runs on 1 peer: node2") as caught:
        takeover.check(pool.view(), "volume-create")
    assert "gd2 takeover run" in caught.value.hint


@pytest.mark.parametrize("command", ["takeover-back", "peer-edit", "transaction-abort"])
def test_commands_that_advance_the_takeover_are_allowed(command: str) -> None:
    takeover.check(going(peer_id(2)).view(), command)


def test_all_commands_work_again_once_every_peer_has_migrated() -> None:
    takeover.check(going().view(), "volume-create")


def test_the_state_is_frozen_once_the_first_peer_returns_to_glusterd() -> None:
    pool = going()
    pool.do("takeover-back", None, peer="node1")
    found = takeover.of(pool.view().reader)
    assert found == takeover.Takeover(glusterds=(peer_id(1),), back=True)
    with pytest.raises(Refused, match="back to glusterd"):
        takeover.check(pool.view(), "volume-set")


def test_an_undo_cannot_be_abandoned_halfway() -> None:
    with pytest.raises(Refused, match="some peers are still managed by glusterd: node2"):
        going(peer_id(2)).plan("takeover-finish")


def test_a_quorum_lost_during_an_undo_is_attributed_to_the_undo() -> None:
    takeover.explain(going().view().reader, Unavailable("no quorum"))
    with pytest.raises(Unavailable, match="back to glusterd") as caught:
        takeover.explain(going(peer_id(2), back=True).view().reader, Unavailable("no quorum"))
    assert caught.value.code == "no-quorum" and "gd2 takeover undo" in caught.value.hint


def test_an_undo_without_a_takeover_is_refused() -> None:
    with pytest.raises(Refused, match="was not taken over from glusterd"):
        Pool().plan("takeover-back", peer="node1")


def test_glusterd_does_not_get_a_thin_arbiter_volume_with_three_sets() -> None:
    pool = going()
    bricks = [f"node{number % 3 + 1}:/b/{number}" for number in range(6)]
    pool.volume("v", *bricks, "elsewhere:/ta", replica=2, thin_arbiter=1, force=True)
    with pytest.raises(Refused, match="thin arbiter and more than two sets"):
        pool.plan("takeover-back", peer="node1")


def test_the_return_takes_away_the_graph_that_glusterd_cannot_generate() -> None:
    pool = going()
    assert pool.volume("v", "node1:/b").safe_defaults
    pool.do("takeover-back", None, peer="node1")
    assert not pool.view().volume("v").safe_defaults


def test_the_first_return_renames_a_rebalanced_graph_and_awaits_only_its_mounts() -> None:
    pool = going()
    for name, number in ("rebalanced", 2), ("plain", 0):
        old = replace(pool.volume(name, f"node1:/{name}"), safe_defaults=False, graph_number=number)
        pool.store(model.volume_key(name), replace(old, state=model.VolumeState.STARTED))
    pool.do("takeover-back", None, peer="node1")
    assert pool.view().volume("rebalanced").graph_number == 0
    assert changed_volumes(pool.view()) == ["rebalanced"]
    pool.do("takeover-back", None, peer="node2")
    assert changed_volumes(pool.view()) == []
