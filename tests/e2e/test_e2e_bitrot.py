"""Bitrot detection on real bricks: signing, scrubbing, and starting and stopping its daemons."""

import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from kit.backups import findings
from kit.controllers import ON_DEMAND, run_pass
from kit.peer import Peer
from kit.pool import MakePool, Mount, Pool
from kit.signatures import SIGNATURE, daemons, signed_file

from bench.rig.waiting import pause, until
from gd2raft.brick.bitrot import BAD_FILE
from gd2raft.features.bitrot.signing_thread import THREAD
from gd2raft.process import procfs

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

GOOD = b"as it was written\n"
SCRUB_S = 60.0


def test_a_file_that_rots_on_a_disk_is_found(make_pool: MakePool) -> None:
    """One pool, in chapters."""
    pool = make_pool(2).start().form()
    pool.made("v1", peers=(0, 1), replica=2)
    pool.online("v1")
    mount = pool.mount("v1")
    (mount.path / "d").mkdir()
    nothing_can_be_asked_of_bitrot_before_it_is_enabled(pool)
    both_daemons_run_on_every_peer_with_bricks_once_it_is_enabled(pool)
    bad_settings_are_refused_and_say_why(pool)
    name = a_file_is_signed_on_every_brick(pool, mount)
    a_byte_flipped_on_a_brick_is_found_and_the_good_copy_is_read(pool, mount, name)
    a_bad_copy_is_repaired_as_the_guide_says(pool, mount, name)
    the_daemons_are_started_again_and_adopted(pool)
    a_paused_scrub_can_not_be_begun(pool)
    disable_ends_the_daemons(pool)


def nothing_can_be_asked_of_bitrot_before_it_is_enabled(pool: Pool) -> None:
    for words in ("disable", "signing-time 10", "scrub pause", "scrub status", "scrub ondemand"):
        ran = pool[0].gd2("volume", "bitrot", "v1", *words.split())
        assert ran.code == 1, words
        assert "bitrot detection is disabled on volume v1" in ran.err


def both_daemons_run_on_every_peer_with_bricks_once_it_is_enabled(pool: Pool) -> None:
    pool[1].gd2_done("volume", "bitrot", "v1", "enable")
    options = pool[0].volumes()["v1"]["options"]
    assert (options["features.bitrot"], options["features.scrub"]) == ("on", "Active")
    assert "already enabled" in pool[0].gd2("volume", "bitrot", "v1", "enable").err
    for peer in pool.peers:
        assert [len(daemons(peer, name)) for name in ("bitd", "scrub")] == [1, 1]


def bad_settings_are_refused_and_say_why(pool: Pool) -> None:
    for words, code, why in (
        ("signing-time 0", 1, "1 to"),
        ("signing-time soon", 2, "not a number"),
        ("signer-threads 0", 1, "1 to"),
        ("scrub-throttle fast", 1, "lazy, normal, aggressive"),
        ("scrub-frequency never", 1, "hourly, daily"),
        ("scrub resume", 1, "already resumed"),
        ("scrub now", 2, "ondemand"),
        ("scrubb status", 2, "did you mean 'scrub'"),
    ):
        ran = pool[1].gd2("volume", "bitrot", "v1", *words.split())
        assert ran.code == code, (words, ran)
        assert why in ran.err, (words, ran.err)
    assert pool[0].gd2("volume", "set", "v1", "features.bitrot", "off").code == 1
    pool.settled()


def a_file_is_signed_on_every_brick(pool: Pool, mount: Mount) -> str:
    """Its name."""
    pool[0].gd2_done("volume", "bitrot", "v1", "signing-time", "1")
    on_bricks = {peer: peer.brick_directory("v1") / "d" for peer in pool}
    name = signed_file(mount.path / "d", GOOD, on_bricks)
    for peer in pool:
        until(lambda peer=peer: service(pool, peer, "bitd"), "bitd is online")
    return name


def a_byte_flipped_on_a_brick_is_found_and_the_good_copy_is_read(
    pool: Pool, mount: Mount, name: str
) -> None:
    with (pool[1].brick_directory("v1") / "d" / name).open("r+b") as file:
        file.write(b"X")
    begun = pool[0].gd2_done("--json", "volume", "bitrot", "v1", "scrub", "ondemand").json
    assert len(begun["begun"]) == 2
    node = until(
        lambda: (found := node_of(pool, 1))["error-count"] == 1 and found,
        "the scrub finds it",
        SCRUB_S,
    )
    (bad,) = node["corrupted-objects"]
    assert (bad["path"], bad["brick"]) == (f"/d/{name}", str(pool[1].brick_directory("v1")))
    assert node_of(pool, 0)["error-count"] == 0
    text = pool[0].gd2_done("volume", "bitrot", "v1", "scrub", "status").out
    assert f"Bad file: /d/{name} on" in text
    assert "State of scrub: Active" in text
    assert (mount.path / "d" / name).read_bytes() == GOOD


