"""An empty replica loses its protective mark only if no other replica could take it for a source."""

from __future__ import annotations

import asyncio

import pytest
from pool_kit import Pool

from gd2raft.healing import new_replicas

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("accused_by_second", "accused_by_third", "expected"),
    [
        pytest.param([0], [0], True, id="both accuse it"),
        pytest.param([], [], False, id="none accuses it"),
        pytest.param([0], [], False, id="one does not"),
        pytest.param([0, 2], [], True, id="that one is new too"),
        pytest.param([0], None, False, id="one does not answer"),
        pytest.param([0, 2], None, False, id="a new one does not answer"),
    ],
)
def test_every_possible_source_must_be_known_to_accuse_the_new_replica(
    monkeypatch, accused_by_second, accused_by_third, expected
):
    volume = Pool(3).volume("v", "node1:/b", "node2:/b", "node3:/b", replica=3)
    bricks = list(volume.bricks())

    async def root_marks(context, brick):
        accused = accused_by_second if brick == bricks[1] else accused_by_third
        if accused is None:
            return None
        return tuple(volume.pending_name(bricks[position]) for position in accused)

    monkeypatch.setattr(new_replicas, "_root_marks", root_marks)
    assert asyncio.run(new_replicas._is_accused(None, volume, bricks[0])) == expected
