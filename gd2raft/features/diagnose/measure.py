"""The query with which a peer watches its bricks of a volume, their clients and its links."""

import asyncio
import contextlib
import os
import socket
import time
from collections import defaultdict
from typing import Annotated

import msgspec

from gd2raft.connections import Connection
from gd2raft.core import addresses, model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.diagnose import counters, smb
from gd2raft.features.diagnose.counters import ANSWER_S, DOWN, Counters
from gd2raft.features.diagnose.echo import Echo
from gd2raft.features.diagnose.links import BYTES_S, FACTOR
from gd2raft.features.diagnose.samples import BrickSample, Calls, Flow, LinkSample, Sample
from gd2raft.features.diagnose.tcp import Connections
from gd2raft.gluster.diagnostics.query import Query, QueryFailed
from gd2raft.process import procfs
from gd2raft.sunrpc.brickop import StatusOf

SECONDS_MIN, SECONDS, SECONDS_MAX = 3, 5, 15
TICK_S, PINGS_PER_TICK = 0.05, 6
RESOLVE_S, BURST_S, BURSTS_S = 1.0, 0.4, 2.5
PARTNERS_MAX, CLIENTS_MAX, AT_ONCE_MAX = 8, 16, 8


class MeasurementQuery(msgspec.Struct, frozen=True):
    """`clients` is the number of client machines whose links are probed, the busiest first."""

    seconds: Annotated[int, msgspec.Meta(ge=SECONDS_MIN, le=SECONDS_MAX)] = SECONDS
    clients: Annotated[int, msgspec.Meta(ge=0, le=CLIENTS_MAX)] = CLIENTS_MAX
    smb_users: bool = True


class BrickWatch:
    def __init__(self, context: FeatureContext, volume: model.Volume, brick: model.Brick) -> None:
        self._context, self._volume, self.brick = context, volume, brick
        self.sample = BrickSample()
        self._port = context.processes.port_of(brick.path)
        self._names: dict[tuple[str, int], str] = {}
        self._totals: dict[str, Calls] | None = None
        self._waits: list[bool] = []

    async def run(self, seconds: int) -> None:
        began = time.monotonic()
        for second in range(seconds + 1):
            await asyncio.sleep(began + second - time.monotonic())
            try:
                await self._list_clients()
                if not self.sample.error:
                    await self._count_calls()
            except QueryFailed as error:
                self.sample.slices, self.sample.error = [], str(error)
            if self.sample.silent or time.monotonic() > began + seconds:
                return

    async def _list_clients(self) -> None:
        name, brick, began = self._volume.name, self.brick, time.monotonic()
        try:
            reply = await self._context.operate(
                brick.path,
                lambda c: c.status(name, brick.served_as, StatusOf.CLIENTS),
                ANSWER_S,
                down=DOWN,
            )
        except QueryFailed:
            self.sample.silent = time.monotonic() - began > ANSWER_S - TICK_S
            raise
        for key, end in reply.output.items():
            host, _, port = end.rpartition(":")
            if key.endswith(".hostname") and port.isdigit():
                process = reply.output.get(key.replace(".hostname", ".name"), "")
                self._names[addresses.canonical(host), int(port)] = process

    async def _count_calls(self) -> None:
        totals = await self._context.instance(Counters).read(self._volume, self.brick)
        if self._totals is not None:
            self.sample.slices.append(counters.since(self._totals, totals))
        self._totals = totals

    def note_disk_wait(self) -> None:
        with contextlib.suppress(OSError):
            threads = os.listdir(
                f"/proc/{self._context.processes.status(self.brick.path).pid}/task"
            )
            self._waits.append(any(procfs.waits_for_disk(int(thread)) for thread in threads))
            self.sample.disk_wait = sum(self._waits) / len(self._waits)

    def clients(self, tcp: Connections) -> list[tuple[Connection, str]]:
        """Return the brick's connections with the process names of their clients."""
        own = ((c, (c.remote, c.remote_port)) for c in tcp.latest.values() if c.port == self._port)
        return [(each, self._names[end]) for each, end in own if end in self._names]


