"""Closes the connections of one of GlusterFS's services to the bricks, and leaves it running."""

import re

from bench.rig.namespaces import Host

VOLFILE_PORT = ":24007"


def close(host: Host, argument: str) -> None:
    """Disconnect the processes with this argument. The bricks release their locks and files."""
    wanted = {pid for pid, argv in host.processes().items() if argument in argv}
    listing = host.run(["ss", "--no-header", "--numeric", "--processes", "--tcp"]).stdout
    for line in listing.splitlines():
        source, target = line.split()[3:5]
        owners = set(map(int, re.findall(r"pid=(\d+)", line)))
        if owners & wanted and not target.endswith(VOLFILE_PORT):
            host.run(["ss", "--kill", "--tcp", "src", source, "dst", target])
