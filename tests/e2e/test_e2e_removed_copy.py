"""Pending heals for a brick end when that brick is removed from the volume."""

import pytest
from kit.backups import findings, power_off
from kit.network import reaches_all
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def test_health_forgets_what_a_removed_brick_has_missed(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    survivor, lost = pool.peers
    layouts = {"two": (0, 1), "three": (0, 0, 1)}
    mounts, leaving = {}, {}
    for name, peers in layouts.items():
        bricks = [pool[peer].brick(f"{name}-{number}") for number, peer in enumerate(peers)]
        leaving[name] = bricks[-1]
        survivor.gd2_done("volume", "create", name, "replica", str(len(peers)), *bricks, "force")
        survivor.gd2_done("volume", "start", name)
        survivor.gd2_done("volume", "heal", name, "disable")  # It would drop the old entries.
        mounts[name] = pool.mount(name)
        reaches_all(
            mounts[name].path,
            "old",
            [pool[p].brick_directory(f"{name}-{n}") for n, p in enumerate(peers)],
        )
    power_off(lost)
    for mount in mounts.values():
        for number in range(3):
            (mount.path / f"file{number}").write_text("new")

    def healing() -> set[str]:
        found = survivor.get("/v1/health")["findings"]
        return {f["about"]["volume"] for f in found if f["code"] == "HEAL_PENDING"}

    until(lambda: healing() == layouts.keys(), "both volumes have pending heals")
    until(lambda: "PEER_OFFLINE" in findings(survivor), "the lost peer is offline")
    for name, peers in layouts.items():
        survivor.gd2_done(
            "volume", "remove-brick", name, "replica", str(len(peers) - 1), leaving[name], "force"
        )
    survivor.gd2_done("peer", "detach", lost.address, "force")
    until(
        lambda: not {"HEAL_PENDING", "VOLUME_DEGRADED"} & findings(survivor).keys(),
        "nothing is left to heal",
    )
