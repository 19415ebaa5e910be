"""Checks every command for whether it gives clients a new graph, by comparing their volfiles.

A new graph has two dangers. Files that are open can lose changes (core/volumes/open_files.py), so
the command is refused or returns a warning. Also, the graph reconnects to every brick and asks the
brick's daemon for its port. If the volume cannot spare a brick whose daemon is restarting, the
command waits. If the daemon stays offline, the command runs anyway and returns a warning.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
import uuid
from collections.abc import Mapping, Sequence

from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.plan import Ids, Plan, Request, View
from gd2raft.core.storage import devices, drains
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes import open_files
from gd2raft.core.volumes.availability import can_spare, usable
from gd2raft.core.volumes.open_files import Consent, OpenFiles
from gd2raft.core.wording import listed
from gd2raft.daemon.admission import device_moves
from gd2raft.daemon.admission.runner import Resolved
from gd2raft.daemon.registry import Registry
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.client_graph import Switch, switches
from gd2raft.gluster.evidence.open_files import Survey, survey
from gd2raft.gluster.mount_readiness import without_port
from gd2raft.gluster.rebalance.brick_readiness import AGAIN_S
from gd2raft.peers.peer_client import PeerClient
from gd2raft.process import installed
from gd2raft.tasks import loop_time
from gd2volgen.tables import option_table_of

WAIT_S = 10.0
"""Long enough for an upgrade, or for systemd to restart the daemon after a crash."""
ELECTION_S = 2.0
"""The wait without a quorum. The command will be refused after that, so do not delay it further."""
SURVEYS_S = 10.0
SURVEYS_AT_ONCE = 16
NOT_SURVEYED = Incomplete(OpenFiles(), "the volume could not be examined in time")
ERRORS = "operations on their files may fail"
SPLIT_BRAIN = (
    "let self-heal finish before stopping another daemon or brick, or the copies will diverge"
)


class GraphCheck:
    def __init__(self, context: FeatureContext, registry: Registry, peers: PeerClient) -> None:
        self._context = context
        self._registry = registry
        self._peers = peers

    async def admit(self, plan: Plan | None, consent: Consent, timeout_s: float) -> list[str]:
        """Return the warnings for a user's command, or raise Conflict."""
        found = self._switches(plan)
        began = loop_time()
        warnings = []
        for switch in found:
            warnings += await self._await_daemons(switch, began, timeout_s)
        warnings += await check_open_files(self._context, found, consent)
        return warnings + await check_later_moves(self._context, plan, consent)

    async def admit_own(self, command: str, request: Request) -> None:
        """Raise Conflict if the daemon would endanger open files without a need to do so."""
        for switch in self._switches(self.expected_plan(command, request, {})):
            consent = _own_consent(self._context.view(), switch)
            if consent is not Consent.ACCEPT:
                await check_open_files(self._context, [switch], consent)

    async def admit_again(self, plan: Plan, consent: Consent) -> list[str]:
        """Judge the files that are open after a command has waited for the walk of a brick."""
        return await check_open_files(self._context, switches(self._context.view(), plan), consent)

    def _switches(self, plan: Plan | None) -> list[Switch]:
        return switches(self._context.view(), plan) if plan else []

    def expected_plan(
        self, command: str, request: Request, resolved: Resolved, *, always: bool = False
    ) -> Plan | None:
        """Return the plan that the leader is likely to make. By default, a volume must exist."""
        view = self._context.view()
        if view.reader.get(model.VOLUMES_GUARD) is None and not always:
            return None
        plan = self._plan(command, request, resolved, self._context.online())
        if plan is None:  # The leader may accept it, once an offline peer has returned.
            everyone = frozenset(peer.id for peer in view.peers())
            plan = self._plan(command, request, resolved, everyone)
        return plan

    def _plan(
        self, command: str, request: Request, resolved: Resolved, online: frozenset[str]
    ) -> Plan | None:
        """Plan the command on this peer's state. Reporting any error is left to the leader."""
        real = self._context.view()
        view = View(
            real.reader,
            real.cache,
            online=online,
            options=option_table_of(installed.op_version()),
            initiator=self._context.peer_id,
            resolved=resolved,
            changed_keys=real.changed_keys,
        )
        with contextlib.suppress(Exception, SystemExit, KeyboardInterrupt):
            ids = Ids(lambda: str(uuid.uuid4()), time.time())
            plan = self._registry.commands[command].plan(view, request, ids)
            return plan if isinstance(plan, Plan) else None
        return None

    async def _await_daemons(self, switch: Switch, began: float, timeout_s: float) -> list[str]:
        """Wait up to half of the timeout for needed daemons. Return a warning if they stay down."""
        view = self._context.view()
        volume = switch.before
        leaving = {brick.id for brick in switch.leaving}
        lost = [b for b in await self._lost(volume, leaving) if b.id not in switch.moved]
        while not can_spare(volume, ids := {brick.id for brick in lost}, leaving):
            limit_s = WAIT_S if self._context.store.status().quorum else ELECTION_S
            if loop_time() - began >= min(limit_s, timeout_s / 2):
                hosts = listed(sorted({view.host(brick.peer_id) for brick in lost}), 5)
                cost = SPLIT_BRAIN if usable(volume, ids) and not leaving else ERRORS
                warning = (
                    f"clients of volume {volume.name} cannot reach the bricks of {hosts} until the "
                    f"daemon there is back: {cost}"
                )
                return [warning] if switch.new_graph else []
            await asyncio.sleep(AGAIN_S)
            lost = await without_port(view, lost)
        return []

    async def _lost(self, volume: model.Volume, leaving: set[str]) -> list[model.Brick]:
        """Return the remaining bricks whose daemon is down.

        A daemon that has just stopped still appears online, so the peers that the volume cannot
        spare are contacted directly.
        """
        staying = [brick for brick in volume.bricks() if brick.id not in leaving]
        others = {brick.peer_id for brick in staying} - {self._context.peer_id}
        down = others - self._context.online()

        def is_needed(peer_id: str) -> bool:
            lost = {b.id for b in staying if b.peer_id == peer_id or b.peer_id in down}
            return not can_spare(volume, lost, leaving)

        needed = filter(is_needed, sorted(others - down)[:ASKED_MAX])
        asked = list(filter(None, map(self._context.view().peer, needed)))
        alive = await asyncio.gather(*map(self._peers.is_alive, asked))
        down |= {peer.id for peer, it in zip(asked, alive, strict=True) if not it}
        return [brick for brick in staying if brick.peer_id in down]


