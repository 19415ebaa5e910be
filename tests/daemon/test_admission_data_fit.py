"""A command is refused if it would make the files on a volume's bricks unreadable."""

from typing import Any

import pytest
from msgspec.structs import replace
from shapes_kit import Initiator, shaped

from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.volumes.stored_format import StoredFile, Traces
from gd2raft.daemon.admission import data_fit
from gd2raft.extension.admission import Review

pytestmark = pytest.mark.fast
SHARD = "features.shard"
SHARDED = shaped(options={SHARD: "on"})
UNSHARD = VolumeSet(volume="v", options={SHARD: "off"})
RESET_ALL = VolumeReset(volume="v", all=True)
REUSE = {"reuse-bricks": True}
SHARDS = Traces(sharded=True)


def peer(*traces: Traces) -> Initiator:
    return Initiator(data_fit.ENTRIES, dict(enumerate(traces, 1)))


def create(initiator: Initiator, volume: model.Volume | None = None, **fields: Any) -> Review:
    return initiator.review(VolumeCreate(name="v", **fields), None, volume or shaped())


@pytest.mark.parametrize("fields", [{"force": True}, {"flags": REUSE}])
def test_used_bricks_of_another_type_are_refused(fields):
    fragments = Traces(has_names=True, files={"g": StoredFile(1, (3, 1))})
    with pytest.raises(Refused, match="node2:/b2 holds fragments"):
        create(peer(Traces(), fragments, Traces()), **fields)


@pytest.mark.parametrize("fields", [{}, {"size": 1 << 30, "force": True}])
def test_bricks_that_cannot_be_used_ones_are_not_read(fields):
    initiator = peer(SHARDS)
    assert create(initiator, **fields).warnings == [] and initiator.asked == []


def test_empty_bricks_cause_no_warning():
    assert create(peer(Traces(), Traces(), Traces()), flags=REUSE).warnings == []
    assert create(peer(), force=True).warnings == []


def test_reused_bricks_that_cannot_be_read_are_named():
    first, _ = create(peer(Traces(), Traces(unsampled=True)), flags=REUSE).warnings
    assert "node2:/b2" in first and "node3:/b3" in first and "node1" not in first


def test_shards_on_reused_bricks_turn_sharding_on():
    initiator = peer(Traces(), Traces(), SHARDS)
    assert create(initiator, force=True).request == VolumeCreate(
        name="v", force=True, has_shards=True
    )
    assert create(initiator, SHARDED, force=True).request == VolumeCreate(name="v", force=True)
    with pytest.raises(Refused, match=f"the request turns {SHARD} off"):
        create(initiator, shaped(options={SHARD: "off"}), force=True)
    unsharded = create(peer(Traces(has_names=True)), force=True)
    assert unsharded.request == VolumeCreate(name="v", force=True)


@pytest.mark.parametrize("request_", [UNSHARD, VolumeReset(volume="v", options=(SHARD,))])
def test_sharding_stays_on_while_any_brick_has_shards(request_):
    initiator = peer(Traces(), Traces(), SHARDS)
    with pytest.raises(Refused, match="holds sharded files") as raised:
        initiator.review(request_, SHARDED, shaped())
    assert raised.value.code == "format-mismatch"
    assert all(query["existing"] for query in initiator.asked), "a lost disk is not an empty one"
    assert initiator.review(request_, SHARDED, SHARDED).warnings == []
    assert initiator.review(request_, shaped(), shaped()).warnings == []


def test_sharding_stays_on_while_too_few_bricks_answer():
    with pytest.raises(Refused, match="unknown whether there are shards on node2:/b2") as raised:
        peer(Traces()).review(UNSHARD, SHARDED, shaped())
    assert raised.value.code == "format-unknown"
    (warning,) = peer(Traces(), Traces()).review(UNSHARD, SHARDED, shaped()).warnings
    assert "no shards were found" in warning
    never_started = replace(SHARDED, state=model.VolumeState.CREATED)
    assert peer().review(UNSHARD, never_started, shaped()).warnings == []


def test_a_reset_of_all_options_leaves_sharding_on():
    initiator = peer(SHARDS)
    assert initiator.review(RESET_ALL, shaped(), shaped()).warnings == []
    (warning,) = initiator.review(RESET_ALL, SHARDED, SHARDED).warnings
    assert warning.endswith(f"they stay set: {SHARD}")
