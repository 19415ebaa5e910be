"""Checks and repairs while clients write, bricks are down or heals are stuck."""

import contextlib
import hashlib
import os
import random
import struct
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit import damage
from kit.backups import findings
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.damage import MIB
from kit.pool import Pool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

BLOCK = 4096
LONG = pytest.mark.long


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


@contextlib.contextmanager
def writing(mount: Path, image: bytearray) -> Iterator[None]:
    """Rewrite all but the first MiB of the file `image`, and keep renaming and deleting others."""
    stop = threading.Event()

    def rewrite() -> None:
        with (mount / "image").open("r+b", buffering=0) as file:
            while not stop.is_set():
                at = random.randrange(MIB, len(image) - BLOCK, BLOCK)
                image[at : at + BLOCK] = data = os.urandom(BLOCK)
                os.pwrite(file.fileno(), data, at)

    def churn() -> None:
        while not stop.is_set():
            (mount / "a").mkdir()
            (mount / "a/new").write_bytes(os.urandom(5000))
            (mount / "a/new").chmod(0o600)
            (mount / "a/new").rename(mount / "a/old")
            (mount / "a").rename(mount / "b")
            (mount / "b/old").unlink()
            (mount / "b").rmdir()

    with ThreadPoolExecutor() as threads:
        writers = [threads.submit(rewrite), threads.submit(churn)]
        try:
            yield
        finally:
            stop.set()
        for writer in writers:
            writer.result()


@pytest.mark.parametrize(
    "layout",
    ["sharded-2x3", pytest.param("disperse42", marks=LONG), pytest.param("replica3", marks=LONG)],
)
def test_a_file_in_use_is_checked_and_repaired_without_losing_a_write(
    pool: Pool, layout: str
) -> None:
    vandal, image = make(pool, layout), bytearray(os.urandom(10 * MIB))
    mount = pool.mount(layout)
    (mount.path / "image").write_bytes(image)
    with writing(mount.path, image):
        for _ in range(5):
            assert listed(run(pool, "check", layout, "--deep")) == []
        victim = next(bricks[0] for bricks in vandal.sets if (bricks[0] / "image").exists())
        damage.flip(victim / "image", 1000)
        kind = "fragment" if vandal.fragments > 1 else "contents"
        assert listed(run(pool, "check", layout, "--deep")) == [
            (kind, "/image", [victim.name], True)
        ]
        assert listed(run(pool, "repair", layout)) == []
    mount.detach()
    assert run(pool, "check", layout, "--deep")["result"] == "consistent"
    damage.assert_bricks_agree(vandal.sets, dispersed=vandal.fragments > 1)
    assert through_fresh_mount(pool, layout)["image"][1] == image
    (kept,) = (victim / ".glusterfs/gd2-kept").rglob("*.ranges")
    assert kept.stat().st_size >= MIB


def test_a_stopped_check_and_an_offline_brick_are_reported(pool: Pool) -> None:
    vandal = make(pool, "replica3", "v")
    mount = pool.mount("v")
    (mount.path / "large").write_bytes(os.urandom(20 * MIB))
    settle(vandal, mount)
    pool[0].gd2_done("volume", "check", "v", "--deep", "--rate-limit", "1MiB")
    pool[1].gd2_done("volume", "check", "v", "stop")
    assert run(pool, "check", "v", "status")["incomplete"] == ["it was stopped"]
    pool[0].gd2_done("volume", "reset-brick", "v", offline := vandal.sets[0][2].name, "start")
    assert run(pool, "check", "v")["incomplete"] == [f"brick {offline}: it is offline"]


def test_a_stuck_heal_is_explained_and_the_advice_ends_it(pool: Pool) -> None:
    vandal = make(pool, "replica3", "v")
    mount = pool.mount("v")
    vandal.fill(mount.path, sharded=False)
    mount.detach()
    orphan = vandal.orphan()
    until(lambda: orphan.path in pool[1].gd2("health").out, "health names the file", every=0.5)
    waited = pool[1].gd2("volume", "heal", "v", "--wait")
    assert waited.code == 1
    assert all(text in waited.err for text in ("will not help", orphan.path, "gd2 volume repair v"))
    assert run(pool, "repair", "v")["repaired-count"] == 1
    pool[1].gd2_done("volume", "heal", "v", "--wait")
    until(lambda: "HEAL_STUCK" not in pool[1].gd2("health").out, "the finding ends", every=0.5)


