"""`bench files` runs, and `bench caches` accepts the group read-mostly but not GlusterFS's caches."""

from pathlib import Path

import pytest

from bench.files import caches, run, workloads
from bench.files.changes import CHANGES

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]
# No option can promise this one: see the limits in docs/reference/details/read-mostly.md.
PROMISED = "--changes=" + ",".join(name for name in CHANGES if name != "overwrite-keeping-mtime")


def play(directory: Path, *words: str) -> caches.Outcome:
    return caches.measure(directory, caches.parser().parse_args(["--seed=1", *words]))


def test_a_second_client_sees_each_change_with_read_mostly(tmp_path: Path) -> None:
    found = play(tmp_path, PROMISED, "--volumes=replicated", "--situations=calm,restart")
    assert found.unseen == {"calm": {"replicated": {}}, "restart": {"replicated": {}}}


def test_the_caches_of_glusterfs_hide_renames_despite_notifications(tmp_path: Path) -> None:
    options = (
        "--set=features.cache-invalidation=on,features.cache-invalidation-timeout=600,"
        "performance.cache-invalidation=on,md-cache-timeout=600,nl-cache=on,nl-cache-timeout=600"
    )
    changes = "--changes=append,rename-into-place,replace-open"
    where = ("--volumes=replicated", "--situations=calm")
    unseen = play(tmp_path, "--without-group", options, changes, *where).unseen["calm"]
    kinds = {case.partition(".")[0] for case in unseen["replicated"]}
    assert kinds == {"rename-into-place", "replace-open"}


@pytest.mark.long
def test_every_workload_reaches_the_bricks_of_each_side(tmp_path: Path) -> None:
    found = run.measure(tmp_path, 2, workloads.SMALL)
    assert not found.violations and found.table()[1][0] == "reread"
    assert all(cost.packets for costs in found.costs.values() for cost in costs)
