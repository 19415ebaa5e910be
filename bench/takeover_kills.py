"""`gd2 takeover run` and `undo`, killed before each thing that they change, and then made to go on
or to turn round. `./dev bench takeover --kills` tries all points.
"""

from __future__ import annotations

import sys

from bench.namespaces import Host
from bench.takeover_cluster import Cluster, config

KILLED = """
import os, sys
from gd2raft.takeover.cli import main
left = int(sys.argv[1])
def count(event, arguments):
    global left
    starts = event == "subprocess.Popen" and "glusterd" in str(arguments[0])
    if starts or event in ("os.rename", "os.kill", "os.symlink"):
        left -= 1
        if left == 0:
            print("killed before", event, arguments[1], flush=True)
            os.kill(os.getpid(), 9)
sys.addaudithook(count)
sys.exit(main(sys.argv[2:]))
"""


def at_point(cluster: Cluster, peer: Host, point: int, volume: str, *code: str) -> bool:
    """All four ways; the peer is glusterd's before and after. False: there is no such point."""
    alone = len(cluster.peers) == 1
    reached = _killed(peer, point, "run", *code)
    cluster.go_back(peer)
    _killed(peer, point, "run", *code)
    for stays in (True, False):
        cluster.take_over(peer, *code)
        cluster.until_adopted(peer, volume)
        value = f"{point}-{stays}"
        if alone:
            cluster.gd2(peer, "volume", "set", volume, "user.point", value)
        reached |= _killed(peer, point, "undo")
    cluster.go_back(peer)
    assert not alone or f"user.point: {value}" in cluster.gluster("volume", "info", volume)
    return reached


def _killed(peer: Host, point: int, *words: str) -> bool:
    line = [sys.executable, "-B", "-c", KILLED, str(point), *words, f"--config={config(peer)}"]
    done = peer.run(line, check=False, timeout_s=180)
    killed = done.stdout.startswith("killed")
    assert killed or done.returncode == 0, done.stderr
    print(f"{words[0]} {point}: {done.stdout.strip() if killed else 'ran to its end'}", flush=True)
    return killed
