"""Guards and listings give the right answer for a backlog that is longer than one sample."""

import json
import os
from pathlib import Path

import pytest
from kit.network import reaches_all
from kit.peer import Peer
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real
SMALL_PAGES = """
import gd2raft.gluster.evidence.heal_marks as marks, gd2raft.steps.brick_redundant as step
marks.FRAGMENTS_MAX, marks.MESSAGE_FRAGMENTS_MAX, step.HEAL_S = 10, 0, 0
"""
SHORT_DEADLINES = """
import gd2raft.gluster.diagnostics.glfsheal as tool, gd2raft.rest.long_requests as requests
tool.TIMEOUT_S, tool.IDLE_WRITES_MAX, requests.WAIT_S = 0.005, -1, 0.01
"""


def stop(peer: Peer, brick: str) -> None:
    peer.gd2_done("volume", "reset-brick", "v", brick, "start")


def resume(peer: Peer, brick: str) -> None:
    peer.gd2_done("volume", "reset-brick", "v", brick, brick, "commit", "force")


@pytest.mark.parametrize("files", [40, pytest.param(1000, marks=pytest.mark.long)])
def test_a_backlog_does_not_hide_the_file_that_has_no_fragment_to_spare(
    make_pool: MakePool, files: int
) -> None:
    pool = make_pool(3)
    for each in pool.peers if files < 1000 else ():
        each.altered(SMALL_PAGES, after_imports=True)
    peer = pool.start().form()[0]
    no_heal = {"cluster.disperse-self-heal-daemon": "off", "disperse.background-heals": "0"}
    layout = {"peers": (0, 1, 2, 0, 2, 2), "disperse": 6, "disperse_redundancy": 2}
    made = pool.made("v", options=no_heal, **layout)["subvols"][0]["bricks"]
    bricks = [f"{brick['host']}:{brick['path']}" for brick in made]
    mount = pool.mount("v")
    reaches_all(mount.path, "probe", [Path(brick["path"]) for brick in made])
    stop(peer, bricks[5])
    for number in range(files):
        (mount.path / ("ledger" if number == files // 2 else str(number))).write_text("old")
    mount.detach()
    stop(peer, bricks[4])
    mount = pool.mount("v")
    with (mount.path / "ledger").open("wb", buffering=0) as ledger:
        ledger.write(b"new")
        os.fsync(ledger)
    mount.detach()
    resume(peer, bricks[4])
    resume(peer, bricks[5])

    def reasons() -> list[str]:
        return [o["reason"] for o in peer.get(f"/v1/peers/{pool[1].id}/ok-to-stop")["obstacles"]]

    until(lambda: reasons() == ["heal-source"], "only the heal keeps the peer from stopping")
    entering = peer.gd2("peer", "maintenance", pool[1].address, "enter")
    assert entering.code and bricks[4] in entering.prose
    replace = ("volume", "replace-brick", "v", bricks[1], f"{bricks[1]}-new", "commit", "force")
    assert peer.gd2(*replace).code
    assert (pool.mount("v").path / "ledger").read_bytes() == b"new"
    peer.gd2_done("volume", "replace-brick", "v", bricks[5], f"{bricks[5]}-new", "commit", "force")


def test_heal_info_outlasts_its_deadline_or_shows_unknown_counts(make_pool: MakePool) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(SHORT_DEADLINES, after_imports=True)
    pool.start()
    options = {"cluster.self-heal-daemon": "off"}
    pool.made("v", peers=(0, 0), replica=2, options=options)
    stop(peer, peer.brick("v-1"))
    mount = pool.mount("v")
    for number in range(20):
        (mount.path / str(number)).write_text("data")
    mount.detach()
    resume(peer, peer.brick("v-1"))

    late = peer.get("/v1/volumes/v/split-brain-info/heal-info")[0]
    assert (late["scanned"], late["total-entries"], late["split-brain"]) == (False, None, None)
    assert "entries in its heal index: 21" in late["status"]
    info = ("volume", "heal", "v", "info")
    assert peer.gd2_done(*info, "split-brain").out.count("Number of entries: 0") == 2
    assert "Number of entries: 21" in peer.gd2_done(*info).out


def test_a_check_that_ends_at_its_limit_vouches_for_no_brick(make_pool: MakePool) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(
        "import gd2raft.features.check.stages as s; s.PROBLEMS_MAX = 2", after_imports=True
    )
    pool.start().made("v", peers=(0, 0), replica=2)
    mount, second = pool.mount("v"), peer.brick_directory("v-1")
    reaches_all(mount.path, "probe", [peer.brick_directory("v"), second])
    for name in "abc":
        (mount.path / name).touch(0o644)
    mount.detach()
    peer.gd2_done("volume", "heal", "v", "--wait")

    def check_with_mode(mode: int, *paths: str) -> str:
        for name in "abc":
            (second / name).chmod(mode)
        ran = peer.gd2("--json", "volume", "check", "v", *paths, "--wait")
        return str(json.loads(ran.out)["result"])

    remove = ("volume", "remove-brick", "v", "replica", "1", peer.brick("v"), "force")
    assert check_with_mode(0o600) == "inconsistent"
    refused = peer.gd2(*remove)
    assert refused.code and "limit of problems" in refused.prose and "accept-loss" in refused.prose
    check_with_mode(0o644, "/a", "/b", "/c")
    assert "limit of problems" in peer.gd2(*remove).prose
    assert check_with_mode(0o644) == "consistent"
    peer.gd2_done(*remove)
