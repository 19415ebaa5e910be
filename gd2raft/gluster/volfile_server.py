"""Serves volfiles and brick ports to GlusterFS clients, bricks and services on port 24007.

This implements sunrpc's Backend. Volfiles are generated from the current state. This module must
not start or stop processes.
"""

import asyncio
import errno
import heapq
import re
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any

import msgspec
import structlog

import gd2volgen
from gd2raft.certificates import volume_tls
from gd2raft.certificates.issuing import CannotIssue
from gd2raft.core import model
from gd2raft.core.addresses import is_loopback, port_of
from gd2raft.core.copies.heal_sets import healed_on
from gd2raft.core.options import heal_tuning
from gd2raft.core.options.client_addresses import LOOPBACK
from gd2raft.core.options.option_values import truth
from gd2raft.core.security import client_lists, exposure, peer_access, removed_acls, whole_mounts
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.gluster import (
    caller_version,
    changelog_links,
    multiplexing,
    partial_graphs,
    subdirectory_mounts,
)
from gd2raft.gluster.brick_names import BrickNames
from gd2raft.gluster.client_screening import ClientScreening, MayMean
from gd2raft.gluster.former_connections import FormerConnections
from gd2raft.gluster.mount_readiness import MountReadiness
from gd2raft.gluster.rebalance.migrating_mounts import MigratingMounts
from gd2raft.gluster.rebalance.process import key_of as rebalance_key
from gd2raft.gluster.rebalance.tracker import Rebalances
from gd2raft.gluster.services import FeatureServices
from gd2raft.gluster.switching_mounts import SwitchingMounts
from gd2raft.gluster.volgen_input import Describer
from gd2raft.membership import Membership
from gd2raft.process import ProcessManager
from gd2raft.sunrpc.backend import (
    BRICK_GROUP,
    CLIENT_GROUP,
    ConnectionInfo,
    GetspecReply,
    GetspecRequest,
)

SERVERS_LISTED_MAX = 16
SIGN_IN_S = 2.0
ADMINISTRATION_TOOLS = ("glfsheal", "gluster")
"""These programs fetch a mount's volfile to report on the volume, so they never wait for bricks."""
HIDDEN = "hidden"
"""The placeholder that is shown instead of credentials."""
CERTIFICATES = re.compile(rf"{volume_tls.DIRECTORY}/([0-9a-f]+)/")
"""Matches the certificate directory in the volfile of a process that uses TLS."""
REFUSED = GetspecReply("", op_errno=errno.ENOENT)
"""A stranger cannot tell this from an unknown volume. A running mount keeps the graph that it has."""
SENT_ON = msgspec.structs.replace(REFUSED, hangs_up=True)
"""A peer's mount that has moved here must find its own daemon, or it would miss changes of bricks."""

log = structlog.get_logger("gluster")


