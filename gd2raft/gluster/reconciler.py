"""GlusterFS's side of the daemon: from the replicated state to volfiles, bricks, self-heal daemons
and notified clients.

Level-triggered: whatever changed, the wanted processes are computed from the state as it is and
handed to the process supervisor, and the connections whose volfile changed are told. It must not know how
the state came about.
"""

from __future__ import annotations

import asyncio
import errno
import heapq
import re
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

import msgspec
import structlog

import gd2volgen
from gd2raft.certificates import volume_tls
from gd2raft.certificates.issuing import CannotIssue
from gd2raft.core import lifted_lists, model, peer_access
from gd2raft.core.addresses import port_of
from gd2raft.core.changes import Changes
from gd2raft.gluster import caller_version, node_services, volume_clients
from gd2raft.gluster.desired_processes import DesiredProcesses
from gd2raft.gluster.former_connections import FormerConnections
from gd2raft.gluster.mount_readiness import MountReadiness
from gd2raft.gluster.quota_crawl import FOLDER as CRAWL_NOTES
from gd2raft.gluster.quota_crawl import Crawls
from gd2raft.gluster.rebalance import Rebalances
from gd2raft.gluster.rebalance_process import key_of as rebalance_key
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.gluster.volgen_input import Describer
from gd2raft.membership import Membership
from gd2raft.process import BrickSpec, ProcessManager, ServiceSpec
from gd2raft.process.mount import MountPlace
from gd2raft.sunrpc.backend import ConnectionInfo, GetspecReply, GetspecRequest
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, HealOp, StatusOf
from gd2raft.sunrpc.server import SunRpcServer
from gd2raft.tasks import cancel_tasks

SERVERS_LISTED_MAX = 16
BREATH_S = 0.01
"""The answer to the client goes first, and changes that come together are followed together.

(Steps that wait for it follow at once.)
"""
CLIENTS_GO_S = 4.0
"""So long a brick that has left its volume waits for its clients to go. One that does I/O has gone
within a second; an idle one keeps its old graph until its next operation, and switches before that
(seen)."""
FETCH_S = 2.0
SIGN_IN_S = 2.0
CLIENTS_POLL_S = 0.2
HIDDEN = "hidden"
"""In place of credentials."""
CRAWLED = "client_per_brick/"

log = structlog.get_logger("gluster")


CERTIFICATES = re.compile(rf"{volume_tls.FOLDER}/([0-9a-f]+)/")
"""In the volfile of a process that needs them."""


