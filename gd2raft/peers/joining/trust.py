"""Decides whether the other end of a join connection may take part in a join.

Both ends ask this. The probed daemon would give its disks to the other end, and the probing daemon
would give it the pool's keys.
"""

import os

from gd2raft import connections
from gd2raft.core.addresses import host_of, port_of
from gd2raft.rpc.connection import Connection

NOT_TRUSTED = "the two machines share no join secret"


def is_trusted(connection: Connection) -> bool:
    """Return whether the other end proved a token or the join secret, or is root on this machine.

    A daemon that does not run as root also trusts its own user.
    """
    if connection.proved_secret:
        return True
    remote, local = connection.remote, connection.local
    try:
        user = connections.owner(host_of(remote), port_of(remote), host_of(local), port_of(local))
    except OSError, ValueError:
        return False
    return user in (0, os.geteuid())
