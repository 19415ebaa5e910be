"""Keeps the self-heal daemons away from the bricks, in the same way under both daemons.

They keep running and answer their daemon, which would otherwise restart them or wait for them.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from bench.rig.namespaces import Host

VOLFILE_PORT = ":24007"
_REJECT_LOGIN = (
    *("OUTPUT", "--protocol", "tcp", "--match", "string", "--algo", "bm"),
    *("--hex-string", "process-name|00|glustershd", "--jump", "REJECT"),
    *("--reject-with", "tcp-reset"),
)


def lock_out(hosts: Sequence[Host]) -> None:
    """Reject their logins, and close their connections so that the bricks release their locks."""
    for host in hosts:
        host.run(["iptables", "--append", *_REJECT_LOGIN])
        for source, target in _brick_connections(host):
            host.run(["ss", "--kill", "--tcp", "src", source, "dst", target])


def admit(hosts: Sequence[Host]) -> None:
    """Accept their logins again. Each one reconnects within seconds, and then starts to heal."""
    for host in hosts:
        host.run(["iptables", "--flush", "OUTPUT"])


def _brick_connections(host: Host) -> list[tuple[str, str]]:
    healers = {pid for pid, argv in host.processes().items() if "glustershd" in argv}
    listing = host.run(["ss", "--no-header", "--numeric", "--processes", "--tcp"]).stdout
    connections = []
    for line in listing.splitlines():
        source, target = line.split()[3:5]
        owners = set(map(int, re.findall(r"pid=(\d+)", line)))
        if owners & healers and not target.endswith(VOLFILE_PORT):
            connections.append((source, target))
    return connections
