"""The op-version of the pool only rises, and no higher than every peer can follow."""

import pytest
from peers_kit import found
from pool_kit import Pool, peer_id, peer_record

from gd2raft.commands.old_daemons import explain_old_leader
from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.pool import feature_levels
from gd2raft.daemon.registry import abilities

pytestmark = pytest.mark.fast
NEWER = model.OP_VERSION + 5


def refusal(pool: Pool, value: object, name: str = "cluster.op-version") -> str:
    with pytest.raises(Refused) as caught:
        pool.plan("cluster-set", options={name: str(value)})
    return caught.value.message


def op_version(pool: Pool) -> int:
    cluster = pool.view().cluster()
    assert cluster is not None
    return cluster.op_version


def upgraded(*numbers: int) -> Pool:
    pool = Pool(3)
    for number in numbers:
        pool.store(model.peer_key(peer_id(number)), peer_record(number, op_version_max=NEWER))
    return pool


@pytest.mark.parametrize("value", [1, model.OP_VERSION - 1, model.OP_VERSION])
def test_setting_a_lower_or_equal_op_version_is_refused(value: int) -> None:
    assert "is not higher than the pool's" in refusal(Pool(3), value)


def test_an_op_version_that_one_peer_does_not_support_is_refused() -> None:
    message = refusal(upgraded(1, 2), NEWER)
    assert (
        f"higher than {model.OP_VERSION}, the highest that all peers support: peer node3 supports up to {model.OP_VERSION}"
        in message
    )


def test_raising_the_op_version_and_the_join_of_an_older_peer_exclude_each_other() -> None:
    pool = upgraded(1, 2, 3)
    joining = {"addresses": ["node9"], "found": found(9)}
    rising = {"options": {"cluster.op-version": str(NEWER)}}
    locks = [
        set(pool.plan(name, **fields).locks)
        for name, fields in (("peer-add", joining), ("cluster-set", rising))
    ]
    assert set.intersection(*locks) == {"op-version"}
    newer = {"addresses": ["node9"], "found": found(9, op_version_max=NEWER)}
    assert pool.plan("peer-add", **newer).locks == (f"peer/{peer_id(9)}",), (
        "one that follows keeps nothing from rising"
    )
    assert pool.plan("cluster-set", options={"cluster.server-quorum-ratio": "60"}).locks == (
        "options",
    )


@pytest.mark.parametrize("name", ["cluster.op-version", "op-version"])
def test_the_op_version_rises_when_every_peer_supports_it(name: str) -> None:
    pool = upgraded(1, 2, 3)
    assert pool.do("cluster-set", None, options={name: str(NEWER)}).outcome == "done"
    assert op_version(pool) == NEWER
    assert "cluster.op-version" not in pool.view().global_options(), (
        "it is a fact of the pool, not an option beside it"
    )


def test_a_daemon_below_the_feature_level_cannot_join_and_keeps_the_level_from_rising() -> None:
    level = feature_levels.FEATURE_LEVEL
    newest = (f"feature-level={level + 1}",)
    pool = Pool(0)
    pool.store(model.peer_key(peer_id(1)), peer_record(1, steps=newest))
    joining = {"addresses": ["node9"], "found": found(9)}
    assert "op-version" in pool.plan("peer-add", **joining).locks
    pool.store(model.CLUSTER, model.Cluster(id="c", feature_level=level + 1))
    with pytest.raises(Refused, match=f"level {level}, but the pool is at level {level + 1}"):
        pool.plan("peer-add", **joining)
    newer = {"addresses": ["node9"], "found": found(9, steps=newest)}
    assert "op-version" not in pool.plan("peer-add", **newer).locks


def test_an_old_leader_that_does_not_know_a_command_or_a_field_is_named_with_its_version() -> None:
    def explained(leader: model.Peer, code: str, message: str) -> str:
        return explain_old_leader(leader, "webhook-add", Refused(message, code=code)).message

    old, today = peer_record(2, steps=("brick.check",)), peer_record(2, steps=abilities())
    says = "peer node2 leads the pool and runs gd2raft 0.1.0, which does not support "
    unknown = ("unknown-command", "command 'webhook-add' is not known to the leader")
    field = "the request of webhook-add is malformed: Object contains unknown field `new`"
    assert explained(old, *unknown) == says + "webhook-add"
    assert explained(old, "bad-request", field) == says + "new of webhook-add"
    assert (
        explained(old, "bad-request", "nothing is given to change") == "nothing is given to change"
    )
    assert explained(today, *unknown) == unknown[1]


def of_glusterfs_11() -> Pool:
    pool = Pool(1)
    pool.store(model.peer_key(peer_id(1)), peer_record(1, op_version_max=110000))
    pool.do("cluster-set", None, options={"cluster.op-version": "110000"})
    return pool


def test_a_peer_of_glusterfs_10_joins_a_pool_of_11_only_while_that_has_no_volume() -> None:
    joining = {"addresses": ["node9"], "found": found(9)}
    empty, used = of_glusterfs_11(), of_glusterfs_11()
    assert empty.do("peer-add", None, **joining).outcome == "done"
    assert op_version(empty) == 100000
    used.volume("v", "node1:/b/v")
    with pytest.raises(Refused, match=r"node9 .* \(GlusterFS 10\), but the pool runs at 110000"):
        used.plan("peer-add", **joining)


def test_an_option_of_glusterfs_11_is_refused_with_the_peer_that_has_10() -> None:
    pool = Pool(2)
    pool.store(model.peer_key(peer_id(1)), peer_record(1, op_version_max=110000))
    pool.volume("v", "node1:/b/v")
    with pytest.raises(
        Refused, match=r"is at 100000: peer node2 supports up to 100000 \(GlusterFS 10\)"
    ):
        pool.plan("volume-set", volume="v", options={"rmdir-optimize": "off"})


def test_nfs_options_make_no_short_name_ambiguous_with_glusterfs_11() -> None:
    pool = of_glusterfs_11()
    pool.volume("v", "node1:/b/v")
    pool.do("volume-set", None, volume="v", options={"outstanding-rpc-limit": "8"})
    assert pool.view().volumes()[0].options["server.outstanding-rpc-limit"] == "8"