class Reconciler:
    """Implements sunrpc's Backend, and keeps this peer's processes as the state says.

    `host`: the address that bricks and services reach this daemon at and listen on. `misplaced`: no
    brick may run here for now, since clients would take it for another peer's.
    """

    def __init__(
        self,
        *,
        membership: Membership,
        host: str,
        port: int,
        bind_address: str,
        rundir: Path,
        workdir: Path,
        processes: ProcessManager,
        mounts: MountPlace,
        misplaced: Callable[[], bool],
        quorum: ServerQuorum,
        certificates: volume_tls.VolumeTls,
    ) -> None:
        self.certificates = certificates
        self._membership = membership
        self._mount_readiness = MountReadiness(membership)
        self._rundir = rundir
        self._workdir = workdir
        self._misplaced = misplaced
        self._processes = processes
        self._quorum = quorum
        self.server: SunRpcServer | None = None
        self._dirty: set[str] = set()
        self._everything = False
        self._wake = asyncio.Event()
        self._was_idle = False  # when the state was followed last
        self._follow_lock = asyncio.Lock()
        self.rebalances = Rebalances(
            membership=membership,
            processes=processes,
            folder=workdir / "jobs",
            host=host,
            port=port,
            changed=lambda volume: self.changed([volume]),
        )
        self._desired = DesiredProcesses(
            membership=membership,
            host=host,
            port=port,
            bind_address=bind_address,
            workdir=workdir,
            processes=processes,
            rebalances=self.rebalances,
            misplaced=misplaced,
            quorum=quorum,
        )
        self._former = FormerConnections(workdir, self._bricks_listen, self._reconfigure)
        self.crawls = Crawls(workdir / CRAWL_NOTES, mounts, self._crawl_key)
        self._volume_of: dict[str, str] = {}  # key of a process that was wanted -> its volume
        self._task: asyncio.Task[None] | None = None

    # following the state

    def start(self) -> None:
        if self._membership.view().reader.get(model.VOLUMES_GUARD) is None:
            self._keep_unknown()
        self._task = asyncio.create_task(self._run(), name="gluster follows the state")
        self._everything = True
        self._wake.set()

    def _keep_unknown(self) -> None:
        """A state that never had a volume can't say that one is to end: it may be a new one, where
        the right folder was not found.
        """
        if pids := self._processes.keep_unknown():
            log.warning(
                "processes of GlusterFS run here, and this peer's state has never had a volume: they are left alone. Is its state folder the right one?",
                state=str(self._workdir),
                pids=pids,
            )

    async def close(self) -> None:
        await cancel_tasks(self._task)
        await self.rebalances.close()
        await self.crawls.close()

    def changed(self, volumes: Iterable[str] | None) -> None:
        """These volumes changed (None: anything may have).

        Of a thousand peers most have nothing to follow when others join.
        """
        if self._was_idle and self._nothing_here() and not self._claims():
            return
        self._was_idle = False
        if volumes is None:
            self._everything = True
        else:
            volumes = set(volumes)
            self._dirty |= volumes
            for name in volumes:
                self.rebalances.wake(name)
        self._wake.set()

    async def _run(self) -> None:
        while True:
            await self._wake.wait()
            await asyncio.sleep(BREATH_S)
            self._wake.clear()
            names, everything = self._dirty, self._everything
            self._dirty = set()
            self._everything = False
            try:
                await self.follow()
                await self._refresh(names, everything)
                await self._former.end(self._membership.view(), self._desired.started())
                if self.server is not None and self._never_had_volumes():
                    self.server.hang_up(is_of_mount)
                self._was_idle = self._nothing_here() and not self._claims()
            except Exception:
                log.exception(
                    "applying the volumes' state to this peer's processes raised an error, trying again"
                )
                self._everything = True
                await asyncio.sleep(1.0)
                self._wake.set()

    def cares(self, changes: Changes) -> bool:
        """False: nothing of GlusterFS runs here, nobody is connected, and these changes bring no
        brick. (Of a thousand peers nearly all, at each change.)
        """
        return not (self._was_idle and self._nothing_here()) or (
            bool(changes.under(model.BRICKS)) and bool(self._claims())
        )

    def _never_had_volumes(self) -> bool:
        """As after a detach. A mount tries its next volfile server only when it is hung up on."""
        guard = self._membership.view().reader.get(model.VOLUMES_GUARD)
        return guard is None and self._membership.current

    def _nothing_here(self) -> bool:
        return not self._processes.keys() and not (self.server and self.server.connected)

    def _claims(self) -> Mapping[str, model.BrickClaim]:
        """The bricks that this peer is to have."""
        return self._membership.view().brick_claims(self._membership.peer_id)

    async def _refresh(self, names: set[str], everything: bool) -> None:
        if self.server is not None and (names or everything):
            told = await self.server.refresh(lambda group: everything or is_about(group, names))
            if told:
                log.info(
                    "notified clients and bricks of changed volfiles",
                    connections=told,
                    volumes=sorted(names)[:10],
                )

    async def follow(self) -> None:
        """Make this peer's processes as the state says."""
        async with self._follow_lock:
            bricks, services = self._desired.look()
            self._remember(bricks, services)
            # An old state may lack a volume, or have it stopped: nothing is stopped on its word.
            await self._processes.follow(
                bricks,
                services,
                stop_others=self._membership.current or self._misplaced(),
                stop=self._quorum.stopped,
            )
            self._follow_crawls()

    async def follow_volume(
        self, name: str, timeout_s: float, bricks: list[str] | None = None
    ) -> list[str]:
        """Follow, then wait until this volume's processes (of its bricks only these) are as wanted:
        what isn't, and why.
        """
        await self.follow()
        await self._refresh({name}, False)
        volume = self._membership.view().volume(name)
        if volume is not None and volume.state is model.VolumeState.STARTED:
            mine = [
                b.path
                for b in volume.with_joining().bricks()
                if b.peer_id == self._membership.peer_id
            ]
            keys = [path for path in mine if bricks is None or path in bricks]
            self._processes.retry(keys)
            await self._bricks_fetch(name)
            keys.append(rebalance_key(name))
        else:
            keys = [key for key in self._processes.keys() if self._volume_of.get(key) == name]
        if volume is not None and self._membership.peer_id in volume.peer_ids():
            keys += node_services.names_for(volume)
        return [str(p) for p in await self._processes.settled(keys, timeout_s)]

    async def serve_quota(self, volume: model.Volume, timeout_s: float) -> bool:
        """Have this peer's quotad serve the volume: whether it had to be started anew for that.

        Raises OSError.
        """
        if any(v.id == volume.id for v in (*self._desired.started(), *self._desired.listed())):
            return False
        self._desired.add_listed(volume)
        await self.follow()
        if problems := await self._processes.settled([node_services.QUOTAD], timeout_s):
            raise OSError(str(problems[0]))
        return True

    def _bricks_listen(self, volume: model.Volume) -> bool:
        """Whether all that run here are connected to this daemon, and have their latest volfile."""
        group, here = f"brick/{volume.name}", self._membership.peer_id
        if self.server is None or self.server.is_fetching(group):
            return False
        pids = [self._processes.status(b.path).pid for b in volume.bricks() if b.peer_id == here]
        return sum(c.group == group for c in self.server.clients()) >= sum(map(bool, pids))

    async def _reconfigure(self, volume: str) -> None:
        await self._refresh({volume}, False)
        await self._bricks_fetch(volume)

    async def _bricks_fetch(self, volume: str) -> None:
        """What is started next may need their new volfile, such as its password."""
        for _ in range(int(FETCH_S / BREATH_S)):
            if self.server is None or not self.server.is_fetching(f"brick/{volume}"):
                return
            await asyncio.sleep(BREATH_S)

    async def mounted_from(self, volume: str, path: str) -> set[str]:
        """Raises BrickOpFailed."""
        return await volume_clients.mounted_from(volume, path, self._processes)

    async def brick_online(self, path: str, timeout_s: float) -> bool:
        """Whether the brick serves, or comes to within the time."""
        if not self._processes.status(path).online:
            await self._processes.settled([path], timeout_s)
        return self._processes.status(path).online

    async def release_brick(self, volume: str, path: str, timeout_s: float) -> None:
        """End a brick that its volume is without: its clients are told already, and get some time
        to go by themselves.
        """
        loop = asyncio.get_running_loop()
        deadline = loop.time() + min(CLIENTS_GO_S, timeout_s / 2)
        while loop.time() < deadline and await self._clients_of(volume, path):  # noqa: ASYNC110
            await asyncio.sleep(CLIENTS_POLL_S)
        self._desired.released.add(path)
        await self.follow()
        await self._processes.settled([path], timeout_s / 2)

    async def heal(self, volume: str) -> None:
        """Let this peer's self-heal daemon look through what it knows to be bad.

        Raises BrickOpFailed.
        """
        found = self._membership.view().volume(volume)
        sets = (
            [f"{volume}-{s.type.value}-{i}" for i, s in enumerate(found.subvols)]
            if found is not None
            else []
        )
        await BrickOpClient(self._processes.socket_of(f"shd/{volume}"), timeout_s=5.0).heal(
            HealOp.INDEX, sets
        )

    async def _clients_of(self, volume: str, path: str) -> int:
        """How many are connected to a brick; 0 too when it doesn't run or can't be asked."""
        if not self._processes.status(path).online:
            return 0
        try:
            reply = await BrickOpClient(self._processes.socket_of(path), timeout_s=2.0).status(
                volume, path, StatusOf.CLIENTS
            )
            return int(reply.output.get("clientcount", "0"))
        except (BrickOpFailed, ValueError):
            return 0

    def _remember(self, bricks: list[BrickSpec], services: list[ServiceSpec]) -> None:
        self._volume_of |= {b.brick_path: b.volume for b in bricks}
        self._volume_of |= {s.name: s.name.partition("/")[2] for s in services}
        known = set(self._processes.keys())
        wanted = {b.brick_path for b in bricks} | {s.name for s in services}
        self._volume_of = {k: v for k, v in self._volume_of.items() if k in known or k in wanted}

    def _follow_crawls(self) -> None:
        self.crawls.follow(
            self._desired.started(),
            self._membership.peer_id,
            existing=self._volume_ids if self._membership.current else None,
        )

    def _volume_ids(self) -> frozenset[str]:
        return frozenset(volume.id for volume in self._membership.view().volumes())

    def _describer(self) -> Describer:
        return Describer(self._membership.view(), self._membership.peer_id, str(self._workdir))

    def _crawl_key(self, volume: model.Volume, brick: model.Brick) -> str:
        describer = self._describer()
        return f"{CRAWLED}{volume.name}.client.{gd2volgen.brick_file_stem(describer.host(brick.peer_id), brick.path)}.vol"

    async def hold(self, path: str, transaction: str, timeout_s: float) -> list[str]:
        """End the process of a brick, and don't start it again while the transaction lives: why it
        still runs, or nothing.
        """
        self._desired.held[path] = transaction
        await self.follow()
        return [str(p) for p in await self._processes.settled([path], timeout_s)]

    async def unhold(self, path: str) -> None:
        self._desired.held.pop(path, None)
        await self.follow()

    # sunrpc's Backend

    async def await_bricks(self, key: str) -> None:
        if (
            volume := self._membership.view().volume(key.lstrip("/").removesuffix(".tcp"))
        ) is not None:
            await self._mount_readiness.wait(volume)

    async def getspec(self, request: GetspecRequest) -> GetspecReply | None:
        """Other machines get what a client mounts with, and nothing else: bricks, self-heal daemons,
        rebalance and the other services, whose volfiles have passwords, are processes of this one.
        """
        reply = await self._volfile(request)
        stray = reply is None and is_of_mount(request.key) and self._never_had_volumes()
        if stray or self._former.waits:
            self._wake.set()
        if reply is not None and (found := CERTIFICATES.search(reply.spec)):
            try:
                await self.certificates.ready(self._membership, found[1])
            except (CannotIssue, OSError) as error:
                log.error("no certificate for a volume", volfile=request.key, why=str(error))
                if not self.certificates.has(found[1]):  # else clients go on with the old ones
                    return None
        return reply

    async def _volfile(self, request: GetspecRequest) -> GetspecReply | None:
        key = request.key.lstrip("/")
        if not request.connection.is_local:
            return self._remote_reply(request, key)
        if key.startswith("shd/"):
            return self._shd_reply(key[len("shd/") :])
        if key.startswith("rebalance/"):
            return self._rebalance_reply(key[len("rebalance/") :])
        view = self._membership.view()
        describer = self._describer()
        if key.startswith(node_services.PREFIX):
            self._processes.volfile_served(key)
            started, listed = self._desired.started(), self._desired.listed()
            return node_services.reply(key, started, describer.describe, listed)
        if key.startswith(CRAWLED):
            return self._crawl_reply(view, key, describer)
        if (volume := view.volume(key.removesuffix(".tcp"))) is not None:
            return self._client_reply(request, volume, describer)
        return self._brick_reply(request, view, key, describer)

    def _remote_reply(self, request: GetspecRequest, key: str) -> GetspecReply | None:
        volume = self._membership.view().volume(key.removesuffix(".tcp"))
        if volume is None:
            return None
        return self._client_reply(request, volume, self._describer())

    def _client_reply(
        self, request: GetspecRequest, volume: model.Volume, describer: Describer
    ) -> GetspecReply | None:
        if volume.state is model.VolumeState.CREATED:
            return None
        subject = f"client/{volume.name}"
        if unknown := caller_version.unknown_options(request, volume):
            log.warning(
                "a client is too old for the volume: upgrade it, or reset the options that it doesn't know",
                volume=volume.name,
                client=request.connection.peer_host,
                op_version=caller_version.op_version(request),
                needed=max(unknown.values()),
                options=sorted(unknown),
            )
            return GetspecReply("", {}, subject, op_errno=errno.ENOTSUP)
        trusted = request.connection.is_local
        spec = gd2volgen.client_volfile(describer.describe(volume), trusted)
        if trusted and volume.tls:
            # Only this daemon names the mount's certificate, so it must not move to another one.
            return GetspecReply(spec, {}, subject)
        return GetspecReply(spec, {"cluster.brick-vol-servers": self._servers(volume)}, subject)

    def description(self, volume: model.Volume) -> dict[str, Any]:
        """VOLUME.json for gd2volgen, as this peer has it.

        It may be shown: the volume's credentials are not in it.
        """
        shown = msgspec.structs.replace(
            volume, username=HIDDEN, password=HIDDEN, tls=volume.tls and HIDDEN
        )
        described = self._describer().describe(shown)
        built: dict[str, Any] = msgspec.to_builtins(described)
        return built

    def client_volfile(self, volume: model.Volume, *, trusted: bool = True) -> str:
        """What a client on this peer is given; on another machine it isn't `trusted`."""
        return gd2volgen.client_volfile(
            self._describer().describe(volume),
            trusted,
        )

    def _brick_reply(
        self, request: GetspecRequest, view: model.View, key: str, describer: Describer
    ) -> GetspecReply | None:
        volume = view.volume(key.partition(".")[0])
        if volume is None:
            return None
        volume = volume.with_joining()
        for brick in volume.bricks():
            if brick.peer_id == self._membership.peer_id and key in describer.brick_ids(
                volume.name, brick.path
            ):
                status = self._processes.status(brick.path)
                version = caller_version.of_brick(request, status.pid)
                seen = self._former.for_brick(view, peer_access.for_brick(view, volume, brick))
                seen = lifted_lists.for_brick(view, seen, running=status.online)
                spec = gd2volgen.brick_volfile(describer.describe(seen, version), brick.index)
                return GetspecReply(spec, {}, f"brick/{volume.name}")
        return None

    def _crawl_reply(self, view: model.View, key: str, describer: Describer) -> GetspecReply | None:
        volume = view.volume(key.removeprefix(CRAWLED).partition(".")[0])
        for brick in volume.bricks() if volume is not None else ():
            if (
                volume is not None
                and brick.peer_id == self._membership.peer_id
                and key == self._crawl_key(volume, brick)
            ):
                description = describer.describe(volume)
                found = next(
                    b for s in description.subvols for b in s.bricks if b.index == brick.index
                )
                return GetspecReply(
                    gd2volgen.quota_client_volfile(description, found), {}, f"crawl/{volume.name}"
                )
        return None

    def _shd_reply(self, name: str) -> GetspecReply | None:
        volume = self._membership.view().volume(name)
        if volume is None:
            return None
        spec = gd2volgen.shd_volfile(self._describer().describe(volume))
        # without it the shd stays idle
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

    def _servers(self, volume: model.Volume) -> str:
        """Up to 16 peers online, those with bricks of the volume first, so that clients fail over
        by themselves. By the names of the bricks, which clients reach; GlusterFS takes no brackets.
        """
        view, online = self._membership.view(), self._membership.online()
        owners = [p for p in volume.peer_ids() if p in online]
        others = heapq.nsmallest(SERVERS_LISTED_MAX - len(owners), online - set(owners))
        peers = [view.peer(p) for p in (*owners, *others)[:SERVERS_LISTED_MAX]]
        chosen = {brick.peer_id: brick.host for brick in volume.bricks() if brick.host}
        listed = ""
        for peer in filter(None, peers):
            own = peer.client_addresses[0]
            host = view.told_host(peer.id, chosen.get(peer.id) or model.host_of(own))
            listed += f"{host}:{port_of(own)} "
        return listed

    async def await_port(self, brick: str) -> None:
        """Self-heal daemons start together with the bricks, and are quicker."""
        if self._processes.status(brick).state == "starting":
            await self._processes.settled([brick], SIGN_IN_S)

    def port_of_brick(self, brick: str, local_address: str) -> int:
        return self._processes.port_of(brick)

    def sign_in(self, connection: ConnectionInfo, brick: str, port: int, pid: int) -> bool:
        return self._processes.signed_in(brick, port, pid)

    def sign_out(self, connection: ConnectionInfo, brick: str) -> None:
        self._processes.signed_out(brick)

    def volume_id(self, volume: str) -> str | None:
        found = self._membership.view().volume(volume)
        return None if found is None else found.id

    def event_notify(self, op: int, info: Mapping[str, str]) -> None:
        log.info(
            "event notification from a GlusterFS process", op=op, volume=info.get("volname", "")
        )
        self.rebalances.event(op, info)


def is_of_mount(key: str) -> bool:
    """
    >>> [is_of_mount(key) for key in ("/v1", "v1.tcp", "shd/v1", "v1.node1.bricks-a")]
    [True, True, False, False]
    """
    return not {"/", "."} & set(key.lstrip("/").removesuffix(".tcp"))


def is_about(group: str, names: set[str]) -> bool:
    """Whether a change of these volumes may concern a GETSPEC group.

    Services of several volumes are always looked at.
    """
    return group.startswith(node_services.PREFIX) or group_volume(group) in names


def group_volume(group: str) -> str:
    """The volume of a GETSPEC group or key.

    >>> group_volume("client/v1"), group_volume("shd/v1"), group_volume("/v1")
    ('v1', 'v1', 'v1')
    """
    head, slash, tail = group.partition("/")
    return tail if slash and head else (head or tail).partition(".")[0]
