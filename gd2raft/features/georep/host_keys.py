"""Collects the ssh host keys of a secondary's peers, which also proves that their sshd runs."""

import time

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import tools
from gd2raft.features.georep.commands.common import SSH_KEY
from gd2raft.features.georep.records import Access, Host
from gd2raft.gluster.diagnostics.query import Query, QueryFailed

CACHE_S, QUERY_S = 600.0, 15.0


class Scan(msgspec.Struct, frozen=True):
    port: int
    fresh: bool = False


class Scanner:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._known: dict[int, tuple[float, tuple[str, ...]]] = {}

    async def keys(self, scan: Scan) -> tuple[str, ...]:
        """Return this machine's host keys. sshd logs every scan, so the result is cached."""
        until, keys = self._known.get(scan.port, (0.0, ()))
        if scan.fresh or time.monotonic() > until:
            keys = await self._scan(scan.port)
            self._known[scan.port] = (time.monotonic() + CACHE_S, keys)
        return keys

    async def _scan(self, port: int) -> tuple[str, ...]:
        name = self._context.view().host(self._context.peer_id)
        for host in ("localhost", name):
            for types in ("ed25519", "ecdsa,rsa"):
                ran = await tools.run("ssh-keyscan", "-T", "3", "-t", types, "-p", str(port), host)
                found = (line.partition(" ")[2] for line in ran.output.splitlines())
                if keys := tuple(sorted(set(filter(SSH_KEY.fullmatch, found)))):
                    return keys
        raise QueryFailed(
            f"no ssh server answers on port {port} of peer {name}",
            "start it with `systemctl start ssh`, or give the port on which it listens",
        )


async def own_host(context: FeatureContext, volume: model.Volume, scan: Scan) -> Host:
    tools.check_installed(context, tools.FOR_SECONDARY)
    if not (bricks := context.bricks(volume)):
        raise QueryFailed(
            f"peer {context.view().host(context.peer_id)} has no brick of volume {volume.name}, so "
            "the other site cannot use its address",
            "run the command on a peer that has a brick",
        )
    keys = await context.instance(Scanner).keys(scan)
    return Host(name=context.view().brick_host(bricks[0]), peer_id=context.peer_id, keys=keys)


async def collect(
    context: FeatureContext, volume: model.Volume, access: Access, *, strict: bool
) -> list[Host]:
    """Return the online peers at which the other site can log in.

    With `strict`, raise Refused if one of them is not ready, or if none is online.
    """
    peers = [access.peer_id] if access.address else volume.peer_ids()
    online = [peer for peer in peers if peer in context.online()]
    scan = Scan(access.port, fresh=strict)
    replies = await OWN_HOST.send(context, volume, scan, peers=online, timeout_s=QUERY_S)
    if strict and (failed := next(iter(replies.failures.values()), None)):
        raise Refused(failed.error, hint=failed.hint(volume.name), code="peer-not-ready")
    if strict and not online:
        raise Refused(f"all peers of volume {volume.name} are offline", hint="start one of them")
    hosts = [replies.values[peer] for peer in online if peer in replies.values]
    return [msgspec.structs.replace(host, name=access.address or host.name) for host in hosts]


OWN_HOST = Query("georep-host", own_host, arguments=Scan, members_only=True)
