"""Keeps this daemon idle in a pool below the oldest supported level, and converts that pool.

Such a pool may still have daemons of a release before 1.4, which cannot work with this one. While one
of them answers, this daemon refuses commands and steps, and neither starts nor stops a brick. It
still stores the log and answers pings, so the others keep their quorums, and it can be downgraded.

As soon as none answers, the state is converted (see gd2raft/conversions), even if the upgrade is held.
Offline peers are not awaited. Their messages are refused afterwards, until they are upgraded.
"""

import asyncio
import itertools
from collections.abc import Callable

import structlog

from gd2raft.core import kv, model
from gd2raft.core.monitoring.pool.codes import UPGRADE_BLOCKED
from gd2raft.core.plan import Refused
from gd2raft.core.pool import feature_levels
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from gd2raft.core.wording import some
from gd2raft.membership import Membership
from gd2raft.peers.names import Names
from gd2raft.peers.reach import why_no_connection
from gd2raft.rpc import methods
from gd2raft.rpc.errors import HelloRefused, RpcError
from gd2raft.rpc.hello import H_NO_TLS
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.store.interface import StoreError
from gd2raft.tasks import loop_time, wait_event

AGAIN_S, DIAL_S, COMMIT_S = 0.5, 2.0, 5.0
LEADER_FIRST_S = 5.0
"""Other peers leave the conversion to the leader for this long. A leader of 1.4 never makes it."""
DIALS_AT_ONCE = 32
TWO_WAYS = (
    "there are two safe ways to upgrade: stop the daemons on all peers, install this release "
    "everywhere and start them again, which leaves bricks and mounts running; or install 1.4 on all "
    "peers, run `gd2 cluster upgrade finish`, and then install this release"
)

log = structlog.get_logger("upgrade")


class OldPool:
    """`next_conversion` returns the next commit that converts the state, or None."""

    def __init__(
        self,
        membership: Membership,
        connections: ConnectionPool,
        names: Names,
        next_conversion: Callable[[model.Reader], kv.Commit | None],
    ) -> None:
        self._membership = membership
        self._connections = connections
        self._names = names
        self._next_conversion = next_conversion
        self._older: list[str] | None = None  # The older peers that answer. None is unknown.
        self._converted = asyncio.Event()

    def is_old(self) -> bool:
        return feature_levels.needs_conversion(self._membership.view())

    def is_blocked(self) -> bool:
        return bool(self._older) and self.is_old()

    def may_manage_bricks(self) -> bool:
        """Return whether no older peer answers. Bricks must not wait for a leader."""
        return self._older == [] or not self.is_old()

    async def require_converted(self) -> None:
        """Wait briefly for the conversion. Raises Refused if the pool remains below the level."""
        if self.is_old() and not self._older:
            await wait_event(self._converted, LEADER_FIRST_S + COMMIT_S)
        if self.is_blocked():
            raise Refused(self._obstacle(), hint=TWO_WAYS, code="old-peer")
        if self.is_old():
            raise Refused(
                "the pool's state is from an earlier release, and converting it needs a majority "
                "of the voters",
                hint="install this release on the other peers, and start their daemons",
                code="old-peer",
                http=503,
            )

    def notices(self) -> list[methods.Notice]:
        if not self.is_blocked():
            return []
        return [methods.Notice(UPGRADE_BLOCKED.name, self._membership.peer_id, self._obstacle())]

    async def watch(self) -> None:
        """Look for older peers until the pool is converted. This needs no leader."""
        while self.is_old():
            await self._look(everywhere=False)
            await asyncio.sleep(AGAIN_S)

    async def convert(self) -> None:
        """Return when the state is converted. This peer must have caught up with the leader."""
        membership = self._membership
        began = loop_time()
        while (commit := self._next_conversion(membership.store)) is not None:
            is_due = membership.leads() or loop_time() - began > LEADER_FIRST_S
            if self.is_old() and is_due:
                await self._look(everywhere=True)
            is_blocked = self.is_old() and (not is_due or bool(self._older))
            if is_blocked or not await self._commit(commit):
                await asyncio.sleep(AGAIN_S)
        self._converted.set()

    async def _commit(self, commit: kv.Commit) -> bool:
        try:
            result = await self._membership.store.commit(commit, timeout_s=COMMIT_S)
        except StoreError as error:
            log.info("could not convert the pool's state, trying again", why=str(error))
            return False
        if result.outcome == "done":
            log.info("converted state of an earlier release", keys=[put.key for put in commit.put])
        return result.outcome == "done"

    async def _look(self, *, everywhere: bool) -> None:
        """Dial the peers whose records name an older release, until one of them still runs it.

        Without `everywhere` only the first few are dialled, because thousands of peers may start
        together. Voters come first, and so do the peers that were found before.
        """
        membership = self._membership
        known = self._older or []
        voters = membership.store.status().voters
        suspects = [
            peer
            for peer in membership.view().peers()
            if peer.id != membership.peer_id and feature_levels.level_of(peer.steps) < OLDEST_LEVEL
        ]
        suspects.sort(key=lambda peer: (peer.id not in known, peer.id not in voters))
        older = []
        for peers in itertools.batched(suspects, DIALS_AT_ONCE, strict=False):
            answers = await asyncio.gather(*map(self._runs_older_release, peers))
            older = [peer.id for peer in itertools.compress(peers, answers)]
            if older or not everywhere:
                break
        was_blocked = bool(self._older)
        self._older = older
        if older and not was_blocked:
            log.error(f"{self._obstacle()}; {TWO_WAYS}")

    async def _runs_older_release(self, peer: model.Peer) -> bool:
        try:
            connection = await self._connections.dial(
                peer.addresses[0], expect_peer_id=peer.id, timeout_s=DIAL_S
            )
        except HelloRefused as error:
            is_first_release = feature_levels.level_of(peer.steps) == model.FIRST_FEATURE_LEVEL
            return is_first_release and error.code == H_NO_TLS
        except RpcError:
            # A daemon that has answered before is only slow while its port accepts connections.
            has_answered = peer.id in (self._older or ())
            return has_answered and not await why_no_connection(self._names, peer.addresses)
        await connection.close()
        return connection.peer.feature_level < OLDEST_LEVEL

    def _obstacle(self) -> str:
        view = self._membership.view()
        hosts = some([view.host(peer_id) for peer_id in self._older or ()])
        return (
            f"the daemon of peer {view.host(self._membership.peer_id)} changes nothing, because a "
            f"release before 1.4 still runs on {hosts}"
        )
