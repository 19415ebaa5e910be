"""A machine that is restored together with its bricks: the stale copies are found and repaired."""

from __future__ import annotations

import json
import shutil
import signal

import pytest
from kit import stale_copies as copies
from kit.backups import back_up, findings, power_off, restore
from kit.peer import Peer
from kit.pool import MakePool
from kit.waiting import until
from searches import long_only

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

STALE = {"BRICK_STALE", "VOLUME_DEGRADED"}


def shut_down(peer: Peer) -> None:
    peer.kill(signal.SIGTERM)
    power_off(peer)


@pytest.mark.parametrize(
    ("layout", "running"),
    [
        ({"replica": 2}, True),
        pytest.param({"replica": 3}, False, marks=long_only),
        pytest.param({"disperse": 3}, True, marks=long_only),
    ],
    ids=["running-replica-2", "stopped-replica-3", "running-disperse"],
)
def test_a_restored_brick_is_stale_until_it_is_reset(
    make_pool: MakePool, layout: dict[str, int], running: bool
) -> None:
    """Volume v is restored with the machine, and w is on a disk that keeps its current files."""
    pool = make_pool(*layout.values()).start().form()
    good, restored = pool[0], pool[1]
    brick, directory = restored.brick("v"), restored.brick_folder("v")
    roots = [copies.filled(pool, name, **layout) for name in ("v", "w")]
    old_brick = copies.backup_of(directory)
    if running:
        old_state = back_up(restored)
    else:
        shut_down(restored)
        old_state = shutil.copytree(restored.state, restored.folder / "backup", symlinks=True)
        restored.start().ready()
        pool.online("v"), pool.online("w")
    for root in roots:
        copies.change(root)
    for name in ("v", "w"):
        until(lambda name=name: copies.is_healed(pool, name), "all bricks are current", every=1.0)
    for mount in pool.mounts:
        mount.detach()

    restore(restored, old_state)
    copies.restore(old_brick, directory)
    restored.start().ready()

    def reported() -> set[tuple[str, str]]:
        found = good.get("/v1/health")["findings"]
        return {(f["code"], f["what"].split()[1].strip(":")) for f in found if f["code"] in STALE}

    until(lambda: reported() == {(code, "v") for code in STALE}, "only v has a stale copy")
    assert f"brick {brick} holds a stale copy" in findings(good)["BRICK_STALE"]["what"]
    pool.online("v")
    ran = good.gd2("peer", "ok-to-stop", good.address, "--json")
    (obstacle,) = (o for o in json.loads(ran.out)["obstacles"] if o["volume"] == "v")
    assert ran.code == 1 and "stale copy" in obstacle["what"] and not obstacle["waiting-helps"]
    if "replica" in layout:  # Self-heal may find outdated fragments by their versions.
        assert copies.files(directory) == copies.OLD

    good.gd2_done("volume", "reset-brick", "v", brick, "start")
    directory.rename(f"{directory}.stale")
    good.gd2_done("volume", "reset-brick", "v", brick, brick, "commit")
    until((directory / "dir/changed").exists, "self-heal fills the brick")
    until(lambda: copies.is_healed(pool, "v") and not reported(), "v is healthy", every=1.0)
    assert not (directory / "deleted").exists()
    assert copies.files(pool.mount("v").path) == copies.NEW
