"""`gd2 cluster recover keep`: continue with one of two histories that have diverged."""

import asyncio
import contextlib
from typing import NamedTuple

from gd2raft.core.kv import Versioned
from gd2raft.core.plan import Conflict, Failed, NotFound, Unavailable
from gd2raft.core.pool import differences
from gd2raft.core.pool.recovery_reports import ChoiceInfo, DiscardedInfo
from gd2raft.peers.history.continuity import Continuity
from gd2raft.peers.history.history_client import UNREACHABLE, Other
from gd2raft.peers.history.last_survivor import checked_member
from gd2raft.peers.history.recovery_listener import RecoveryListener
from gd2raft.peers.membership.member import Member
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.store.raft import history, snapshot
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.raft_store import RaftStore

SETTLE_S, POLL_S = 10.0, 0.1


class Sides(NamedTuple):
    """The peers that answered, divided by whether their history continues that of `kept`."""

    kept: Other
    losers: list[Other]
    winners: list[Other]
    unreachable: list[Other]


class HistoryChoice:
    def __init__(self, pool: PoolMembership, listener: RecoveryListener) -> None:
        self._pool = pool
        self._listener = listener

    async def preview(self, peer: str) -> ChoiceInfo:
        member, continuity = await checked_member(self._pool)
        kept = _find(member, continuity, peer)
        if continuity.divergence.new_pool:
            return self._listener.preview(kept)
        return await _describe(member, continuity, await _sides(member, continuity, kept))

    async def keep(self, peer: str) -> ChoiceInfo:
        member, continuity = await checked_member(self._pool)
        kept = _find(member, continuity, peer)
        if continuity.divergence.new_pool:
            info = self._listener.preview(kept)
            await self._listener.rejoin()
        else:
            sides = await _sides(member, continuity, kept)
            info = await _describe(member, continuity, sides)
            # The losers go first, or the winners would find the divergence again.
            for other in (*sides.losers, *sides.winners):
                await _tell(member, continuity, other, kept)
        await self._settle()
        return info

    async def _settle(self) -> None:
        """Wait for a leader, so that the next command works."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(SETTLE_S):
                while not self._is_settled():  # noqa: ASYNC110 (the member may be replaced)
                    await asyncio.sleep(POLL_S)

    def _is_settled(self) -> bool:
        status = self._pool.store.status()
        led = bool(status.leader) and status.quorum
        return led and self._pool.current and not self._pool.switching.locked()


def _find(member: Member, continuity: Continuity, text: str) -> Other:
    if (peer := member.view().find_peer(text)) is not None:
        return Other(peer.id, peer.addresses[0])
    for peer_id, diverged in continuity.divergence.peers.items():
        if text in (peer_id, diverged.name):
            return Other(peer_id, diverged.address)
    raise NotFound(f"peer {text} does not exist", hint="`gd2 health` names the diverged peers")


async def _sides(member: Member, continuity: Continuity, kept: Other) -> Sides:
    assert isinstance(member.log, RaftStore)
    reports = await continuity.ask_all(kept)
    histories = {other: report.history for other, report in reports.items() if report}
    histories[Other(member.peer_id, member.address_of(member.peer_id))] = member.log.history()
    if kept not in histories:
        raise Unavailable(
            f"the history of peer {continuity.name_of(kept)} cannot be kept, because it is offline",
            hint="start its daemon, or keep the history of a peer that is online",
            code="peer-offline",
        )
    losers = [o for o, h in histories.items() if history.find_fork(h, histories[kept]) is not None]
    if not losers and not continuity.divergence.peers:
        raise Conflict(
            "there is no history to choose, because no peer has diverged",
            hint="nothing was changed; run `gd2 health` to check the pool",
            code="not-diverged",
        )
    silent = [o for o in reports if o not in histories and o.id in continuity.divergence.peers]
    return Sides(kept, losers, [other for other in histories if other not in losers], silent)


async def _describe(member: Member, continuity: Continuity, sides: Sides) -> ChoiceInfo:
    kept = await _state_of(member, continuity, sides.kept) if sides.losers else {}
    discarded = []
    for loser in sides.losers:
        lost = await _state_of(member, continuity, loser)
        changes = (
            ["its changes cannot be listed here; run `gd2 cluster export FILE local` on both sides"]
            if lost is None or kept is None
            else differences.discarded(lost, kept)
        )
        discarded.append(DiscardedInfo(peer=continuity.name_of(loser), changes=changes))
    return ChoiceInfo(
        kept=continuity.name_of(sides.kept),
        discarded=discarded,
        unreachable=[continuity.name_of(other) for other in sides.unreachable],
    )


async def _state_of(
    member: Member, continuity: Continuity, other: Other
) -> dict[str, Versioned] | None:
    """Return None if the peer does not serve its state, as when this peer is unknown there."""
    if other.id == member.peer_id:
        return dict(member.store.list(""))
    try:
        state = await continuity.client.state(other)
        return (await asyncio.to_thread(snapshot.decode, other.id, state.data))[1].items
    except (*UNREACHABLE, StorageError):
        return None


async def _tell(member: Member, continuity: Continuity, other: Other, kept: Other) -> None:
    try:
        if other.id == member.peer_id:
            await continuity.keep(kept)
        else:
            await continuity.client.keep(other, kept)
    except (*UNREACHABLE, RpcRefusal) as error:
        name = continuity.name_of(other)
        raise Failed(
            f"peer {name} could not continue with the chosen history: {error}",
            hint=f"repeat the command on peer {name}",
        ) from error
