"""Answers the query that makes a libgfapi client of this peer write a statedump.

The client writes the dump on its own machine, in /var/run/gluster.
"""

import asyncio
import socket

from gd2raft.core import model
from gd2raft.core.addresses import ip_address
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.queries.built_in import ClientsNotified, DumpedClient
from gd2raft.sunrpc.addresses import is_local_address
from gd2raft.sunrpc.backend import CLIENT_GROUP, ClientInfo

RESOLVE_S = 5.0


async def answer(
    gluster: Reconciler, _: FeatureContext, volume: model.Volume, client: DumpedClient
) -> ClientsNotified:
    """Send the request to each of the host's connections."""
    addresses = await _addresses(client.host)
    is_here = any(map(is_local_address, addresses))

    def selects(found: ClientInfo) -> bool:
        if found.group != CLIENT_GROUP + volume.name:
            return False
        known = ip_address(found.peer_host) in set(map(ip_address, addresses))
        return known or (is_here and found.is_local)

    return {"asked": gluster.server.request_statedump(selects, client.pid) if gluster.server else 0}


async def _addresses(host: str) -> set[str]:
    try:
        async with asyncio.timeout(RESOLVE_S):
            found = await asyncio.get_running_loop().getaddrinfo(
                host, None, type=socket.SOCK_STREAM
            )
    except OSError, UnicodeError, ValueError:
        raise QueryFailed(
            f"the client's host name {host!r} cannot be resolved", "give its address instead"
        ) from None
    return {str(entry[4][0]) for entry in found}
