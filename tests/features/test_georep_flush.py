"""Which replies of a secondary's peers make a batch of changes durable."""

import pytest

from gd2raft.core import model
from gd2raft.features.georep.flush import PeerFlushed, failures
from gd2raft.queries.kind import Replies

Type = model.SubvolumeType
FLUSHED, REBOOTED = PeerFlushed("first"), PeerFlushed("second")


@pytest.mark.parametrize(
    ("kind", "replies", "lacking"),
    [
        (Type.REPLICATE, {"a": FLUSHED, "b": FLUSHED}, ""),
        (Type.REPLICATE, {"a": FLUSHED, "b": REBOOTED, "c": FLUSHED}, ""),
        (Type.REPLICATE, {"a": FLUSHED, "b": REBOOTED}, "bc"),
        (Type.REPLICATE, {"a": FLUSHED, "b": PeerFlushed("first", {"b": "I/O error"})}, "bc"),
        (Type.DISTRIBUTE, dict.fromkeys("abc", FLUSHED), ""),
        (Type.DISTRIBUTE, {"a": FLUSHED, "b": REBOOTED, "c": FLUSHED}, "b"),
    ],
)
def test_a_quorum_of_bricks_must_have_flushed_without_a_reboot(
    kind: model.SubvolumeType, replies: dict[str, PeerFlushed], lacking: str
) -> None:
    bricks = tuple(
        model.Brick(id=name, peer_id=name, path="/b", index=n) for n, name in enumerate("abc")
    )
    volume = model.Volume(
        id="1",
        name="w",
        state=model.VolumeState.STARTED,
        username="",
        password="",
        subvols=(model.Subvolume(type=kind, bricks=bricks),),
    )
    found = failures(volume, Replies(tuple(replies), replies, {}), dict.fromkeys("abc", "first"))
    assert "".join(brick.id for brick, _ in found) == lacking
