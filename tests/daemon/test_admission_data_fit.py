"""A command is refused if it would make the files on a volume's bricks unreadable."""

from typing import Any

import pytest
from msgspec.structs import asdict, replace
from pool_kit import peer_id
from shapes_kit import Initiator, shaped

from gd2raft.commands.volume_create import SHARDS_FOUND, VolumeCreate
from gd2raft.core import model
from gd2raft.core.plan import Plan, Refused, put
from gd2raft.core.volumes.stored_format import StoredFile, Traces
from gd2raft.daemon.admission import data_fit
from gd2raft.daemon.admission.runner import MissingFact

pytestmark = pytest.mark.fast
SHARD = "features.shard"
SHARDED = shaped(options={SHARD: "on"})
REUSE = {"reuse-bricks": True}
SHARDS = Traces(sharded=True)


class Examiner(Initiator):
    peer_id = peer_id(1)

    def online(self) -> frozenset[str]:
        return frozenset(self.pool.online)

    def change(self, before: model.Volume, after: model.Volume) -> list[str]:
        self.pool.store(model.volume_key("v"), before)
        return self.check(Plan(changes=(put(self.view(), model.volume_key("v"), after),)))


def peer(*traces: Traces) -> Examiner:
    return Examiner(data_fit.RULES, dict(enumerate(traces, 1)))


def create(initiator: Examiner, **fields: Any) -> list[str]:
    """Return the warnings of a command that creates a volume with three copies."""
    request = VolumeCreate(
        name="v", bricks=[f"node{n}:/b{n}" for n in (1, 2, 3)], replica=3, **fields
    )
    try:
        return initiator.check(initiator.pool.plan("volume-create", **asdict(request)))
    except MissingFact as missing:
        request = missing.added_to(request)
    return initiator.check(initiator.pool.plan("volume-create", **asdict(request)))


@pytest.mark.parametrize("fields", [{"force": True}, {"flags": REUSE}])
def test_used_bricks_of_another_type_are_refused(fields):
    fragments = Traces(has_names=True, files={"g": StoredFile(1, (3, 1))})
    with pytest.raises(Refused, match="node2:/b2 holds fragments"):
        create(peer(Traces(), fragments, Traces()), **fields)


def test_bricks_that_cannot_be_used_ones_are_not_read():
    initiator = peer(SHARDS)
    assert create(initiator) == [] and initiator.asked == []


def test_empty_bricks_cause_no_warning():
    assert create(peer(Traces(), Traces(), Traces()), flags=REUSE) == []
    assert create(peer(), force=True) == []


def test_a_forced_create_reads_each_brick_once():
    initiator = peer(Traces(), Traces(has_names=True), Traces())
    create(initiator, force=True)
    assert sorted(query["path"] for query in initiator.asked) == ["/b1", "/b2", "/b3"]


def test_a_fact_that_the_request_already_states_is_a_refusal():
    missing = MissingFact("has_shards", "why", hint="", code="format-mismatch")
    completed = missing.added_to(VolumeCreate(name="v"))
    with pytest.raises(Refused, match="why"):
        missing.added_to(completed)


def test_reused_bricks_that_cannot_be_read_are_named():
    first, _ = create(peer(Traces(), Traces(unsampled=True)), flags=REUSE)
    assert "node2:/b2" in first and "node3:/b3" in first and "node1" not in first


def test_shards_on_reused_bricks_turn_sharding_on():
    initiator = peer(Traces(), Traces(), SHARDS)
    assert SHARDS_FOUND in create(initiator, force=True)
    assert SHARDS_FOUND not in create(initiator, options={SHARD: "on"}, force=True)
    with pytest.raises(Refused, match=f"the request turns {SHARD} off"):
        create(initiator, options={SHARD: "off"}, force=True)
    assert SHARDS_FOUND not in create(peer(Traces(has_names=True)), force=True)


@pytest.mark.parametrize("after", [shaped(), shaped(options={SHARD: "off"})])
def test_sharding_stays_on_while_any_brick_has_shards(after):
    initiator = peer(Traces(), Traces(), SHARDS)
    with pytest.raises(Refused, match="holds sharded files") as raised:
        initiator.change(SHARDED, after)
    assert raised.value.code == "format-mismatch"
    assert all(query["existing"] for query in initiator.asked), "a lost disk is not an empty one"
    assert initiator.change(SHARDED, SHARDED) == []
    assert initiator.change(shaped(), after) == []


def test_sharding_stays_on_while_too_few_bricks_answer():
    with pytest.raises(Refused, match="unknown whether there are shards on node2:/b2") as raised:
        peer(Traces()).change(SHARDED, shaped())
    assert raised.value.code == "format-unknown"
    (warning,) = peer(Traces(), Traces()).change(SHARDED, shaped())
    assert "no shards were found" in warning
    never_started = replace(SHARDED, state=model.VolumeState.CREATED)
    assert peer().change(never_started, shaped()) == []


def test_a_reset_of_all_options_leaves_sharding_on():
    initiator = peer(SHARDS)
    initiator.pool.store(model.volume_key("v"), SHARDED)
    (warning,) = initiator.check(initiator.pool.plan("volume-reset", volume="v", all=True))
    assert warning.endswith(f"they stay set: {SHARD}")
