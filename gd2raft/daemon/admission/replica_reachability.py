"""Refuses a new replica that self-heal could not reach, before anything is changed.

The new brick is not running yet. Its peer therefore listens briefly on a port in the brick range,
and asks the peers of the existing copies to connect to it by the name that clients would use. Peers
that cannot be queried are ignored, and a DNS timeout does not cause a refusal.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Sequence

import msgspec

from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.guards.effects import BricksFilled
from gd2raft.core.monitoring.network.reachability import MEMBERS_MAX, NEWCOMERS_MAX
from gd2raft.core.options.options import ADDRESS_FAMILY
from gd2raft.core.plan import Refused
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.peers.names import Names
from gd2raft.peers.reach import CHECK_S, why_no_brick
from gd2raft.process.ports import PortRange
from gd2raft.process.specs import Refusal
from gd2raft.queries.kind import QueryKind


class Newcomer(msgspec.Struct, frozen=True):
    """The peers `by` are to reach the queried peer as `host`."""

    host: str
    by: list[str]


class Reached(msgspec.Struct, frozen=True):
    """Why each peer cannot reach the newcomer, or "" if it can."""

    problems: dict[str, str]


class Target(msgspec.Struct, frozen=True):
    host: str
    ports: list[int]


class Attempt(msgspec.Struct, frozen=True):
    problem: str


BE_REACHED = QueryKind("be-reached", Newcomer, Reached)
REACH = QueryKind("reach", Target, Attempt)


class NewCopies:
    """Runs the check on the initiator, and answers the queries that it sends to other peers."""

    def __init__(self, config: Config, queries: VolumeQueries, names: Names) -> None:
        self._config = config
        self._context = queries.context
        self._names = names
        queries.add(
            Query.of(BE_REACHED, self._be_reached, members_only=True),
            Query.of(REACH, self._reach, members_only=True),
        )

    def rule(self) -> Rule:
        summary = "The peers of the other copies can reach the new brick's host and ports."
        return Rule(effect=BricksFilled, summary=summary, check=self._check_targets)

    async def _check_targets(
        self, context: FeatureContext, effect: BricksFilled, _: Caller
    ) -> list[str]:
        view = context.view()
        volume = effect.volume
        if volume.state is not model.VolumeState.STARTED:
            return []
        known = {brick.id for brick in volume.bricks()}
        new = [brick for brick in effect.bricks if brick.id not in known]
        hosts = {view.brick_host(brick): brick.peer_id for brick in new}
        tried = list(hosts.items())[:NEWCOMERS_MAX]
        await asyncio.gather(*(self._check(view, volume, *each) for each in tried))
        return []

    async def _check(self, view: model.View, volume: model.Volume, host: str, peer_id: str) -> None:
        newcomer = Newcomer(host, list(volume.peer_ids())[:MEMBERS_MAX])
        replies = await BE_REACHED.send(
            self._context, volume, newcomer, peers=[peer_id], timeout_s=2 * CHECK_S
        )
        problems = replies.values[peer_id].problems if replies.values else {}
        if problems and all(problems.values()):
            who = "; ".join(f"from {view.host(by)}: {why}" for by, why in problems.items())
            raise Refused(
                f"self-heal could not populate a new brick on {host}, which is unreachable {who}",
                hint="use a name that all peers and clients can reach, and open port 24007 and "
                "the brick ports (baseport to maxport) on that host",
                code="unreachable",
            )

    async def _be_reached(
        self, context: FeatureContext, volume: model.Volume, newcomer: Newcomer
    ) -> Reached:
        by = [peer for peer in newcomer.by if peer != context.peer_id] or [context.peer_id]
        async with self._brick_port() as ports:
            target = Target(newcomer.host, [self._config.client_port, *ports])
            replies = await REACH.send(context, volume, target, peers=by, timeout_s=CHECK_S)
        return Reached({peer: attempt.problem for peer, attempt in replies.values.items()})

    async def _reach(self, _: FeatureContext, volume: model.Volume, target: Target) -> Attempt:
        family = volume.options.get(ADDRESS_FAMILY, "inet")
        return Attempt(await why_no_brick(self._names, target.host, family, target.ports))

    @contextlib.asynccontextmanager
    async def _brick_port(self) -> AsyncIterator[Sequence[int]]:
        """Listen on a free brick port and yield it, or yield no port if none is free."""
        config = self._config
        try:
            port = PortRange(config.baseport, config.maxport).choose(config.client_host, 0, ())
            server = await asyncio.start_server(
                lambda _, writer: writer.close(), config.client_host or None, port
            )
        except Refusal, OSError:
            yield ()
        else:
            with contextlib.closing(server):
                yield (port,)
