"""The rules for a command that gives clients a new graph.

A new graph has two dangers. Files that are open can lose changes (core/volumes/open_files.py). Also,
the graph reconnects to every brick and asks the brick's daemon for its port. If the volume cannot
spare a brick whose daemon is restarting, the command waits. If the daemon stays offline while its
brick still runs, that is a harm.
"""

import asyncio
import contextlib
from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.copies.availability import can_spare, usable
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.guards.consent import Consent, is_accepted, settle
from gd2raft.core.guards.effects import BricksGivenUp, NewGraph
from gd2raft.core.guards.harms import Concern, Harm, Kind
from gd2raft.core.plan import Plan
from gd2raft.core.transactions.simulation import view_after
from gd2raft.core.unknown import at_least
from gd2raft.core.volumes import open_files
from gd2raft.core.volumes.open_files import OpenFiles
from gd2raft.core.wording import listed
from gd2raft.daemon.admission.guards import Guards
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import client_graph
from gd2raft.gluster.evidence import brick_ports
from gd2raft.gluster.evidence.open_files import Late, Survey, survey
from gd2raft.gluster.mount_readiness import without_port
from gd2raft.gluster.rebalance.brick_readiness import AGAIN_S
from gd2raft.peers.peer_client import PeerClient
from gd2raft.tasks import loop_time

WAIT_S = 10.0
"""Long enough for an upgrade, or for systemd to restart the daemon after a crash."""
ELECTION_S = 2.0
"""The wait without a quorum. The command will be refused after that, so do not delay it further."""
SURVEYS_S = 30.0
"""No volume is examined later than this after the checks began, which includes WAIT_S."""
NOT_SURVEYED = Late(OpenFiles(), "the volume could not be examined in time")
ERRORS = "operations on their files may fail"
SPLIT_BRAIN = (
    "let self-heal finish before stopping another daemon or brick, or the copies will diverge"
)


class NeededDaemons:
    def __init__(self, peers: PeerClient) -> None:
        self._peers = peers

    def rules(self) -> list[Rule]:
        return [
            Rule(
                effect=NewGraph,
                summary="The command waits briefly for the daemons of bricks that clients need.",
                check=self._before_new_graph,
            ),
            Rule(
                effect=BricksGivenUp,
                summary="The command waits briefly for the daemons of the remaining bricks.",
                check=self._before_removal,
            ),
        ]

    async def _before_new_graph(
        self, context: FeatureContext, effect: NewGraph, caller: Caller
    ) -> list[Concern]:
        volume = effect.volume
        leaving = _leaving(volume, effect.after)
        lost = await self._await_daemons(context, volume, leaving, effect.moved, caller)
        if not lost:
            return []
        hosts = listed(sorted({context.view().host(brick.peer_id) for brick in lost}), 5)
        is_usable = usable(volume, {brick.id for brick in lost})
        can_diverge = is_usable and not leaving
        text = (
            f"clients of volume {volume.name} cannot reach the bricks of {hosts} until the "
            f"daemon there is back: {SPLIT_BRAIN if can_diverge else ERRORS}"
        )
        # Mounts have lost a dead server's bricks already, and it may be what the command replaces.
        asked = (brick_ports.is_listening(context, volume, brick) for brick in lost[:ASKED_MAX])
        is_serving = any(await asyncio.gather(*asked))
        if not is_serving or not at_least(await survey(context, volume, among=[])).mounts:
            return [text]
        kind = Kind.SPLIT_BRAIN if can_diverge else Kind.MOUNTS
        return [Harm(text, f"start the daemon on {hosts} first", kind, can_wait=effect.can_wait)]

    async def _before_removal(
        self, context: FeatureContext, effect: BricksGivenUp, caller: Caller
    ) -> list[Harm]:
        volume = effect.volume
        leaving = _leaving(volume, effect.after) if effect.after else set()
        if leaving and volume.state is model.VolumeState.STARTED:
            await self._await_daemons(context, volume, leaving, frozenset(), caller)
        return []

    async def _await_daemons(
        self,
        context: FeatureContext,
        volume: model.Volume,
        leaving: set[str],
        moved: frozenset[str],
        caller: Caller,
    ) -> list[model.Brick]:
        """Wait up to half of the timeout for needed daemons. Return the bricks that stay lost."""
        if caller.is_preview:
            return []
        lost = [b for b in await self._lost(context, volume, leaving) if b.id not in moved]
        while not can_spare(volume, {brick.id for brick in lost}, leaving):
            limit_s = WAIT_S if context.store.status().quorum else ELECTION_S
            if not lost or loop_time() - caller.began >= min(limit_s, caller.timeout_s / 2):
                return lost
            await asyncio.sleep(AGAIN_S)
            lost = await without_port(context.view(), lost)
        return []

    async def _lost(
        self, context: FeatureContext, volume: model.Volume, leaving: set[str]
    ) -> list[model.Brick]:
        """Return the remaining bricks whose daemon is down.

        A daemon that has just stopped still appears online, so the peers that the volume cannot
        spare are contacted directly.
        """
        staying = [brick for brick in volume.bricks() if brick.id not in leaving]
        others = {brick.peer_id for brick in staying} - {context.peer_id}
        down = others - context.online()

        def is_needed(peer_id: str) -> bool:
            lost = {b.id for b in staying if b.peer_id == peer_id or b.peer_id in down}
            return not can_spare(volume, lost, leaving)

        needed = filter(is_needed, sorted(others - down)[:ASKED_MAX])
        asked = list(filter(None, map(context.view().peer, needed)))
        alive = await asyncio.gather(*map(self._peers.is_alive, asked))
        down |= {peer.id for peer, it in zip(asked, alive, strict=True) if not it}
        return [brick for brick in staying if brick.peer_id in down]


