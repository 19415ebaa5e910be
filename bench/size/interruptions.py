"""Counts the files that are examined after a reboot, and again after a restart of all daemons."""

from __future__ import annotations

import random
import time

from bench.rig.sides import wait_for
from bench.size.growth import expect
from bench.size.volume import NAME, ROUTE, WAIT_S, Volume, cpu_s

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
    """Kill all daemons half way through a check, and compare its CPU time with an ordinary one's.

    The daemons' own start counts as repeated work too.
    """
    before = cpu_s()
    total = volume.run("check")["files"]
    ordinary_s, before = cpu_s() - before, cpu_s()
    started = volume.call("POST", f"{ROUTE}/check", {"rate-limit": 0})["started"]
    volume.until("half of the files are checked", lambda: volume.report()["files"] >= total * 0.45)
    time.sleep(1.0)  # The progress has just been stored, which would be the best case.
    expect("the check before the restart", volume.report()["result"], "running")
    interrupted_s = cpu_s() - before
    for peer in volume.pool.peers:
        peer.kill()
    time.sleep(2.0)  # The workers exit, and take their CPU time along.
    before = cpu_s()
    for peer in volume.pool.peers:
        peer.start()
    wait_for("the daemon answers", volume.peer.status, WAIT_S, 0.5)
    volume.until("the check ends", lambda: volume.report()["ended"])
    interrupted_s += cpu_s() - before
    found = [volume.report()[key] for key in ("started", "result", "files")]
    expect("the check after the restart", found, [started, "consistent", total])
    return {"files": len(volume.files), "ordinary_s": ordinary_s, "interrupted_s": interrupted_s}
