"""Kills `gd2 takeover run` and `undo` before each change, and then resumes or reverses them.

`./dev bench takeover --kills` tries all points.
"""

from bench.rig.namespaces import Host
from bench.takeover.cluster import Cluster, config

KILLED = """
import os, sys
left = int(os.environ["KILL_AT"])
def count(event, arguments):
    global left
    starts = event == "subprocess.Popen" and "glusterd" in str(arguments[0])
    if starts or event in ("os.rename", "os.kill", "os.symlink"):
        left -= 1
        if left == 0:
            print("killed before", event, arguments[1], flush=True)
            os.kill(os.getpid(), 9)
sys.addaudithook(count)
"""
"""A sitecustomize.py that applies to `gd2`, and to the program that it executes."""


def at_point(cluster: Cluster, peer: Host, point: int, volume: str, *code: str) -> bool:
    """Try all four combinations at this point. Return False if the point does not exist.

    glusterd runs the peer before and afterwards.
    """
    alone = len(cluster.peers) == 1
    reached = _killed(cluster, peer, point, "run", *code)
    cluster.go_back(peer)
    _killed(cluster, peer, point, "run", *code)
    for stays in (True, False):
        cluster.take_over(peer, *code)
        cluster.until_adopted(peer, volume)
        value = f"{point}-{stays}"
        if alone:
            cluster.gd2(peer, "volume", "set", volume, "user.point", value)
        reached |= _killed(cluster, peer, point, "undo")
    cluster.go_back(peer)
    assert not alone or f"user.point: {value}" in cluster.gluster("volume", "info", volume)
    return reached


def _killed(cluster: Cluster, peer: Host, point: int, *words: str) -> bool:
    site = peer.directory / "site"
    site.mkdir(exist_ok=True)
    (site / "sitecustomize.py").write_text(KILLED)
    line = ["env", f"PYTHONPATH={site}", "PYTHONDONTWRITEBYTECODE=1", f"KILL_AT={point}"]
    line += cluster.command(peer, "takeover", *words, "config", str(config(peer)))
    done = peer.run(line, check=False, timeout_s=180)
    killed = "killed before" in done.stdout
    assert killed or done.returncode == 0, done
    print(
        f"{words[0]} {point}: {done.stdout.splitlines()[-1] if killed else 'ran to its end'}",
        flush=True,
    )
    return killed
