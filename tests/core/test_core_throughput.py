"""Bytes that clients wrote are counted once, however many bricks stored them."""

import pytest

from gd2raft.core import model
from gd2raft.core.monitoring.clients.throughput import Load, of_volume, rate

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(("kind", "counts", "written"), [
    ("DISTRIBUTE", {}, 30), ("REPLICATE", {}, 10), ("DISPERSE", {"disperse_count": 3, "redundancy_count": 1}, 20),
])  # fmt: skip
def test_ten_bytes_written_to_each_of_three_bricks_are_counted_by_volume_type(
    kind: str, counts: dict, written: int
) -> None:
    bricks = tuple(model.Brick(id=name, peer_id=name, path="/b", index=0) for name in "abc")
    subvol = model.Subvolume(type=model.SubvolumeType[kind], bricks=bricks, **counts)
    volume = model.Volume(
        id="v",
        name="v",
        state=model.VolumeState.STARTED,
        username="u",
        password="p",
        subvols=(subvol,),
    )
    assert of_volume(volume, dict.fromkeys("abc", Load(1, 10, 2, 5))) == (3, written, 6, 15)


def test_a_brick_whose_counters_were_reset_has_no_rate() -> None:
    assert rate(Load(0, 10, 2, 9), Load(0, 40, 4, 8), 2) == (0, 15, 1, 0)
    assert rate(Load(0, 10, 2, 9), Load(), 2) is None
