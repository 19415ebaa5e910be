"""Act on the notice that this peer's pool was recovered on a stopped daemon, as a new pool."""

import asyncio
import contextlib
from collections.abc import Callable
from pathlib import Path

import msgspec
import structlog

from gd2raft.core.plan import Conflict, Failed, Unavailable
from gd2raft.core.pool.recovery_reports import ChoiceInfo, DiscardedInfo
from gd2raft.peers import identity as identities
from gd2raft.peers.history.history_client import Other
from gd2raft.peers.history.recovery_notice import NOTICE_FILE, describe_recovery, remember
from gd2raft.peers.identity import Former, Identity, IdentityError
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.pool_switch import PoolSwitch
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.store.raft import history

log = structlog.get_logger("recovery")


class RecoveryListener:
    """`stop` stops the daemon with a reason."""

    def __init__(
        self, pool: PoolMembership, switch: PoolSwitch, state: Path, stop: Callable[[str], None]
    ) -> None:
        self._pool = pool
        self._switch = switch
        self._state = state
        self._stop = stop
        self._lock = asyncio.Lock()
        self._invitation: methods.Recovered | None = None

    def handlers(self) -> Handlers:
        return {methods.PEER_RECOVERED: self.on_recovered}

    async def on_recovered(self, connection: Connection, news: methods.Recovered) -> methods.Empty:
        async with self._lock:
            await self._pool.switched()
            if news.former != self._pool.pool_id:
                return methods.Empty()
            if news.detached:
                name = self._pool.view().host(news.by)
                self._switch.found_detached(f"peer {name} reports that this peer was detached")
            elif news.pool_key:
                await self._rejoin_unless_diverged(news)
            else:
                await self._remember(news)
                self._stop(describe_recovery(news))
        return methods.Empty()

    async def _rejoin_unless_diverged(self, news: methods.Recovered) -> None:
        continuity = self._pool.member.continuity
        if continuity is None:
            raise RpcRefusal(
                "in-etcd", "this peer keeps no log because its pool's state is in etcd"
            )
        try:
            theirs = history.decode(news.history)
        except msgspec.DecodeError as error:
            raise RpcRefusal(
                "bad-history",
                f"this peer cannot read its history of configuration changes: {error}; check that "
                "all peers run the same gd2raft version",
            ) from error
        self._invitation = news
        if await continuity.yield_to(Other(news.by, news.address), theirs, news.pool_id):
            await self.rejoin()
            return
        await self._remember(news)
        raise RpcRefusal(
            "diverged",
            "this peer has changes that the recovered pool lacks; run `gd2 health` on this "
            "peer for the next step",
        )

    async def _remember(self, news: methods.Recovered) -> None:
        try:
            await asyncio.to_thread(remember, self._state, news)
        except OSError as error:  # The leader will send the notice again.
            log.warning(
                "cannot save the notice that the pool was recovered; check the state disk "
                "(localstatedir)",
                why=str(error),
            )

    def preview(self, kept: Other) -> ChoiceInfo:
        """Describe what rejoining discards. This peer cannot read the recovered pool's state."""
        news, view = self._current_invitation(), self._pool.view()
        if kept.id != news.by:
            raise Conflict(
                f"the pool was recovered as a new pool, which peer {view.host(news.by)} leads, so "
                "only its history can be kept",
                hint=f"gd2 cluster recover keep {view.host(news.by)}",
            )
        lost = (
            "every change that the recovered pool lacks is discarded. To save them first, run "
            "`gd2 cluster export FILE local`"
        )
        discarded = DiscardedInfo(peer=view.host(self._pool.peer_id), changes=[lost])
        return ChoiceInfo(kept=view.host(news.by), discarded=[discarded], unreachable=[])

    def _current_invitation(self) -> methods.Recovered:
        if self._invitation is None or self._invitation.former != self._pool.pool_id:
            raise Unavailable(
                "the recovered pool has not contacted this peer since its daemon started",
                hint="check that the leader of that pool is online, and try again",
            )
        return self._invitation

    async def rejoin(self) -> None:
        """Join the recovered pool under the same peer id, and archive the old log."""
        news, old = self._current_invitation(), self._pool.identity
        log.warning(
            "joining the recovered pool, which replaces this peer's old pool", pool=news.pool_id
        )
        joined = Identity(
            peer_id=old.peer_id,
            pool_id=news.pool_id,
            pool_key=news.pool_key.hex(),
            role="invited",
            seeds=(news.address,),
            address=old.address,
            former=(Former(pool_id=old.pool_id, pool_key=old.pool_key), *(old.former or ())),
        )
        try:
            identities.archive_log(self._state, old.pool_id, [])
            await self._switch.begin_switch(joined, news.secret.decode())
        except (OSError, IdentityError) as error:
            raise Failed(
                f"this peer cannot join the recovered pool: {error}",
                hint="check the disk of the state directory (localstatedir), and repeat the "
                "command",
            ) from error
        with contextlib.suppress(OSError):
            (self._state / NOTICE_FILE).unlink()
