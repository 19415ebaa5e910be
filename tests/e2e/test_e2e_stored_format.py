"""No reset or reuse of bricks serves stored files under settings that do not fit them."""

import os
import random
import shutil
import struct
from collections.abc import Iterator, Sequence

import pytest
from kit import checks
from kit.network import health_says, healthy
from kit.peer import Ran
from kit.pool import MakePool, Pool

from bench.rig.waiting import until
from gd2raft.brick import format_traces, heal_index
from gd2raft.brick.tree import gfid_of

pytestmark = pytest.mark.real

FILES = {"image": random.Random(0).randbytes(9 << 20)} | {
    f"file{n}": random.Random(n).randbytes(5000) for n in range(1, 12)
}
SMALL_SHARDS = {"features.shard-block-size": "4MB"}


@pytest.fixture
def shared(pool: Pool) -> Iterator[Pool]:
    yield pool
    pool.restore()


def filled(pool: Pool, **words: object) -> list[str]:
    """Create the volume `old` with FILES, and return its bricks."""
    pool.made("old", **words)
    bricks, mount = list(pool.online("old")), pool.mount("old")
    for name, data in FILES.items():
        (mount.path / "unnamed").write_bytes(data)
        (mount.path / "unnamed").rename(mount.path / name)  # This leaves link files.
    paths = [brick.partition(":")[2] for brick in bricks]
    until(lambda: not any(any(heal_index.listed(p)) for p in paths), "the writes have ended")
    mount.detach()
    return bricks


def is_intact(pool: Pool, volume: str) -> bool:
    mount = pool.mount(volume)
    try:
        return all((mount.path / name).read_bytes() == data for name, data in FILES.items())
    finally:
        mount.detach()


def reuse(pool: Pool, shape: str, bricks: Sequence[str], *more: str) -> Ran:
    words = (*shape.split(), *bricks, "force", "--reuse-bricks", *more)
    return pool[0].gd2("volume", "create", "new", *words)


def text(ran: Ran) -> str:
    return " ".join((ran.out + ran.err).split())


def refusal(ran: Ran) -> str:
    assert ran.code, text(ran)
    return text(ran)


def test_sharding_survives_every_reset_and_a_new_name(shared: Pool) -> None:
    bricks, peer = filled(shared, replica=3, group="virt", options=SMALL_SHARDS), shared[0]
    for words in (
        "set old shard off",
        "reset old features.shard force",
        "set old shard 0 --dry-run",
    ):
        assert "holds sharded files" in refusal(peer.gd2("volume", *words.split()))
    peer.gd2_done("volume", "group", "create", "flat", "features.shard", "off")
    assert "holds sharded files" in refusal(peer.gd2("volume", "set", "old", "group", "flat"))
    (file := peer.directory / "pool.yaml").write_text("volumes: {old: {options: {shard: null}}}")
    assert "holds sharded files" in refusal(peer.gd2("apply", "-f", file, "--allow-destructive"))
    peer.gd2_done("volume", "reset", "old", "group", "virt")
    assert "stay set: features.shard" in text(peer.gluster("volume", "reset", "old"))
    peer.gd2_done("volume", "reset", "old", "force")
    options = peer.volumes()["old"]["options"]
    assert options["performance.strict-write-ordering"] == "on" and "user.cifs" not in options
    assert is_intact(shared, "old")

    shared.remove("old")
    assert "turns features.shard off" in refusal(reuse(shared, "replica 3 group flat", bricks))
    said = text(reuse(shared, "replica 3", bricks))
    assert "features.shard is turned on" in said and "those are unknown" in said
    assert "holds sharded files" in refusal(peer.gd2("volume", "set", "new", "shard", "off"))
    peer.gd2_done("volume", "start", "new")
    assert is_intact(shared, "new")


def test_sharding_is_turned_off_only_if_the_bricks_show_no_sharded_file(shared: Pool) -> None:
    shared.made("old", options={"features.shard": "on"})
    mount, off = shared.mount("old"), ("volume", "set", "old", "features.shard", "off")
    with (mount.path / "thin").open("wb") as file:
        file.truncate(1 << 30)
    assert "holds sharded files" in refusal(shared[0].gd2(*off))
    (mount.path / "thin").unlink()
    mount.detach()
    shared[2].kill()
    assert "unknown whether there are shards" in refusal(shared[0].gd2(*off))
    shared[2].start().ready()
    shared.whole()
    assert "no shards were found" in text(shared[0].gd2_done(*off))


