"""A volume heals without a command and without a client, where GlusterFS alone would not."""

import errno
import os
import shutil
import struct

import pytest
from kit import damage
from kit.checks import make, settle
from kit.pool import MakePool
from kit.quota_counts import Counted

from bench.rig.waiting import until
from gd2raft.brick import heal_index
from gd2raft.core.volumes.brick_layout import handle_of

pytestmark = pytest.mark.real

SOONER = """
from gd2raft.healing import controller
controller.INTERVAL_S = 1.0
"""


@pytest.mark.parametrize("accusers", [(0, 1), (1,)])
def test_a_directory_heals_although_no_record_says_which_names_are_missing(
    make_pool: MakePool, accusers: tuple[int, ...]
) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(SOONER, after_imports=True)
    vandal, mount = make(pool.start().form(), "replica3", "v"), pool.mount("v")
    (mount.path / "d").mkdir()
    (mount.path / "d/file").write_bytes(data := os.urandom(5000))
    settle(vandal, mount)
    mount.detach()
    *sources, stale = vandal.sets[0]
    (stale / handle_of(damage.gfid_of(stale / "d/file"))).unlink()
    (stale / "d/file").unlink()
    for source in (sources[at] for at in accusers):
        os.setxattr(source / "d", "trusted.afr.v-client-2", struct.pack(">III", 0, 0, 1))
        heal_index.add(str(source.root), damage.gfid_of(source / "d"))
    until(lambda: (stale / "d/file").read_bytes() == data, "the file is copied", 90)
    until(lambda: not pool[0].get("/v1/health").get("volume-states"), "it is healthy", every=0.5)
    damage.assert_bricks_agree(vandal.sets, dispersed=False)


@pytest.mark.parametrize(
    ("layout", "number"),
    [
        ("replica3", 2),
        ("arbiter", 2),
        *(
            pytest.param(*case, marks=pytest.mark.long)
            for case in [("sharded-arbiter", 0), ("disperse21", 1)]
        ),
    ],
)
def test_directories_that_are_deleted_or_moved_during_an_outage_heal_under_quota(
    make_pool: MakePool, layout: str, number: int
) -> None:
    pool = make_pool(1, "namespaces").start().form()
    volume, kept = Counted(pool, layout), {"p/kept/file", "q/moved/file"}
    for path in ("p/deleted/below/file", "p/deleted/kept/file", "p/moved/file", "q/file"):
        (volume / path).parent.mkdir(parents=True, exist_ok=True)
        (volume / path).write_text("data")
    volume.quota("limit-usage", "/p", "1GB")
    stale = volume.bricks[number]
    stale.rename(away := stale.with_name("away"))
    pool[0].kill_process(pool.online(layout)[f"{pool[0].address}:{stale}"])
    volume.remount()
    try:
        (volume / "p/deleted/kept").rename(volume / "p/kept")
        (volume / "p/moved").rename(volume / "q/moved")
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        pytest.xfail("GlusterFS has failed a move under quota (see rare-faults.md)")
    shutil.rmtree(volume / "p/deleted")
    (volume / "q/file").unlink()
    volume.mount.detach()
    away.rename(stale)
    pool[0].must("POST", f"/v1/volumes/{layout}/start", {"force-start-bricks": True})

    def is_healed() -> bool:
        others = volume.bricks[number - 1 if number else 1]
        assert not (stale / "p/deleted").exists()
        assert {str(f.relative_to(stale)) for f in stale.glob("[pq]/**/file")} == {
            str(f.relative_to(others)) for f in others.glob("[pq]/**/file")
        }
        return layout not in pool[0].get("/v1/health").get("volume-states", ())

    until(is_healed, "the brick is healed", 60, every=0.5)
    root = pool.mount(layout).path
    assert {str(f.relative_to(root)): f.read_text() for f in root.glob("[pq]/**/file")} == (
        dict.fromkeys(kept, "data")
    )