class Measurement:
    def __init__(
        self, context: FeatureContext, volume: model.Volume, wanted: MeasurementQuery
    ) -> None:
        self._context, self._view, self._volume, self._wanted = (
            context,
            context.view(),
            volume,
            wanted,
        )
        self._host = self._view.host(context.peer_id)
        self._bricks = [BrickWatch(context, volume, brick) for brick in context.bricks(volume)]
        self._tcp, self._sockets = Connections(), contextlib.ExitStack()
        self._echoes: dict[str, Echo] = {}
        self._machines: dict[str, str] = {}
        self._smb_users: dict[int, str] = {}
        self._sample = Sample(bricks={each.brick.id: each.sample for each in self._bricks})

    async def run(self) -> Sample:
        with self._sockets:
            await asyncio.gather(*map(self._probe_peer, self._partners()))
            await self._tcp.look()
            async with asyncio.TaskGroup() as group:
                for brick in self._bricks:
                    group.create_task(brick.run(self._wanted.seconds))
                group.create_task(self._find_smb_users())
                await self._watch()
            await self._send_bursts()
        return self._result()

    def _partners(self) -> list[model.Brick]:
        """Return one brick of each peer that shares a set with this one, and of the next peers."""
        me, bricks = self._context.peer_id, list(self._volume.bricks())
        at = next((n for n, brick in enumerate(bricks) if brick.peer_id == me), 0)
        sets = [s.bricks for s in self._volume.subvols if any(b.peer_id == me for b in s.bricks)]
        near = [brick for each in sets for brick in each if self._volume.set_size > 1]
        found = {b.peer_id: b for b in (*near, *bricks[at:], *bricks[:at]) if b.peer_id != me}
        return list(found.values())[:PARTNERS_MAX]

    async def _probe_peer(self, brick: model.Brick) -> None:
        """Probe the address that clients use, which may be in a separate storage network."""
        machine, host = self._view.host(brick.peer_id), self._view.brick_host(brick)
        try:
            async with asyncio.timeout(RESOLVE_S):
                found = await asyncio.get_running_loop().getaddrinfo(
                    host, 0, type=socket.SOCK_STREAM
                )
        except OSError:
            self._sample.links[machine] = LinkSample(error=f"the name {host} was not resolved")
            return
        known = [str(each[4][0]) for each in sorted(found, key=lambda each: each[0])]
        self._machines |= dict.fromkeys(known, machine)
        self._probe(machine, known[0])

    def _probe(self, machine: str, address: str, source: str = "") -> None:
        try:
            self._echoes[machine] = echo = Echo(address, source, self._sockets)
            self._sample.links[machine] = echo.sample
        except OSError as error:
            self._sample.links[machine] = LinkSample(
                error=f"ICMP cannot be sent ({error.strerror})"
            )

    def _machine(self, connection: Connection) -> str:
        """Return the host name of the peer at the other end, or else its address."""
        if (address := connection.remote) == connection.local:
            return self._host
        if address not in self._machines:
            peer = None if addresses.is_loopback(address) else self._view.find_peer(address)
            self._machines[address] = self._view.host(peer.id) if peer else address
        return self._machines[address]

    def _by_machine(self) -> dict[str, list[Connection]]:
        """Return the bricks' connections with other machines, the busiest first."""
        every = [each for brick in self._bricks for each, _ in brick.clients(self._tcp)]
        found = defaultdict(list)
        for each in sorted(every, key=lambda each: -self._tcp.traffic(each).load):
            if self._machine(each) != self._host and not addresses.is_loopback(each.remote):
                found[self._machine(each)].append(each)
        return found

    async def _watch(self) -> None:
        began, ticks = time.monotonic(), 0
        for second in range(1, self._wanted.seconds + 1):
            while time.monotonic() < began + second:
                for echo in self._echoes.values():
                    echo.ping(PINGS_PER_TICK)
                ticks += 1
                for brick in self._bricks[ticks % 4 :: 4]:
                    brick.note_disk_wait()
                await asyncio.sleep(TICK_S)
            await self._tcp.look()
            if second == 1:
                new = [
                    (m, c[0]) for m, c in self._by_machine().items() if m not in self._sample.links
                ]
                for machine, each in new[: self._wanted.clients]:
                    self._probe(machine, each.remote, each.local)
        for echo in self._echoes.values():
            echo.settle()

    async def _send_bursts(self) -> None:
        """Send one burst at a time, after all other measurements. A second one confirms a limit."""
        deadline = time.monotonic() + BURSTS_S
        for echo in [*self._echoes.values()] * 2:
            link = echo.sample
            if (
                not link.error
                and (link.bytes_s or 0.0) < FACTOR * BYTES_S
                and time.monotonic() < deadline
            ):
                await echo.burst(BURST_S)

    async def _find_smb_users(self) -> None:
        found = await smb.users(self._context, self._volume) if self._wanted.smb_users else {}
        if found is None:
            self._sample.unknown.append(
                f"The SMB users of {self._host} are unknown, because Samba does not answer."
            )
        self._smb_users = found or {}

    def _result(self) -> Sample:
        sample, tcp = self._sample, self._tcp
        for brick in self._bricks:
            brick.sample.flows = [
                Flow(self._machine(c), n, tcp.traffic(c)) for c, n in brick.clients(tcp)
            ]
        for machine, used in self._by_machine().items():
            unprobed = LinkSample(error="only the busiest clients are probed")
            tcp.complete(sample.links.setdefault(machine, unprobed), used)
        sample.smb_users = smb.flows(self._smb_users, tcp)
        if tcp.error:
            sample.unknown.append(f"The clients of {self._host} are unknown, because {tcp.error}.")
        return sample


class Measurements:
    """Limits the measurements that run on this peer at the same time."""

    def __init__(self, context: FeatureContext) -> None:
        self._context, self._running = context, 0

    async def run(self, volume: model.Volume, wanted: MeasurementQuery) -> Sample:
        if self._running >= AT_ONCE_MAX:
            raise QueryFailed(
                f"the peer is already running {AT_ONCE_MAX} diagnoses; try again later"
            )
        self._running += 1
        try:
            return await Measurement(self._context, volume, wanted).run()
        finally:
            self._running -= 1
            if not self._running:
                self._context.instance(Counters).forget()


async def _answer(
    context: FeatureContext, volume: model.Volume, wanted: MeasurementQuery
) -> Sample:
    return await context.instance(Measurements).run(volume, wanted)


QUERY = Query("diagnose", _answer, MeasurementQuery, members_only=True)
