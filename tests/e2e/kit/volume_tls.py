"""Certificates and clients for volumes that use TLS."""

import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench import debian
from bench.rig.machine_kinds import Machine
from kit.machine import run_well, tmpfs
from kit.peer import Peer
from kit.pool import Pool

LOOKED_FOR = Path("/usr/lib/ssl" if debian.running() == 12 else "/etc/ssl")
"""Where Debian's GlusterFS looks for the certificates of a client."""


def talks_tls(peer: Peer, port: int) -> bool:
    """Whether what listens there answers a TLS hello."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with peer.machine.connect(port) as sock:
        try:
            context.wrap_socket(sock).close()
        except ssl.SSLError, TimeoutError, ConnectionError:
            return False
    return True


@contextmanager
def client_machine(pool: Pool) -> Iterator[Machine]:
    """The last one of the pool, which runs no daemon, with no certificate yet."""
    machine = pool.peers.pop().machine
    with tmpfs(machine, LOOKED_FOR, "size=1m"):
        yield machine


def certify(machine: Machine, peer: Peer, name: str = "app1") -> None:
    made = machine.directory / name
    peer.gd2_done("client", "certificate", name, "folder", made)
    assert (made / "glusterfs.key").stat().st_mode & 0o777 == 0o600
    run_well(machine, ["cp", "-r", f"{made}/.", LOOKED_FOR])