async def check_open_files(
    context: FeatureContext, found: Sequence[Switch], consent: Consent
) -> list[str]:
    """Return a warning for each volume with a new graph and open files, or raise Conflict."""
    volumes = {switch.before.name: switch.before for switch in found if switch.new_graph}
    return await _judge_open_files(context, volumes, consent)


async def check_later_moves(
    context: FeatureContext, plan: Plan | None, consent: Consent
) -> list[str]:
    """Check the open files of the volumes whose bricks the daemon will move because of the plan."""
    if plan is None:
        return []
    volumes = device_moves.volumes_to_switch(context.view(), plan)
    # A protected volume is no reason to refuse a script, because each move respects that itself.
    consent = Consent.ACCEPT if consent is Consent.WARN else consent
    return await _judge_open_files(context, {volume.name: volume for volume in volumes}, consent)


async def _judge_open_files(
    context: FeatureContext, volumes: Mapping[str, model.Volume], consent: Consent
) -> list[str]:
    files: dict[str, Survey] = dict.fromkeys(volumes, NOT_SURVEYED)
    few = asyncio.Semaphore(SURVEYS_AT_ONCE)

    async def look(volume: model.Volume) -> None:
        async with few:
            files[volume.name] = await survey(context, volume)

    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(asyncio.gather(*map(look, volumes.values())), SURVEYS_S)
    return open_files.judge(volumes, dict(sorted(files.items())), consent)


def _own_consent(view: model.View, switch: Switch) -> Consent:
    """Allow the daemon to restore redundancy, and to empty what a user has given up."""
    if lost_bricks(view, switch.leaving):
        return Consent.ACCEPT
    if any(drains.is_accepted(view, switch.before, brick) for brick in switch.leaving):
        return Consent.WARN
    disks = filter(None, (devices.find(view, b.device) for b in switch.leaving if b.device))
    return Consent.WARN if any(d.state is devices.State.FAILED for d in disks) else Consent.ASK