class VolfileServer:
    """Answers volfile requests. `wake` is set when a request creates work for the reconciler."""

    def __init__(
        self,
        *,
        membership: Membership,
        bind_address: str,
        workdir: Path,
        processes: ProcessManager,
        features: FeatureServices,
        former: FormerConnections,
        rebalances: Rebalances,
        certificates: volume_tls.VolumeTls,
        wake: asyncio.Event,
        refresh: Callable[[str], None],
        may_mean: MayMean,
    ) -> None:
        self._membership = membership
        self._bind_address = bind_address
        self._workdir = workdir
        self._processes = processes
        self._features = features
        self._former = former
        self._rebalances = rebalances
        self._certificates = certificates
        self._wake = wake
        self._mount_readiness = MountReadiness(membership)
        self._switching = SwitchingMounts(membership, refresh)
        self._migrating = MigratingMounts(membership, refresh)
        self.names = BrickNames(membership)
        self.screening = ClientScreening(membership, may_mean)
        self.reloads: dict[str, int] = {}
        """A number for a comment in a brick's volfile, by path. A brick ignores an equal volfile."""
        self.before_port: Callable[[str], Awaitable[None]] | None = None
        """Is awaited with a brick's path before a client learns its port."""

    async def await_bricks(self, key: str, connection: ConnectionInfo) -> None:
        if is_of_mount(key) and connection.program not in ADMINISTRATION_TOOLS:
            await self._mount_readiness.wait(volume_of(key))

    async def getspec(self, request: GetspecRequest) -> GetspecReply | None:
        """Return the requested volfile, or None if there is none for this caller.

        Remote machines only get client volfiles, if client_screening.py permits it. The volfiles of bricks and services contain
        passwords and are served only to local processes.
        """
        reply = await self._volfile(request)
        stray = reply is None and is_of_mount(request.key) and never_had_volumes(self._membership)
        if stray or self._former.waits:
            self._wake.set()
        if reply is not None and (found := CERTIFICATES.search(reply.spec)):
            try:
                await self._certificates.ready(found[1])
            except (CannotIssue, OSError) as error:
                log.error(
                    "no certificate for a volume could be issued on this peer; see the `why` "
                    "field and run `gd2 health`",
                    volfile=request.key,
                    why=str(error),
                )
                # Otherwise clients keep using the old ones.
                if not self._certificates.has(found[1]):
                    return None
        return reply

    async def _volfile(self, request: GetspecRequest) -> GetspecReply | None:
        key = request.key.lstrip("/")
        if self._features.serves(key):
            if not request.connection.is_local and await self._withholds_feature(request, key):
                return REFUSED
            reply = self._features.volfile(key, is_local=request.connection.is_local)
            if reply is not None and request.connection.is_local:
                self._processes.volfile_served(key)
            return reply
        if not request.connection.is_local:
            return await self._remote_reply(request, key)
        if key.startswith("shd/"):
            return self._shd_reply(key[len("shd/") :])
        if key.startswith("rebalance/"):
            return self._rebalance_reply(key[len("rebalance/") :])
        if key.startswith(partial_graphs.PREFIX):
            return self._partial_reply(key)
        mounted = self._membership.view().volume(volume_of(key))
        if await subdirectory_mounts.is_forbidden(mounted, request.connection):
            return self._unprivileged_reply(key)
        view = self._membership.view()
        describer = self._describer()
        if (volume := view.volume(volume_of(key))) is not None:
            return self._client_reply(request, volume, describer)
        return await self._brick_reply(request, view, key, describer)

    def _unprivileged_reply(self, key: str) -> GetspecReply | None:
        """Serve a graph without the password. Unlike a refusal, it also ends a running mount."""
        if (volume := self._membership.view().volume(volume_of(key))) is None:
            return None
        spec = self.client_volfile(volume, trusted=False)
        return GetspecReply(spec, {}, CLIENT_GROUP + volume.name)

    async def _withholds_feature(self, request: GetspecRequest, key: str) -> bool:
        if (volume := self._features.volume_of(key)) is not None:
            return not await self.screening.serves(volume, request.connection)
        return not client_lists.is_known(self._membership.view(), request.connection.peer_host)

    def _partial_reply(self, key: str) -> GetspecReply | None:
        name, _, top = key.removeprefix(partial_graphs.PREFIX).partition("/")
        volume = self._membership.view().volume(name)
        if volume is None:
            return None
        # These mounts are short-lived, and ask for distribute by its plain name. They only look
        # names up, which needs no client locks, and can hang with them.
        plain = msgspec.structs.replace(volume, graph_number=0, client_locks=False)
        spec = partial_graphs.graph_below(self.client_volfile(plain), top)
        return GetspecReply(spec, {}, key) if spec else None

    async def _remote_reply(self, request: GetspecRequest, key: str) -> GetspecReply | None:
        volume = self._membership.view().volume(volume_of(key))
        if volume is None:
            return None
        if not await self.screening.serves(volume, request.connection):
            return SENT_ON if self._is_of_other_peer(request.connection) else REFUSED
        # The volume may have changed while host names were being resolved.
        if (volume := self._membership.view().volume(volume.name)) is None:
            return None
        return self._client_reply(request, volume, self._describer())

    def _is_of_other_peer(self, connection: ConnectionInfo) -> bool:
        peers = self._membership.view().find_peers(connection.peer_host)
        return any(peer.id != self._membership.peer_id for peer in peers)

    def _client_reply(
        self, request: GetspecRequest, volume: model.Volume, describer: Describer
    ) -> GetspecReply | None:
        # A mount could only fail, but `gluster system getspec` just prints the volfile.
        if volume.state is model.VolumeState.CREATED and request.connection.program != "gluster":
            return None
        subject = CLIENT_GROUP + volume.name
        if unknown := caller_version.unknown_options(request, volume):
            log.warning(
                "a client is too old for the volume; upgrade it, or reset the options that it "
                "does not support",
                volume=volume.name,
                client=request.connection.peer_host,
                op_version=caller_version.op_version(request),
                needed=max(unknown.values()),
                options=sorted(unknown),
            )
            return GetspecReply("", {}, subject, op_errno=errno.ENOTSUP)
        trusted = request.connection.is_local
        seen = self._migrating.for_mount(volume)
        if request.connection.program not in ADMINISTRATION_TOOLS:
            seen = self._switching.for_mount(seen, request.connection.id)
        spec = gd2volgen.client_volfile(describer.describe(seen), trusted) + _emptied_bricks(volume)
        servers = self._servers(volume, request)
        return GetspecReply(
            spec, {"cluster.brick-vol-servers": servers} if servers else {}, subject
        )

    def _must_stay(self, volume: model.Volume, connection: ConnectionInfo) -> bool:
        """Return whether only this daemon can supply the credentials that a caller needs."""
        if not connection.is_local:
            return False
        if volume.tls or is_for_peers_only(volume.name):
            return True
        # From a loopback address it reaches only the daemons of this machine, which know its user.
        is_guarded = exposure.is_guarded(self._membership.view(), volume)
        return is_guarded and not is_loopback(connection.peer_host)

    def description(self, volume: model.Volume) -> dict[str, Any]:
        """Return this peer's VOLUME.json for gd2volgen, with the credentials hidden."""
        shown = msgspec.structs.replace(
            volume,
            username=HIDDEN,
            password=HIDDEN,
            tls=volume.tls and HIDDEN,
            options=shown_options(volume.options),
        )
        described = self._describer().describe(shown)
        built: dict[str, Any] = msgspec.to_builtins(described)
        return built

    def client_volfile(self, volume: model.Volume, *, trusted: bool = True) -> str:
        """Return the client volfile. Local clients are `trusted`, and remote ones are not."""
        seen = jobs.for_clients(self._membership.view(), volume, self._membership.online())
        described = self._describer().describe(seen)
        return gd2volgen.client_volfile(described, trusted)

    async def _brick_reply(
        self, request: GetspecRequest, view: model.View, key: str, describer: Describer
    ) -> GetspecReply | None:
        volume = view.volume(key.partition(".")[0])
        if volume is None:
            return None
        volume = heal_tuning.for_brick(volume).with_joining()
        for brick in volume.bricks():
            if brick.peer_id == self._membership.peer_id and key in describer.brick_ids(
                volume.name, brick.path
            ):
                status = self._processes.status(brick.path)
                version = caller_version.of_brick(request, status.pid)
                seen = self._former.for_brick(view, peer_access.for_brick(view, volume, brick))
                seen = removed_acls.for_brick(view, seen, running=status.online)
                seen = whole_mounts.for_brick(seen)
                spec = gd2volgen.brick_volfile(describer.describe(seen, version), brick.index)
                if self._processes.is_shared(brick.path) and not self._processes.may_load(
                    brick.path, multiplexing.settings_of(spec)
                ):
                    return None
                if truth(volume.options.get("changelog.changelog", "off")):
                    await changelog_links.make(brick.path)
                if number := self.reloads.get(brick.path):
                    spec += f"# reload {number}\n"
                return GetspecReply(spec, {}, BRICK_GROUP + volume.name)
        return None

    def _shd_reply(self, name: str) -> GetspecReply | None:
        volume = self._membership.view().volume(name)
        if volume is None or not self._processes.may_load(f"shd/{name}"):
            return None
        sets = healed_on(volume, self._membership.peer_id)
        defaults = heal_tuning.for_sets(self._membership.view(), volume, self._membership.peer_id)
        spec = gd2volgen.shd_volfile(self._describer().describe(volume), sets, defaults)
        # Without the pid file, the self-heal daemon stays idle.
        pidfile = self._processes.pid_file_of(f"shd/{name}")
        self._processes.volfile_served(f"shd/{name}")
        return GetspecReply(spec, {"pidfile": pidfile}, f"shd/{name}")

    def _rebalance_reply(self, name: str) -> GetspecReply | None:
        volume = self._membership.view().volume(name)
        if volume is None or volume.state is not model.VolumeState.STARTED:
            return None
        spec = gd2volgen.rebalance_volfile(self._describer().describe(volume))
        self._processes.volfile_served(rebalance_key(name))
        return GetspecReply(spec, {}, f"rebalance/{name}")

    def _servers(self, volume: model.Volume, request: GetspecRequest) -> str:
        """List up to 16 online peers as backup volfile servers, the volume's own peers first.

        Peers are listed under their bricks' host names, which clients can reach.

        A client tries the list once and never returns to its first server. It also keeps the source
        address of its first connection. A client that came through a loopback address or the unix
        socket therefore cannot reach another machine, and must not be sent to one.
        """
        connection = request.connection
        if connection.is_unix:
            return ""
        if self._must_stay(volume, connection):
            return self._way_back(request)
        stays_local = is_loopback(connection.peer_host)
        view, online = self._membership.view(), self._membership.online()
        owners = [p for p in volume.peer_ids() if p in online]
        others = heapq.nsmallest(SERVERS_LISTED_MAX - len(owners), online - set(owners))
        peers = [view.peer(p) for p in (*owners, *others)[:SERVERS_LISTED_MAX]]
        chosen = {brick.peer_id: brick.host for brick in volume.bricks() if brick.host}
        listed = ""
        for peer in filter(None, peers):
            own = peer.client_addresses[0]
            host = view.advertised_host(peer.id, chosen.get(peer.id) or model.host_of(own))
            if is_loopback(host) or not stays_local:
                listed += f"{caller_version.backup_server(request, host, port_of(own))} "
        if stays_local and connection.is_local and not listed:
            return self._way_back(request)
        return listed

    def _way_back(self, request: GetspecRequest) -> str:
        """Name this daemon again, so that it follows the mount's own backup-volfile-servers.

        A client ignores a server that it has already, so prefer an address that people rarely type.
        """
        connection = request.connection
        host = connection.local_address
        if self._bind_address in ("", "0.0.0.0") and ":" not in host:
            host = LOOPBACK
        return f"{caller_version.backup_server(request, host, connection.local_port)} "

    def _describer(self) -> Describer:
        return Describer(self._membership.view(), self._membership.peer_id, str(self._workdir))

    async def await_port(self, brick: str, connection: ConnectionInfo) -> None:
        """Wait for a starting brick's port, since self-heal daemons start faster than bricks."""
        path = self.names.path_of(brick)
        await self.screening.asked_for_port(path, connection)
        if self._processes.status(path).state == "starting":
            await self._processes.settled([path], SIGN_IN_S)
        if self.before_port is not None:
            await self.before_port(path)

    def port_of_brick(self, brick: str, local_address: str) -> int:
        return self._processes.port_of(self.names.path_of(brick))

    def sign_in(self, connection: ConnectionInfo, brick: str, port: int, pid: int) -> bool:
        return self._processes.signed_in(self.names.signs_in(brick, connection.id), port, pid)

    def sign_out(self, connection: ConnectionInfo, brick: str) -> None:
        self._processes.signed_out(self.names.signs_out(brick, connection.id))

    def volume_id(self, volume: str, connection: ConnectionInfo) -> str | None:
        view, address = self._membership.view(), connection.peer_host
        if (found := view.volume(volume)) is None:
            return None
        is_client = connection.is_local or client_lists.admits(view, found, [address])
        return found.id if is_client or client_lists.is_known(view, address) else None

    def event_notify(self, op: int, info: Mapping[str, str]) -> None:
        log.info(
            "received an event notification from a GlusterFS process",
            op=op,
            volume=info.get("volname", ""),
        )
        self._rebalances.event(op, info)


def _emptied_bricks(volume: model.Volume) -> str:
    """Return a comment that changes whenever clients find an empty brick under a known name.

    The mount of a subdirectory exits if a brick lacks that directory, but only until the mount has
    loaded a second volfile. From then on it tries again.
    """
    emptied = (brick for brick in volume.bricks() if brick.epoch or brick.alias)
    return "".join(f"# brick {brick.id} epoch {brick.epoch}\n" for brick in emptied)


def volume_of(key: str) -> str:
    """Return the volume name in a mount's volfile key."""
    return key.lstrip("/").removesuffix(".tcp")


def is_of_mount(key: str) -> bool:
    """
    >>> [is_of_mount(key) for key in ("/v1", "v1.tcp", "shd/v1", "v1.node1.bricks-a")]
    [True, True, False, False]
    """
    return not {"/", "."} & set(volume_of(key))


def never_had_volumes(membership: Membership) -> bool:
    """Return whether this peer's state has never had a volume, as after a detach.

    Mounts are then disconnected, because only that makes them try their next volfile server.
    """
    return membership.view().reader.get(model.VOLUMES_GUARD) is None and membership.current