def a_bad_copy_is_repaired_as_the_guide_says(pool: Pool, mount: Mount, name: str) -> None:
    brick = pool[1].brick_directory("v1")
    assert "bitrot" in pool[0].gd2_done("volume", "repair", "v1", "--wait").out
    assert (brick / "d" / name).read_bytes() == GOOD

    def clean() -> bool:
        pool[0].gd2("volume", "bitrot", "v1", "scrub", "ondemand")
        return bool(node_of(pool, 1)["error-count"] == 0)

    until(clean, "the next scrub finds nothing", SCRUB_S)


def the_daemons_are_started_again_and_adopted(pool: Pool) -> None:
    peer = pool[0]
    for name in ("bitd", "scrub"):
        (first,) = daemons(peer, name)
        peer.kill_process(first)
        until(
            lambda name=name, first=first: (
                daemons(peer, name) - {first} and service(pool, peer, name)
            ),
            f"{name} runs again",
        )
    before = [daemons(peer, name) for name in ("bitd", "scrub")]
    peer.restart().ready()
    pool.whole()
    until(lambda: node_of(pool, 0)["error"] == "", "the scrub daemon can be asked again")
    assert [daemons(peer, name) for name in ("bitd", "scrub")] == before, "not adopted"


def a_paused_scrub_can_not_be_begun(pool: Pool) -> None:
    pool[0].gd2_done("volume", "bitrot", "v1", "scrub-frequency", "weekly")
    pool[0].gd2_done("volume", "bitrot", "v1", "scrub-throttle", "lazy")
    pool[1].gd2_done("volume", "bitrot", "v1", "scrub", "pause")
    assert "already paused" in pool[0].gd2("volume", "bitrot", "v1", "scrub", "pause").err
    ran = until(
        lambda: (done := pool[0].gd2("volume", "bitrot", "v1", "scrub", "ondemand")).code and done,
        "the scrub daemons refuse",
    )
    assert "paused" in ran.err.lower() or "pause" in ran.err.lower()
    pool[0].gd2_done("volume", "bitrot", "v1", "scrub", "resume")
    assert (
        pool[0].gd2_done("--json", "volume", "bitrot", "v1", "scrub", "status").json["state"]
        == "Active"
    )


def disable_ends_the_daemons(pool: Pool) -> None:
    pool[1].gd2_done("volume", "bitrot", "v1", "disable")
    for peer in pool.peers:
        assert [daemons(peer, name) for name in ("bitd", "scrub")] == [set(), set()]
    options = pool[0].volumes()["v1"]["options"]
    assert (options["features.bitrot"], options["features.scrub"]) == ("off", "Inactive")
    pool.settled()


def service(pool: Pool, peer: Peer, name: str) -> bool:
    """Whether that peer's daemon says that it runs."""
    wanted = {"bitd": "Bitrot Daemon", "scrub": "Scrubber Daemon"}[name]
    lines = pool[1].gd2_done("volume", "status", "v1").out.splitlines()
    return any(wanted in line and peer.address in line and " Y " in line for line in lines)


def node_of(pool: Pool, number: int) -> dict[str, Any]:
    status = pool[0].gd2_done("--json", "volume", "bitrot", "v1", "scrub", "status").json
    (node,) = [node for node in status["nodes"] if node["node"] == pool[number].id]
    return {"error": ""} | dict(node)


QUICK_WATCH = (
    "from gd2raft.features.bitrot import unsigned\nunsigned.LOOK_S, unsigned.GRACE_S = 1, 8"
)


