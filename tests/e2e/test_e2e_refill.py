"""The tuning and the progress of a refill, and the traps of copying a brick instead."""

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kit import stale_copies as copies
from kit.crashes import is_settled
from kit.peer import Peer
from kit.pool import Pool
from kit.repair import tree
from kit.volfile import volfile

from bench.common.browser import open_page
from bench.rig.waiting import until
from gd2raft.core.volumes.brick_layout import STAMP

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

MIB = 1 << 20
WHOLE = b"data-self-heal-algorithm full"


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def refill_of(peer: Peer) -> dict[str, Any]:
    return until(lambda: peer.get("/v1/refills"), "the refill is measured")[0]


def settle(pool: Pool, name: str) -> None:
    until(lambda: all(is_settled(p.brick_directory(name)) for p in pool.peers), "no mark is left")


def test_an_empty_replica_is_filled_with_whole_files_and_shows_its_progress(pool: Pool) -> None:
    root, peer = copies.filled(pool, "v", replica=3), pool[2]
    with (root / "dir/image").open("wb") as image:
        image.write(os.urandom(2 * MIB))
        image.truncate(32 * MIB)
    files, client = len(copies.OLD) + 1, volfile(pool[0], "v")
    settle(pool, "v")
    peer.gd2_done("volume", "heal", "v", "disable")
    peer.gd2_done("volume", "reset-brick", "v", peer.brick("v"), "refill")

    found = refill_of(peer)
    assert (found["files"], found["files-done"], found["size"] // MIB) == (files, 0, 2)
    assert f"waiting, 0 of {files} files, 0 Bytes of 2.0 MiB" in peer.gd2("status").prose
    assert "gd2raft_refill_done_bytes{" in peer.text("/metrics")
    until(lambda: WHOLE in volfile(pool[0], "shd/v"), "a source's daemon is tuned")
    assert WHOLE not in volfile(peer, "shd/v")
    # The header has the length, which includes a comment about the emptied brick.
    assert volfile(pool[0], "v").partition(b"volume ")[2] == client.partition(b"volume ")[2]
    with open_page() as page:
        page.log_in(peer.address, (peer.state / "auth").read_text().strip())
        page.find("td", f"0 of {files}")
        page.click("td a", "v")
        page.find("[data-key=Check]")
        page.find("td", "0 B of 2.0 MiB")

    peer.gd2_done("volume", "profile", "v", "start")
    peer.gd2_done("volume", "heal", "v", "enable")
    peer.gd2_done("volume", "heal", "v", "--wait")
    profile = peer.gd2_done("--json", "volume", "profile", "v", "info").json[2]
    calls = {fop["name"]: fop["hits"] for fop in profile["details"]["cumulative"]["fops"]}
    # The new brick's own self-heal daemon keeps the defaults, and can reach a file first.
    untuned = "performing data selfheal" in (peer.directory / "log/glustershd.log").read_text()
    # The sources drop the tuning once the image is written, so a last small file can be compared.
    # Comparing the image takes 256 checksums.
    assert calls["WRITE"] and (untuned or calls.get("RCHECKSUM", 0) <= len(copies.OLD)), calls
    assert tree(peer.brick_directory("v") / "dir") == tree(root / "dir")
    assert (peer.brick_directory("v") / "dir/image").stat().st_blocks * 512 < 3 * MIB
    until(lambda: not pool[0].get("/v1/refills"), "the refill has ended")
    assert WHOLE not in volfile(pool[0], "shd/v")


@pytest.mark.parametrize("layout", [{"replica": 2, "arbiter": 1}, {"disperse": 3}], ids=str)
def test_an_arbiter_or_a_fragment_has_a_progress_that_ends(pool: Pool, layout: Any) -> None:
    name, peer = min(layout), pool[2]
    copies.filled(pool, name, **layout)
    peer.gd2_done("volume", "heal", name, "--wait")
    peer.gd2_done("volume", "reset-brick", name, peer.brick(name), "refill")
    found = refill_of(peer)
    assert (found["files"], found["size"] > 0) == (len(copies.OLD), name == "disperse")
    assert b"shd-max-threads" not in volfile(pool[0], f"shd/{name}")
    until(lambda: not peer.get("/v1/refills"), "the refill has ended")


@pytest.mark.skipif(not shutil.which("rsync"), reason="needs rsync")
def test_a_moved_brick_never_becomes_the_source_of_what_changed_meanwhile(pool: Pool) -> None:
    root, peer = copies.filled(pool, "m", replica=3), pool[2]
    brick, name = peer.brick_directory("m"), peer.brick("m")
    for path in ("missed", "shortened", "removed", "dir/removed"):
        (root / path).write_text("the longer, old contents")
    settle(pool, "m")
    peer.gd2_done("volume", "heal", "m", "disable")
    pool[1].kill_process(pool.brick_status("m")[1]["pid"], signal.SIGTERM)
    link = root / ".meta/graphs/active/m-client-1/private"
    until(lambda: "connected = 0" in link.read_text(), "the mount has lost a replica")
    (root / "missed").write_text("new")
    peer.gd2_done("volume", "start", "m", "force")
    until(lambda: "connected = 1" in link.read_text(), "the mount reaches the lagging replica")
    peer.gd2_done("volume", "reset-brick", "m", name, "start", "accept-loss")
    (root / "shortened").write_text("new")
    (root / "removed").unlink()
    (root / "dir/removed").unlink()
    (root / "dir").rename(root / "renamed")
    old, expected = brick.rename(f"{brick}-old"), copies.files(root)

    def commit_copy_of(source: Path) -> Any:
        shutil.rmtree(brick, ignore_errors=True)
        subprocess.run(["rsync", "-aHAXS", "--numeric-ids", f"{source}/", brick], check=True)
        return peer.gd2("volume", "reset-brick", "m", name, name, "commit", "force")

    assert "is the directory of brick" in commit_copy_of(pool[1].brick_directory("m")).prose
    (brick / STAMP).unlink()  # Without its stamp, the copy is judged by its files.
    unstamped = peer.gd2("volume", "reset-brick", "m", name, name, "commit", "force")
    assert "'/missed' differs" in unstamped.prose
    assert commit_copy_of(old).code == 0
    peer.gd2_done("volume", "heal", "m", "enable")
    peer.gd2_done("volume", "heal", "m", "--wait")
    assert copies.files(brick) == copies.files(pool.mount("m", 2).path) == expected