def test_a_split_brain_is_shown_with_its_copies_and_resolved_by_a_choice(pool: Pool) -> None:
    (bricks,) = make(pool, "replica2", "v").sets
    pool[0].gd2_done("volume", "heal", "v", "disable")
    mount = pool.mount("v")
    (mount.path / "dir").mkdir()
    (mount.path / "file").write_text("both")
    mount.detach()
    for away, text in ((1, "first"), (0, "second")):
        peer, root = pool[away], bricks[away].root
        pid = pool.online("v")[bricks[away].name]
        root.rename(root.with_name("away"))
        peer.kill_process(pid)
        mount = pool.mount("v")
        for name in ("file", "dir/new"):
            (mount.path / name).write_text(text)
        mount.detach()
        mark, other = f"trusted.afr.v-client-{away}", bricks[1 - away]
        until(
            lambda m=mark, o=other: all(any(os.getxattr(o / n, m)) for n in ("file", "dir")),
            "it is marked",
        )
        root.with_name("away").rename(root)
        peer.must("POST", "/v1/volumes/v/start", {"force-start-bricks": True})
    pool.online("v")
    pool[0].gd2_done("volume", "heal", "v", "enable")

    problems = {each["path"]: each for each in run(pool, "repair", "v")["problems"]}
    assert {path: (p["kind"], p["repairable"]) for path, p in problems.items()} == {
        "/file": ("split-brain", False),
        "/dir/new": ("gfid", False),
    }
    assert [copy["size"] for copy in problems["/file"]["copies"]] == [5, 6]
    assert len({copy["digest"] for copy in problems["/file"]["copies"]}) == 2
    assert "--source BRICK" in pool[0].gd2_done("volume", "check", "v", "status").out
    assert listed(run(pool, "repair", "v", "/file", "--source", bricks[0].name)) == []
    assert listed(run(pool, "repair", "v", "/dir", "--source", bricks[1].name)) == []
    pool[0].gd2_done("volume", "heal", "v", "--wait")
    damage.assert_bricks_agree([bricks], dispersed=False)
    found = through_fresh_mount(pool, "v")
    assert (found["file"][1], found["dir/new"][1]) == (b"first", b"second")


@LONG
def test_a_schedule_checks_without_repairing(pool: Pool) -> None:
    vandal = make(pool, "replica3", "v")
    mount = pool.mount("v")
    (mount.path / "f").write_bytes(os.urandom(1000))
    mount.detach()
    vandal.contents("/f")
    soon = time.strftime("%H:%M", time.gmtime(time.time() + 65))
    pool[0].gd2_done(
        "volume", "check", "v", "schedule", "quick", "monthly", "deep", "daily", "--at", soon
    )
    until(lambda: pool[0].get("/v1/volumes/v/check")["ended"], "the check has run", 120, every=0.5)
    assert 'gd2raft_check_problems{volume="v"} 1' in pool[0].text("/metrics")
    planned = pool[0].gd2_done("--dry-run", "volume", "repair", "v").out
    assert "2 of 3 copies agree" in planned
    assert [kind for kind, *_ in listed(run(pool, "check", "v"))] == ["contents"]
    pool[0].gd2_done("volume", "check", "v", "schedule", "off")


def test_signatures_decide_between_two_copies_of_a_volume_with_tls(pool: Pool) -> None:
    vandal = make(pool, "replica2", "v")
    mount = pool.mount("v")
    (mount.path / "f").write_bytes(data := os.urandom(2 * MIB))
    mount.detach()
    for brick in vandal.sets[0]:  # This is what the signer stores, without the wait for it.
        os.setxattr(brick / "f", "trusted.bit-rot.version", struct.pack("=QII", 2, 0, 0))
        signature = struct.pack("=bQ", 1, 2) + hashlib.sha256(data).digest()
        os.setxattr(brick / "f", "trusted.bit-rot.signature", signature)
    vandal.contents("/f")
    pool[0].gd2_done("volume", "stop", "v")
    pool[0].gd2_done("volume", "tls", "v", "on")
    pool[0].gd2_done("volume", "start", "v")
    (problem,) = run(pool, "check", "v", "--deep")["problems"]
    assert "bitrot signature" in problem["plan"]
    assert listed(run(pool, "repair", "v")) == []
    assert [(brick / "f").read_bytes() for brick in vandal.sets[0]] == [data, data]


@LONG
def test_a_brick_without_inodes_is_named_as_the_reason_why_a_heal_is_stuck(pool: Pool) -> None:
    (disk := pool[2].bricks / "small").mkdir()
    mounting = ["mount", "-t", "tmpfs", "-o", "nr_inodes=700", "tmpfs", str(disk)]
    assert pool[2].machine.run(mounting).returncode == 0
    bricks = [pool[0].brick("v"), pool[1].brick("v"), arbiter := pool[2].brick("small/v")]
    try:
        pool[0].gd2_done("volume", "create", "v", "replica", "2", "arbiter", "1", *bricks, "force")
        pool[0].gd2_done("volume", "start", "v")
        mount = pool.mount("v")
        for number in range(300):
            (mount.path / f"f{number}").touch()
        mount.detach()
        cause = f"{arbiter} has no free inodes"
        until(lambda: cause in str(pool[1].get("/v1/health")), "health names the brick", every=0.5)
        for words in (("volume", "heal", "v", "--wait"), ("peer", "ok-to-stop", pool[0].address)):
            ran = pool[1].gd2(*words)
            output = " ".join((ran.out + ran.err).split())
            assert ran.code == 1 and cause in output and "will not help" in output, output
        pool.remove("v")
    finally:
        pool[2].machine.run(["umount", "-l", str(disk)])


def test_a_new_volume_has_a_schedule_and_the_notice_restores_one(pool: Pool) -> None:
    make(pool, "replica3", "v")
    shown = pool[0].gd2_done("volume", "check", "v", "schedule").out
    assert "quick weekly, deep monthly" in shown and "repair" not in shown
    assert "NEVER_CHECKED" not in findings(pool[0])
    pool[0].gd2_done("volume", "check", "v", "schedule", "off")
    pool[0].gd2_done(*findings(pool[0])["NEVER_CHECKED"]["command"].split()[1:])
    assert "NEVER_CHECKED" not in findings(pool[0])