def test_a_brick_keeps_storing_signatures_after_its_options_have_changed(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    pool[0].altered(ON_DEMAND, after_imports=True)
    pool.start().made("v")
    peer, mount = pool[0], pool.mount("v")
    for words in ("bitrot v enable", "bitrot v signing-time 1"):
        peer.gd2_done("volume", *words.split())
    (pid,) = pool.online("v").values()
    until(lambda: THREAD in procfs.thread_names(pid), "the brick has loaded its volfile")
    peer.gd2_done("volume", "set", "v", "storage.reserve", "2")
    (log,) = peer.directory.glob("log/bricks/*.log")
    until(lambda: "killed the signer thread" in log.read_text(), "GlusterFS stops the thread")
    run_pass(peer, "bitrot signing")
    until(lambda: THREAD in procfs.thread_names(pid), "the same process has the thread again")
    assert signed_file(mount.path, GOOD, {peer: peer.brick_directory("v")})


def test_a_brick_that_signs_nothing_is_reported_until_the_advice_is_followed(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(ON_DEMAND + QUICK_WATCH, after_imports=True)
    pool.start().made("v")
    mount, brick = pool.mount("v"), peer.brick_directory("v")
    for words in ("bitrot v enable", "bitrot v signing-time 1"):
        peer.gd2_done("volume", *words.split())
    signed_file(mount.path, GOOD, {peer: brick})
    with (mount.path / "open").open("wb", buffering=0) as held:
        held.write(GOOD)
        os.fsync(held.fileno())
        pause(12)
        assert "BITROT_UNSIGNED" not in findings(peer), "an open file is not signed yet"

    (signer,) = daemons(peer, "bitd")
    peer.kill_process(signer, signal.SIGSTOP)  # It then gets no notification either.
    (mount.path / "new").write_bytes(GOOD)
    found = until(lambda: findings(peer).get("BITROT_UNSIGNED"), "it is reported", 60)
    assert peer.brick("v") in found["what"]
    peer.restart().ready()
    run_pass(peer, "watch for unsigned files")
    assert "BITROT_UNSIGNED" in findings(peer), "nothing has been signed"
    peer.gd2_done(*found["command"].split()[1:])
    until(lambda: daemons(peer, "bitd") - {signer}, "another signer runs", 60)
    (mount.path / "later").mkdir()
    signed_file(mount.path / "later", GOOD, {peer: brick / "later"})
    until(lambda: SIGNATURE in os.listxattr(brick / "new"), "the file is signed after all", 60)
    until(lambda: "BITROT_UNSIGNED" not in findings(peer), "the finding has ended")


def test_the_advice_helps_a_brick_whose_lost_thread_is_hidden_by_its_neighbour(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(QUICK_WATCH, after_imports=True)
    pool.start()
    peer.gd2_done("cluster", "set", "cluster.brick-multiplex", "on")
    for name in ("v", "w"):
        pool.made(name)
    for name in ("v", "w"):
        peer.gd2_done("volume", "bitrot", name, "enable")
        peer.gd2_done("volume", "bitrot", name, "signing-time", "1")
    (pid,) = {*pool.online("v").values(), *pool.online("w").values()}

    def threads() -> int:
        return procfs.thread_names(pid).count(THREAD)

    until(lambda: threads() == 2, "both bricks have their threads")
    mount = pool.mount("v")
    (mount.path / "early").mkdir()
    signed_file(mount.path / "early", GOOD, {peer: peer.brick_directory("v") / "early"})
    peer.gd2_done("volume", "set", "v", "storage.reserve", "2")
    until(lambda: threads() == 1, "GlusterFS stops one thread")
    for number in range(12):  # Each of the signer's threads keeps one file open while it waits.
        (mount.path / f"new{number}").write_bytes(GOOD)
    found = until(lambda: findings(peer).get("BITROT_UNSIGNED"), "it is reported", 60)
    peer.gd2_done(*found["command"].split()[1:])
    until(lambda: threads() == 2, "the brick has its thread again")
    assert signed_file(mount.path, GOOD, {peer: peer.brick_directory("v")})
    assert pool.online("v").popitem()[1] == pid


def test_a_punched_hole_makes_the_scrubber_reject_every_copy_until_one_is_chosen(
    make_pool: MakePool,
) -> None:
    """The brick does not withdraw a signature for `fallocate`. This fails once GlusterFS does."""
    pool = make_pool(2).start().form()
    pool.made("v1", peers=(0, 1), replica=2)
    pool.online("v1")
    mount = pool.mount("v1")
    assert "punches holes" in pool[0].gd2_done("volume", "bitrot", "v1", "enable").prose
    pool[0].gd2_done("volume", "bitrot", "v1", "signing-time", "1")
    name = signed_file(mount.path, GOOD, {peer: peer.brick_directory("v1") for peer in pool.peers})
    subprocess.run(["fallocate", "--punch-hole", "--length=2", mount.path / name], check=True)

    def are_all_rejected() -> bool:
        pool[0].gd2("volume", "bitrot", "v1", "scrub", "ondemand")
        return all(BAD_FILE in os.listxattr(p.brick_directory("v1") / name) for p in pool.peers)

    until(are_all_rejected, "the scrubbers reject both copies", SCRUB_S, every=1.0)
    with pytest.raises(OSError, match="Input/output error"):
        (pool.mount("v1").path / name).read_bytes()
    pool[0].gd2_done(
        "volume", "repair", "v1", f"/{name}", "--source", pool[0].brick("v1"), "--wait"
    )
    assert (pool.mount("v1").path / name).read_bytes() == bytes(2) + GOOD[2:]


def test_a_brick_leaves_its_shared_process_only_after_the_old_signer_has_exited(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer = pool[0]
    patient = "from gd2raft.gluster import reconciler; reconciler.SIGNER_S = 20"
    peer.altered(patient, after_imports=True)
    pool.start()
    peer.gd2_done("cluster", "set", "cluster.brick-multiplex", "on")
    for name in ("w", "v"):
        pool.made(name)
    peer.gd2_done("volume", "bitrot", "v", "enable")
    (signer,) = until(lambda: daemons(peer, "bitd"), "the signer runs")
    (log,) = peer.directory.glob("log/bricks/*.log")
    peer.kill_process(signer, signal.SIGSTOP)
    with ThreadPoolExecutor(1) as thread:
        stopped = thread.submit(peer.must, "POST", "/v1/volumes/v/stop")
        until(lambda: peer.volumes()["v"]["state"] == "Stopped", "the stop is committed")
        pause(0.5)
        assert "cleanup changelog rpc connection" not in log.read_text()
        peer.kill_process(signer, signal.SIGCONT)
        stopped.result()
    assert "cleanup changelog rpc connection" in log.read_text()