def _leaving(volume: model.Volume, after: model.Volume) -> set[str]:
    return {brick.id for brick in volume.bricks()} - {brick.id for brick in after.bricks()}


async def _survey(
    context: FeatureContext, effect: NewGraph, caller: Caller, *, lasting: bool
) -> Survey:
    leaving = _leaving(effect.volume, effect.after)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout_at(caller.began + SURVEYS_S):
            return await survey(context, effect.volume, lasting=lasting, leaving=leaving)
    return NOT_SURVEYED


def _describe(volume: model.Volume, which: str) -> str:
    return (
        f"the mounts of volume {volume.name} get a new graph, after which open files can lose "
        f"changes, and locked ones such as the images of virtual machines can become unusable: {which}"
    )


def _harm(effect: NewGraph, which: str, subjects: Iterable[str]) -> Harm:
    volume = effect.volume
    harm = Harm(
        _describe(volume, which),
        "stop the programs that use these files, and repeat the command",
        Kind.OPEN_FILES,
        code="open-files",
        subjects=tuple(sorted(subjects)),
        volume=volume.name,
        can_wait=effect.can_wait,
    )
    if open_files.is_protected(volume):
        advice = f"{harm.advice}; {open_files.PROTECT} is on"
        return harm._replace(advice=advice, code="open-files-protected", subjects=("any",))
    return harm


async def _check_open_files(
    context: FeatureContext, effect: NewGraph, caller: Caller
) -> list[Concern]:
    """Apply the strict rule to a protected volume, and the narrow one to any other.

    Under the narrow rule, offline bricks permit the command, because it may be their replacement.
    """
    volume = effect.volume
    found = await _survey(context, effect, caller, lasting=False)
    which = open_files.files_at_risk(volume, found)
    if open_files.is_protected(volume):
        return [_harm(effect, which, ())] if which else []
    if at_least(found).mounts:
        found = await _survey(context, effect, caller, lasting=True)
        if (endangered := at_least(found)).files:
            return [_harm(effect, endangered.describe(), endangered.files)]
    if isinstance(found, Late):
        unknown = _harm(effect, open_files.files_at_risk(volume, found), ["unknown"])
        return [unknown._replace(advice="repeat the command when the bricks' peers are less busy")]
    if not which:
        return []
    remark = (
        f"the mounts of volume {volume.name} get a new graph while files may be open: {which}. No "
        "database was seen among them, but a program that rereads such a file can get old data "
        "until you restart the programs that use it"
    )
    return [remark]


async def _check_newly_opened(
    context: FeatureContext, effect: NewGraph, caller: Caller
) -> list[Harm]:
    """Count only the files that are seen, because the command may have stopped a brick by now."""
    if is_accepted(caller.later, caller.consent, _harm(effect, "", ["any file"])):
        return []
    lasting = not open_files.is_protected(effect.volume)
    seen = at_least(await _survey(context, effect, caller, lasting=lasting))
    return [_harm(effect, seen.describe(), seen.files)] if seen.files else []


OPEN_FILES = Rule(
    effect=NewGraph,
    summary="A file that stays open for reading and writing, or whose lock is awaited, is the "
    "harm `open-files`. The leader looks again after a walk and just before the commit.",
    check=_check_open_files,
)
_NEWLY_OPENED = Rule(effect=NewGraph, summary=OPEN_FILES.summary, check=_check_newly_opened)


async def look_again(
    context: FeatureContext, plan: Plan, consent: Consent, *, is_final: bool
) -> list[str]:
    """Judge the open files on the leader, after a walk or just before the commit.

    A program can open its database while the steps run, and no record shows that. Raises
    CommandError.
    """
    view = context.view()
    if not (effects := client_graph.new_graphs(view, plan)):
        return []
    guards = Guards([_NEWLY_OPENED if is_final else OPEN_FILES])
    caller = Caller(later=view_after(view, plan), consent=consent, began=loop_time())
    return settle(caller.later, await guards.check(context, effects, caller), consent).warnings
