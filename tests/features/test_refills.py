"""The measurement of a refill, and the cases in which self-heal keeps glusterd's defaults."""

import random
import uuid
from pathlib import Path

import pytest
from msgspec.structs import replace
from pool_kit import Pool

from gd2raft.core import model
from gd2raft.core.copies import refills
from gd2raft.core.copies.refills import Refill, Refills
from gd2raft.core.options import heal_tuning
from gd2raft.core.volumes.brick_layout import INDEX, handle_of
from gd2raft.features.refill import progress, sampling
from gd2raft.features.refill.sampling import Tally
from gd2raft.gluster.volgen_input import Describer
from gd2raft.rest.v1.options import volume_options
from gd2volgen.graph import shd_graph
from gd2volgen.tables import option_table_of

pytestmark = pytest.mark.fast

GIB = 1 << 30
NEW = Refill(brick="b", peer_id="p", epoch=0)
UNTUNED = (None, None)


def create(brick: Path, number: int, data: bytes = b"data") -> str:
    gfid = str(uuid.UUID(int=random.Random(number).getrandbits(128)))
    (handle := brick / handle_of(gfid)).parent.mkdir(parents=True, exist_ok=True)
    handle.write_bytes(data)
    (brick / str(number)).hardlink_to(handle)
    return gfid


def test_a_file_is_done_when_the_new_brick_has_it_and_no_heal_is_pending(tmp_path: Path) -> None:
    source, new = tmp_path / "source", tmp_path / "new"
    gfids = [create(source, number) for number in range(5)]
    (source / "4").unlink()  # Self-heal never copies a file without a name.
    (source / INDEX).mkdir(parents=True)
    (source / INDEX / gfids[1]).touch()
    for number, data in enumerate((b"data", b"old!", b"")):
        create(new, number, data)
    sample = sampling.sample(str(source))
    assert sample.scale == 1
    assert sampling.tally(str(new), sample.files) == Tally(
        files=4, files_created=3, files_done=1, size=16, size_done=8, size_outdated=4
    )


def test_a_large_brick_is_estimated_from_a_sample(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(sampling, "FILES_MAX", 100)
    for number in range(300):
        create(tmp_path, number)
    sample = sampling.sample(str(tmp_path))
    assert len(sample.files) == sampling.FILES_MAX
    assert len(sample.files) * sample.scale == pytest.approx(300, rel=0.2)


def after(*tallies: Tally, every_s: float = 100.0, healing: bool = True) -> Refill:
    refill = NEW
    for number, tally in enumerate(tallies):
        refill = progress.advance(refill, tally, 1.0, number * every_s, healing=healing)
    return refill


def images(done: int, outdated: int = 0) -> Tally:
    return Tally(10, done + outdated, done, 10 * GIB, (done + outdated) * GIB, outdated * GIB)


def test_the_progress_never_goes_backwards() -> None:
    assert after(images(0), images(4), images(3)) == after(images(0), images(4))


def test_the_remaining_time_follows_the_recent_speed() -> None:
    assert progress.time_left_s(after(images(0)), 100.0) is None
    assert progress.time_left_s(after(images(0), images(2)), 100.0) == 400
    slower = after(images(0), images(5), images(6), every_s=1000.0)
    assert progress.time_left_s(slower, 2000.0) == pytest.approx(4000, abs=1)


def test_a_refill_ends_only_when_the_sample_and_the_heal_index_agree() -> None:
    assert not after(images(0), healing=False).finished
    assert not after(images(10)).finished and after(images(10)).fraction < 1
    assert after(images(10), healing=False).finished


def test_outdated_files_are_not_copied_whole() -> None:
    assert after(images(0), images(9)).copies_whole
    assert not after(images(9)).copies_whole, "the brick has returned with its data"
    assert not after(images(0), images(1, outdated=8)).copies_whole, "it has had an outage"


def two_sets(options: dict[str, str], **layout: int) -> tuple[Pool, model.Volume]:
    pool = Pool(3)
    pool.volume("v", *(f"node{n}:/b/{number}" for number in (0, 1) for n in (1, 2, 3)), **layout)
    return pool, replace(pool.view().volume("v"), options=options)


@pytest.mark.parametrize(
    ("layout", "options", "threads"),
    [
        ({"replica": 3}, {}, "64"),
        ({"disperse": 3}, {}, "64"),
        ({"replica": 3}, {heal_tuning.LEAST_THREADS: "1"}, "1"),
        ({"replica": 3}, {"features.read-only": "on"}, None),
        ({}, {}, None),
    ],
)
def test_bricks_get_more_threads_unless_they_may_be_a_secondary(layout, options, threads) -> None:
    tuned = heal_tuning.for_brick(two_sets(options, **layout)[1])
    assert tuned.options.get(heal_tuning.LEAST_THREADS) == threads


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, ("full", "2")),
        (
            {"cluster.data-self-heal-algorithm": "diff", "cluster.shd-max-threads": "1"},
            ("diff", "1"),
        ),
        ({heal_tuning.LEAST_THREADS: "1"}, ("full", None)),
    ],
)
def test_only_the_source_is_tuned_and_only_for_the_refilled_set(options, expected) -> None:
    pool, volume = two_sets(options, replica=2, arbiter=1)
    new, source, arbiter = volume.subvols[1].bricks
    refill = Refill(brick=new.id, peer_id=new.peer_id, epoch=new.epoch, copies_whole=True)
    pool.store(refills.PROGRESS + "v", Refills(bricks=(refill,)))

    def tuning(brick: model.Brick) -> list[tuple[str | None, str | None]]:
        described = Describer(pool.view(), brick.peer_id, "/state").describe(volume)
        graph = shd_graph(described, None, heal_tuning.for_sets(pool.view(), volume, brick.peer_id))
        sets = (block.options for block in graph if block.type == "cluster/replicate")
        return [(s.get("data-self-heal-algorithm"), s.get("shd-max-threads")) for s in sets]

    plain = expected if "cluster.shd-max-threads" in options else UNTUNED
    assert tuning(source) == [plain, expected]
    assert tuning(new) == tuning(arbiter) == [plain, plain]


def test_volume_get_shows_the_defaults_that_are_in_effect() -> None:
    pool, volume = two_sets({}, replica=3)
    moved = replace(volume, job="a rebalance")
    shown = volume_options(option_table_of(100000), pool.view(), moved)
    changed = {o.name: o.value for o in shown if not o.modified and o.value != o.default_value}
    assert changed == {heal_tuning.LEAST_THREADS: "64", "cluster.lookup-optimize": "off"}
