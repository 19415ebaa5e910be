"""Counts the files that are examined after a reboot, and again after a restart of all daemons."""

import contextlib
import random
import signal
import time

import psutil

from bench.rig.waiting import wait_for
from bench.size.growth import expect
from bench.size.volume import NAME, ROUTE, WAIT_S, Volume

CHANGED = 10


def reboot(volume: Volume, seed: int) -> dict[str, float]:
    """Change files while a peer is down. Half of them are also renamed."""
    host, last = volume.peer.host, volume.pool.peers[2]
    (target := host.directory / "mount").mkdir()
    host.run(["glusterfs", "-s", host.address, f"--volfile-id={NAME}", target])
    volume.shut_down(last)
    mount, paths = host.path(str(target)), random.Random(seed).sample(volume.files, CHANGED)
    for path in paths:
        (mount / path).write_bytes(b"changed")
    for number in range(CHANGED // 2):
        (mount / paths[number]).rename(mount / (new := f"{paths[number]}.renamed"))
        paths[number] = new
    host.run(["umount", target])
    volume.until("a check is due", lambda: volume.report()["due"])
    last.start()
    volume.until("the automatic check ends", lambda: not volume.report()["due"])
    report = volume.report()
    expect("the check", (report["cause"], report["result"]), ("outage", "consistent"))
    expect("the data", {(volume.bricks[2] / path).read_bytes() for path in paths}, {b"changed"})
    return {"files": len(volume.files), "examined": report["files"]}


def restart(volume: Volume) -> dict[str, float]:
    """Kill all daemons half way through a check, and compare its listings with an ordinary one's."""
    total = volume.run("check")["files"]
    ordinary = _listed_bytes()
    started = volume.call("POST", f"{ROUTE}/check", {"rate-limit": 0})["started"]
    volume.until("half of the files are checked", lambda: volume.report()["files"] >= total / 2)
    time.sleep(1.5)  # The progress has just been stored, which would be the best case.
    expect("the check before the restart", volume.report()["result"], "running")
    volume.peer.send_signal(signal.SIGSTOP)  # The workers would exit with the daemon.
    time.sleep(2.0)
    first_half = _listed_bytes()
    for peer in volume.pool.peers:
        peer.kill()
    for peer in volume.pool.peers:
        peer.start()
    wait_for("the daemon answers", volume.peer.status, WAIT_S, 0.5)
    volume.until("the check ends", lambda: volume.report()["ended"])
    both = sum({**ordinary, **first_half, **_listed_bytes()}.values())
    found = [volume.report()[key] for key in ("started", "result", "files")]
    expect("the check after the restart", found, [started, "consistent", total])
    usual = sum(ordinary.values())
    return {"files": len(volume.files), "ordinary_bytes": usual, "interrupted_bytes": both - usual}


def _listed_bytes() -> dict[psutil.Process, int]:
    """Return how much each worker has written. A worker outlives its check by a few seconds."""
    found = {}
    for process in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.Error):
            if "scan.worker" in " ".join(process.cmdline()):
                found[process] = process.io_counters().write_chars
    expect("the number of workers", len(found), 3)
    return found
