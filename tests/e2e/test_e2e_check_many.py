"""Many problems are handled in batches, and a long check survives a reboot."""

import os
import signal
import threading

import pytest
from kit import damage
from kit.backups import power_off
from kit.checks import make, run, settle, through_fresh_mount
from kit.crashes import automatic_result, crash

from bench.common import brick_files
from bench.rig.damage import edits
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


@pytest.mark.parametrize("layout", ["replica3", pytest.param("disperse42", marks=pytest.mark.long)])
def test_one_command_repairs_more_problems_than_a_check_lists_while_a_client_writes(
    make_pool, layout
):
    pool = make_pool(3)
    limit = "from gd2raft.features.check import stages, walk; stages.PROBLEMS_MAX = walk.SUSPECTS_MAX = 20"
    for peer in pool.peers:
        peer.altered(limit, after_imports=True)
    vandal = make(pool.start().form(), layout)
    mount, names = pool.mount(layout), [f"{d}/{n}" for d in "az" for n in range(24)]
    for name in names:
        (mount.path / name).parent.mkdir(exist_ok=True)
        (mount.path / name).write_bytes(os.urandom(9000))
    os.link(mount.path / "a/0", mount.path / "a/0-link")
    for number in range(10):  # These end the first page of a deep check.
        (mount.path / f"m{number}").write_bytes(os.urandom(vandal.fragments << 20))
    wanted = damage.contents_of(mount.path)
    settle(vandal, mount)
    victim = vandal.sets[0][2]
    for name in names[::3]:
        (victim / name).chmod(0o400)
    for name in names[1::3]:
        edits.remove(victim, name)
    for name in names[2::3]:
        damage.flip(victim / name, 100)

    root, stop, written = pool.mount(layout).path, threading.Event(), []

    def write():
        while not stop.wait(0.05):
            (root / "z/busy").write_text("busy")
            (root / "z/busy").unlink()
        written.append(True)

    (writer := threading.Thread(target=write)).start()
    try:
        assert run(pool, "check", layout, "--deep")["problem-count"] == 25
        repaired = run(pool, "repair", layout)
    finally:
        stop.set()
        writer.join()
    assert written and (repaired["problem-count"], repaired["repaired-count"]) == (0, 49), repaired
    power_off(pool[0])
    assert through_fresh_mount(pool, layout) == wanted


def test_the_check_after_a_crash_continues_after_a_reboot_of_its_peer(make_pool):
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    pool.online("v")
    brick_files.fill([peer.brick_directory("v") for peer in pool.peers], 4000)
    pool[0].gd2_done("volume", "check", "v", "schedule", "quick", "monthly", "--rate-limit", "4MiB")
    crash(pool[2])
    pool[2].start()
    until(lambda: pool[1].get("/v1/volumes/v/check")["files"], "the check has stored its progress")
    before = pool[1].get("/v1/volumes/v/check")
    pool[0].kill(signal.SIGTERM)
    power_off(pool[0])
    until(lambda: pool[1].get("/v1/volumes/v/check")["waiting"], "the check waits")
    pool[0].start()
    after = automatic_result(pool[1], "v")
    assert (after["started"], after["result"], after["files"]) == (
        before["started"],
        "consistent",
        4005,
    )
