"""An empty replica loses its protective mark only if no other replica could take it for a source."""

import asyncio

import pytest
from pool_kit import Pool
from replicas_kit import Replicas

from gd2raft.brick import marks, pending_marks
from gd2raft.core.copies.entries import DIRTY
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


@pytest.mark.root
@pytest.mark.parametrize("obstacle", ["", "files", "not accused", "offline", "no self-heal"])
def test_the_mark_is_removed_only_from_an_empty_brick_that_self_heal_will_fill(
    tmp_path, monkeypatch, obstacle
):
    options = {"cluster.self-heal-daemon": "off"} if obstacle == "no self-heal" else {}
    replicas = Replicas(tmp_path, monkeypatch, sets=2, options=options)
    new = replicas.brick(1)
    pending_marks.mark_empty(new.path)
    for source in (2,) if obstacle == "not accused" else (2, 3):
        replicas.accuse(source, "", 1, (1, 1, 1))
    if obstacle == "files":
        replicas.path(1, "file").touch()
    elif obstacle == "offline":
        replicas.offline = {3}
    asyncio.run(new_replicas.prepare(replicas.context(1), replicas.volume, new))
    assert (DIRTY in marks.read(new.path)) == bool(obstacle)


def test_a_look_up_leaves_out_only_the_paths_that_are_gone(tmp_path):
    (tmp_path / "file").touch()
    too_long = "/" + "x" * 300
    paths = ["/file", "/gone", "/file/below", too_long]
    assert new_replicas.look_up(tmp_path, paths) == ["/file", too_long]
