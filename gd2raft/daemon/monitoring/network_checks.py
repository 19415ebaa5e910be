"""Runs connectivity checks on peers, and answers such requests for this peer.

The checks run only on demand: for `health`, after a probe, and after bricks were started. A peer
that cannot be queried, or is too old, reports nothing. core/monitoring/network/reachability.py chooses the
checks, and peers/reach.py performs them. The links between daemons belong to peers/links.
"""

import asyncio
import random
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

import msgspec

from gd2raft.beside_loop import beside_loop, frozen
from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX, Finding, brick_name
from gd2raft.core.monitoring.network import clock_skew, reachability
from gd2raft.core.monitoring.network.reachability import Check, ClientSurvey, Probes, VolumeClients
from gd2raft.core.pool.links import Pair
from gd2raft.daemon.monitoring.machine import Machine
from gd2raft.daemon.monitoring.peer_clocks import PeerClocks
from gd2raft.peers.allowance import Allowance
from gd2raft.peers.links.knowledge import Links
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.peers.reach import CHECK_S, Reach
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.fields import cut
from gd2raft.rpc.staggering import call_each

CONFIRM_S = 0.5
"""Delay before confirming a client problem. A client briefly lacks bricks while (un)mounting."""


class NetworkChecks:
    """Runs the checks. `own_clients` returns a volume's clients as this peer knows them."""

    def __init__(
        self,
        pool: PoolMembership,
        peers: PeerClient,
        reach: Reach,
        links: Links,
        machine: Machine,
        own_clients: Callable[[model.Volume], Awaitable[VolumeClients]],
    ) -> None:
        self._pool = pool
        self._peers = peers
        self._reach = reach
        self._links = links
        self._machine = machine
        self._own_clients = own_clients
        self._failed: dict[Check, str] = {}
        self._troubled: dict[str, list[str]] = {}  # The reporting peers of each troubled volume.
        self._clocks = PeerClocks(pool, lambda peer_id: self._ask(peer_id, ()))
        links.heard_clock = self._clocks.heard
        self._allowance = Allowance()
        self._running: asyncio.Task[Probes] | None = None

    async def close(self) -> None:
        if self._running is not None:
            self._running.cancel()

    async def probes(self) -> Probes:
        """Run the connectivity checks for `health`. Concurrent callers share one run."""
        if self._running is None or self._running.done():
            self._running = asyncio.create_task(self._find())
        found, _ = await asyncio.gather(asyncio.shield(self._running), self._links.survey())
        # The survey's answers carry the clocks.
        return found._replace(ahead_s=await self._clocks.offsets())

    async def clock_offset(self, peer_id: str) -> float | None:
        """Return the seconds by which a peer's clock is ahead, or None if it does not answer."""
        asked_at = time.time()
        answer = await self._peers.reach(peer_id, methods.ReachQuery([]), CHECK_S)
        return clock_skew.ahead_s(answer.time_s, asked_at, time.time()) if answer.time_s else None

    async def clients_without_daemon(self, volume: model.Volume) -> list[Finding]:
        """Return a finding for the mounts of a volume that are not connected to any daemon."""
        peers = reachability.sample_volumes([volume], self._online()).get(volume.name, [])
        of_pool = await self._with_other_peers(volume, await self.reports(peers, volume))
        return reachability.without_daemon(self._pool.view(), volume, of_pool)

    async def check_peers(self, peer_ids: Sequence[str]) -> list[str]:
        """Return warnings about connections that fail between these new peers and the others.

        A large pool is busy applying the join, so its checks are left to the next `health`. Before
        the commit, the new peer and the pool have already reached each other once.
        """
        checks = reachability.probe_checks(self._pool.view(), peer_ids, self._online())
        if len(self._pool.online()) > ASKED_MAX:
            self._links.doubt(_pairs(checks))
            return []
        failed = await self._run(checks)
        self._links.doubt(_pairs(failed))
        return [finding.what for finding in reachability.of_checks(self._pool.view(), failed)]

    async def check_bricks(self, volume_name: str) -> list[str]:
        """Return warnings about the newest bricks that are read-only or that this peer cannot reach."""
        if (volume := self._pool.view().volume(volume_name)) is None:
            return []
        bricks = list(volume.bricks())[-reachability.GROUP_MAX :]
        checks = (Check(self._pool.peer_id, "brick", b.id, volume.name) for b in bricks)
        thin = reachability.thin_arbiter_checks(volume, [self._pool.peer_id])
        return await self._warnings(list(filter(self._is_possible, (*checks, *thin))))

    async def _warnings(self, checks: Sequence[Check]) -> list[str]:
        failed, read_only = await asyncio.gather(self._run(checks), self._read_only(checks))
        self._failed |= failed
        return [f.what for f in reachability.of_checks(self._pool.view(), failed)] + read_only

    async def _read_only(self, checks: Sequence[Check]) -> list[str]:
        """Return a warning for each checked brick that `health` would report as read-only."""
        view = self._pool.view()
        found = (reachability.find_brick(view, c.volume, c.target) for c in checks if c.volume)
        bricks = list(filter(None, found))
        peers = list({brick.peer_id for brick in bricks})
        reports = dict(zip(peers, await asyncio.gather(*map(self._notices, peers)), strict=True))
        return [
            f"brick {brick_name(view, b)} is on a read-only disk; writes to it fail until the "
            "disk is remounted read-write"
            for b in bricks
            if any(b.path in n.read_only for n in reports[b.peer_id])
        ]

    async def _notices(self, peer_id: str) -> list[methods.Notice]:
        if peer_id == self._pool.peer_id:
            return await self._machine.notices()
        state = await self._peers.report(peer_id)
        return state.notices if state else []

    def _online(self) -> list[str]:
        """Return the online peers: this peer, then the voters, then the rest in random order."""
        online = self._pool.online()
        voters = [peer for peer in self._pool.member.known_voters() if peer in online]
        others = random.sample(list(online), len(online))
        return list(dict.fromkeys((self._pool.peer_id, *voters, *others)))

    async def _find(self) -> Probes:
        checks, volumes = await self._sample() if self._allowance.is_available() else ([], {})
        checks += list(filter(self._is_possible, self._failed))[: reachability.BRICK_CHECKS_MAX]
        volumes |= self._troubled
        self._failed, of_clients = await asyncio.gather(self._run(checks), self._clients(volumes))
        if of_clients:
            await asyncio.sleep(CONFIRM_S)
            of_clients = await self._clients({name: volumes[name] for name in of_clients})
        troubled = list(of_clients)[: reachability.VOLUMES_MAX]
        self._troubled = {name: volumes[name] for name in troubled}
        failed = {check: why for check, why in self._failed.items() if self._is_possible(check)}
        return Probes(failed, of_clients)

    async def _sample(self) -> tuple[list[Check], dict[str, list[str]]]:
        view = frozen(self._pool.view(), self._pool.store.revision)
        volumes = await beside_loop(_random_volumes, view, self._online())
        checks = reachability.brick_checks(view, volumes)
        self._allowance.spend(len(checks) + sum(map(len, volumes.values())))
        return checks, volumes

    def _is_possible(self, check: Check) -> bool:
        """Return whether both ends are up. Offline and stopped ones are reported elsewhere."""
        view, target = self._pool.view(), check.target
        if check.volume:
            volume = view.volume(check.volume)
            if volume is None or volume.state is not model.VolumeState.STARTED:
                return False
        if check.kind == "brick":
            if (brick := reachability.find_brick(view, check.volume, check.target)) is None:
                return False
            target = brick.peer_id
        return {check.by, target} <= self._pool.online()

    async def _run(self, checks: Iterable[Check]) -> dict[Check, str]:
        """Run the checks with one message per peer, and return the failures with their reasons."""
        by_peer: dict[str, list[Check]] = {}
        for check in dict.fromkeys(checks):
            by_peer.setdefault(check.by, []).append(check)
        answers = await call_each(lambda peer: self._ask(peer, by_peer[peer]), by_peer)
        return {check: why for answer in answers for check, why in answer if why}

    async def _ask(self, peer_id: str, checks: Sequence[Check]) -> Iterable[tuple[Check, str]]:
        query = methods.ReachQuery([self._message(check) for check in checks])
        if peer_id == self._pool.peer_id:
            problems = (await self._answer(query)).problems
        else:
            asked_at = time.time()
            answer = await self._peers.reach(peer_id, query, CHECK_S)
            problems = answer.problems
            if answer.time_s:
                self._clocks.heard(peer_id, answer.time_s, asked_at)
        return zip(checks, problems, strict=False)

    def _message(self, check: Check) -> methods.ReachCheck:
        peer = self._pool.view().peer(check.target)
        addresses = list(peer.addresses) if peer is not None else []
        return methods.ReachCheck(check.kind, check.target, check.volume, addresses)

    async def _clients(self, volumes: Mapping[str, Sequence[str]]) -> dict[str, ClientSurvey]:
        """Ask these peers of each volume about its clients. Return the surveys that show a problem."""
        view, online = self._pool.view(), self._pool.online()

        async def survey(volume: model.Volume) -> ClientSurvey:
            reports = await self.reports([p for p in volumes[volume.name] if p in online], volume)
            return ClientSurvey(reports, await self._with_other_peers(volume, reports))

        there = list(filter(None, map(view.volume, sorted(volumes))))
        surveys = zip(there, await asyncio.gather(*map(survey, there)), strict=True)
        return {volume.name: each for volume, each in surveys if each.findings(view, volume)}

    async def _with_other_peers(
        self, volume: model.Volume, reports: dict[str, VolumeClients]
    ) -> dict[str, VolumeClients]:
        """Return the reports of all peers if a mount seems to have no daemon, and otherwise none.

        Any peer may serve a mount, also one without a brick of the volume.
        """
        view, online = self._pool.view(), self._pool.online()
        if len(online) > ASKED_MAX or not reachability.without_daemon(view, volume, reports):
            return {}
        others = await self.reports([peer for peer in online if peer not in reports], volume)
        return reports | others

    async def reports(self, peers: Sequence[str], volume: model.Volume) -> dict[str, VolumeClients]:
        reports = await asyncio.gather(*(self._report(peer, volume) for peer in peers))
        return dict(zip(peers, reports, strict=True))

    async def _report(self, peer_id: str, volume: model.Volume) -> VolumeClients:
        if peer_id == self._pool.peer_id:
            return await self._own_clients(volume)
        return await self._peers.clients(peer_id, volume.name)

    # Requests from other peers

    def handlers(self) -> Handlers:
        return {methods.PEER_REACH: self.on_reach, methods.VOLUME_CLIENTS: self.on_clients}

    async def on_reach(self, _: Connection, query: methods.ReachQuery) -> methods.ReachAnswer:
        return await self._answer(query)

    async def on_clients(self, _: Connection, query: methods.VolumeQuery) -> methods.Answer:
        volume = self._pool.view().volume(query.volume)
        found = VolumeClients() if volume is None else await self._own_clients(volume)
        return methods.Answer(msgspec.json.encode(found))

    async def _answer(self, query: methods.ReachQuery) -> methods.ReachAnswer:
        results = await asyncio.gather(*map(self._check, query.checks))
        problems = [cut(problem) for problem, _ in results]
        return methods.ReachAnswer(problems, round(time.time()), [state for _, state in results])

    async def _check(self, check: methods.ReachCheck) -> tuple[str, str]:
        """Return the check's problem, and the state of the link if it concerns a peer."""
        if check.kind == "peer" and check.addresses:
            link = await self._links.test(check.target, check.addresses)
            return link.problem, link.state.value
        return await self._reach.problem(check), ""


def _pairs(checks: Iterable[Check]) -> list[Pair]:
    return [Pair(check.by, check.target) for check in checks if check.kind == "peer"]


def _random_volumes(view: model.View, online: Sequence[str]) -> dict[str, list[str]]:
    every = view.volumes()
    return reachability.sample_volumes(random.sample(every, len(every)), online)
