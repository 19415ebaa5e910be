"""Prints what the package glustercli parses from `gluster`, without values that vary by run."""

import json
import re

from glustercli.cli import bricks, heal, peer, quota, volume  # type: ignore[import-not-found]

VARYING = re.compile(r'("(pid|tcp|size_\w+|inodes_\w+|runtime)": "?)[\d.]+')

volume.create("d", ["peer1:/run/b/d", "peer2:/run/b/d"])
volume.start("d")
volume.optset("d", {"performance.io-cache": "on"})
bricks.add("d", ["peer3:/run/b/d"])
for found in (
    peer.pool(),
    peer.status(),
    volume.vollist(),
    volume.status_detail(group_subvols=True),
    heal.info("gv0"),
    quota.list_paths("gv0"),
):
    print(*sorted(VARYING.sub(r"\1N", json.dumps(found, indent=0)).splitlines()), sep="\n")
volume.stop("d", force=True)
volume.delete("d")
