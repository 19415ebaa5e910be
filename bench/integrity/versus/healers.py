"""Keeps the self-heal daemons away from the bricks, in the same way under both daemons.

They keep running and answer their daemon, which would otherwise restart them or wait for them.
"""

from collections.abc import Sequence

from bench.integrity.versus import connections
from bench.rig.namespaces import Host

_REJECT_LOGIN = (
    *("OUTPUT", "--protocol", "tcp", "--match", "string", "--algo", "bm"),
    *("--hex-string", "process-name|00|glustershd", "--jump", "REJECT"),
    *("--reject-with", "tcp-reset"),
)


def lock_out(hosts: Sequence[Host]) -> None:
    """Reject their logins, and close their connections so that the bricks release their locks."""
    for host in hosts:
        host.run(["iptables", "--append", *_REJECT_LOGIN])
        connections.close(host, "glustershd")


def admit(hosts: Sequence[Host]) -> None:
    """Accept their logins again. Each one reconnects within seconds, and then starts to heal."""
    for host in hosts:
        host.run(["iptables", "--flush", "OUTPUT"])
