"""The rules for clients that could not follow a change, because they lack a brick or a daemon."""

import asyncio

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.guards.effects import BricksGivenUp, NewGraph
from gd2raft.core.guards.harms import Harm, Kind
from gd2raft.core.monitoring.network import reachability
from gd2raft.core.monitoring.network.reachability import NAMED_MAX
from gd2raft.core.wording import listed
from gd2raft.daemon.monitoring.network_checks import NetworkChecks
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.tasks import loop_time

RECONNECT_S, AGAIN_S = 5.0, 0.5
"""A client tries to reach a brick every three seconds."""


class CutOffClients:
    def __init__(self, network: NetworkChecks) -> None:
        self._network = network

    def rules(self) -> list[Rule]:
        return [
            Rule(
                effect=BricksGivenUp,
                summary="A client that would lose a brick while it cannot reach another one of "
                "that set is the harm `mounts`.",
                check=self._before_removal,
            ),
            Rule(
                effect=NewGraph,
                summary="A mount without a daemon is the harm `mounts` when bricks begin to change "
                "their TLS setting.",
                check=self._before_tls_change,
            ),
        ]

    async def _before_removal(
        self, context: FeatureContext, effect: BricksGivenUp, caller: Caller
    ) -> list[Harm]:
        volume = effect.volume
        if effect.after is None or volume.state is not model.VolumeState.STARTED:
            return []
        view = context.view()
        hosts = {brick.index: view.brick_host(brick) for brick in effect.after.bricks()}
        # A client that reaches a brick also reaches its successor on the same host.
        leaving = [b for b in effect.covered if hosts.get(b.index) != view.brick_host(b)]
        if not leaving:
            return []
        deadline = loop_time() + (0 if caller.is_preview else RECONNECT_S)
        while (lacking := await self._lacking(context, volume, leaving)) and loop_time() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(AGAIN_S)
        if not lacking:
            return []
        clients = sorted(lacking)
        bricks = sorted({brick_name(view, brick) for each in lacking.values() for brick in each})
        text = (
            f"client {listed(clients, NAMED_MAX)} is not connected to {listed(bricks, NAMED_MAX)}, "
            f"and would lose another brick of the same set of volume {volume.name}"
        )
        advice = "let the client reach that brick, as `gd2 health` describes, or unmount it first"
        return [Harm(text, advice, Kind.MOUNTS, subjects=tuple(clients))]

    async def _lacking(
        self, context: FeatureContext, volume: model.Volume, leaving: list[model.Brick]
    ) -> dict[str, list[model.Brick]]:
        """Return the clients of the leaving bricks that lack running bricks of the same sets.

        A dead brick has no clients, so nothing here delays its replacement.
        """
        view = context.view()
        peers = {other.peer_id for brick in leaving for other in volume.subvol_of(brick).bricks}
        asked = await self._network.reports(sorted(peers & context.online()), volume)
        reports = list(asked.values())
        seen = {brick: clients for report in reports for brick, clients in report.bricks.items()}
        found: dict[str, list[model.Brick]] = {}
        for brick in (each for each in leaving if each.id in seen):
            clients = [h for h in seen[brick.id].connected if reachability.is_outside(view, h)]
            staying = [each for each in volume.subvol_of(brick).bricks if each not in leaving]
            for client, ids in reachability.unreached_bricks(view, clients, reports).items():
                if unreached := [each for each in staying if each.id in ids]:
                    found.setdefault(client, []).extend(unreached)
        return found

    async def _before_tls_change(
        self, _: FeatureContext, effect: NewGraph, __: Caller
    ) -> list[Harm]:
        was_changing, is_changing = (
            any(brick.tls for brick in each.bricks()) for each in (effect.volume, effect.after)
        )
        if was_changing or not is_changing:
            return []
        return [
            Harm(
                f"{lost.what}; that client would lose access to the volume",
                "remount the volume on that client",
                Kind.MOUNTS,
                code="not-possible",
            )
            for lost in await self._network.clients_without_daemon(effect.volume)
        ]
