"""Creates volumes of every type, and runs checks and repairs of them through gd2."""

import json
import os
from typing import Any

from bench.rig.waiting import until
from kit import damage
from kit.damage import Vandal
from kit.pool import Mount, Pool

SEED = int(os.environ.get("GD2_SEED", "1"))
SIX = (0, 1, 2, 0, 1, 2)
LAYOUTS: dict[str, dict[str, Any]] = {
    "replica3": {"replica": 3},
    "replica2": {"peers": (0, 1), "replica": 2},
    "arbiter": {"replica": 3, "arbiter": 1},
    "distribute": {},
    "disperse21": {"disperse": 3, "disperse_redundancy": 1},
    "disperse42": {"peers": SIX, "disperse": 6, "disperse_redundancy": 2},
    "distributed-disperse": {"peers": SIX, "disperse": 3, "disperse_redundancy": 1},
    "sharded-arbiter": {"replica": 3, "arbiter": 1},
    "sharded-distribute": {},
    "sharded-2x3": {"peers": SIX, "replica": 3},
    "sharded-disperse42": {"peers": SIX, "disperse": 6, "disperse_redundancy": 2},
}


def make(pool: Pool, layout: str, name: str = "") -> Vandal:
    name = name or layout
    pool.made(name, **LAYOUTS[layout])
    if layout.startswith("sharded"):
        pool[0].gd2_done("volume", "set", name, "features.shard", "on")
        pool[0].gd2_done("volume", "set", name, "features.shard-block-size", "4MB")
    pool.online(name)
    if not layout.endswith(
        "distribute"
    ):  # The daemon's first pass must not meet the test's damage.
        until(lambda: pool[0].gd2("volume", "heal", name).code == 0, "self-heal runs", every=0.3)
    fragments = LAYOUTS[layout].get("disperse", 1) - LAYOUTS[layout].get("disperse_redundancy", 0)
    return Vandal(name, damage.sets_of(pool, name), fragments, SEED)


def settle(vandal: Vandal, mount: Mount) -> None:
    """Unmount after the client has finished its writes.

    Otherwise the files stay on self-heal's list, and a pass that is under way repairs the test's
    damage without any proof.
    """
    lists = [brick / ".glusterfs/indices" for bricks in vandal.sets for brick in bricks]

    def entries() -> list[str]:
        indices = (each / index for each in lists for index in ("xattrop", "dirty"))
        names = (file.name for index in indices for file in index.glob("*"))
        return [name for name in names if not name.startswith(("xattrop-", "dirty-"))]

    until(lambda: not entries(), "self-heal's lists are empty")
    mount.detach()


def run(pool: Pool, *words: str) -> dict[str, Any]:
    """Run a check or a repair to its end, and return its report."""
    ran = pool[1].gd2("--json", "volume", *words, "--wait", timeout_s=300)
    assert ran.out, ran.err
    report: dict[str, Any] = json.loads(ran.out)
    assert ran.code == (report["result"] != "consistent"), ran.err
    return report


def listed(report: dict[str, Any]) -> list[tuple[str, str, list[str], bool]]:
    print(json.dumps(report["problems"], indent=1))  # A failed test then shows the details.
    assert report["incomplete"] == []
    return sorted(
        (p["kind"], p["path"], sorted(p["bricks"]), p["repairable"]) for p in report["problems"]
    )


def through_fresh_mount(pool: Pool, volume: str) -> dict[str, Any]:
    mount = pool.mount(volume, 2)
    try:
        return damage.contents_of(mount.path)
    finally:
        mount.detach()