@pytest.mark.parametrize(("count", "redundancy"), [(3, 1), (6, 2)])
def test_fragments_are_reused_only_with_their_counts_and_in_their_order(
    shared: Pool, count: int, redundancy: int
) -> None:
    bricks = filled(
        shared, peers=checks.SIX[:count], disperse=count, disperse_redundancy=redundancy
    )
    shared.remove("old")
    shape = f"disperse {count} redundancy {redundancy}"
    for other in ("", "replica 3", *["disperse 6 redundancy 1"] * (count == 6)):
        assert f"fragments of a volume with {shape}" in refusal(reuse(shared, other, bricks))
    swapped = [bricks[1], bricks[0], *bricks[2:]]
    assert " ".join(bricks) in refusal(reuse(shared, shape, swapped))
    too_few = [b + "-empty" * (at < redundancy) for at, b in enumerate(bricks)]
    assert "is unknown, and another order" in text(reuse(shared, shape, too_few, "--dry-run"))
    assert ("exact reverse" in text(reuse(shared, shape, bricks))) == (count == 6)
    shared[0].gd2_done("volume", "start", "new")
    assert is_intact(shared, "new")


def test_replicas_are_reused_only_in_their_sets_and_roles(shared: Pool) -> None:
    a, b, c, d, e, f = bricks = filled(shared, peers=checks.SIX, replica=3, arbiter=1)
    shared.remove("old")
    shape = "replica 3 arbiter 1"
    assert "was not dispersed" in refusal(reuse(shared, "disperse 3 redundancy 1", bricks))
    assert "belonged to one set" in refusal(reuse(shared, "", [a, b]))
    assert "belonged to different sets" in refusal(reuse(shared, shape, [a, e, c, d, b, f]))
    assert "like an arbiter" in refusal(reuse(shared, "replica 3", bricks))
    assert "like an arbiter" in refusal(reuse(shared, shape, [c, b, a, d, e, f]))
    assert "whether it was an arbiter" in text(reuse(shared, "", [c, f], "--dry-run"))
    assert "files can be missing" in text(reuse(shared, shape, [a, b, c], "--dry-run"))
    assert "files can be missing" not in text(reuse(shared, shape, [e, d, f, a, b, c]))
    shared[0].gd2_done("volume", "start", "new")
    assert is_intact(shared, "new")


def test_a_volume_gets_no_new_name_while_its_marks_name_a_stale_copy(shared: Pool) -> None:
    bricks = filled(shared, replica=3)
    shared.remove("old")
    good = shared[0].brick_directory("old")
    os.setxattr(good / "image", "trusted.afr.old-client-2", struct.pack(">iii", 1, 0, 0))
    heal_index.add(str(good), gfid_of(bytes(good / "image")))
    assert format_traces.read(str(good)).accused == ("old-client-2",)
    assert f"{bricks[2]} holds a stale copy" in refusal(reuse(shared, "replica 3", bricks))
    shutil.rmtree(shared[2].brick_directory("old"))
    assert reuse(shared, "replica 3", bricks).code == 0


def test_health_and_a_check_report_what_an_earlier_release_has_accepted(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered("from gd2raft.daemon.admission import data_fit; data_fit.RULES = ()")
    pool.start()
    options = {"features.shard": "on", **SMALL_SHARDS}
    bricks = filled(pool, peers=[0] * 3, disperse=3, disperse_redundancy=1, options=options)
    peer.gd2_done("volume", "set", "old", "features.shard", "off")
    assert not is_intact(pool, "old")
    health_says(peer, "FORMAT_MISMATCH", "features.shard is off")
    assert "features.shard is off" in refusal(peer.gd2("volume", "check", "old", "--wait"))
    advice = "gd2 volume set old features.shard on"
    assert advice in text(peer.gd2("health"))
    peer.gd2_done(*advice.split()[1:])
    healthy(peer)
    assert is_intact(pool, "old")

    pool.remove("old")
    assert reuse(pool, "", bricks[:1]).code == 0
    peer.gd2_done("volume", "start", "new")
    health_says(peer, "FORMAT_MISMATCH", "disperse 3 redundancy 1")
