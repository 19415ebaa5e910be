"""Raises the pool's feature level once every peer's daemon supports a higher one.

The leader raises it automatically after all peers have been online with the new version for a
while, or immediately on the administrator's request. It never does so while the upgrade is on hold.
A pool below the oldest supported level is raised by old_pool.py instead.
This module must not depend on what the features are (core/pool/feature_levels.py).
"""

import asyncio
from collections.abc import Callable, Set

import msgspec
import structlog

from gd2raft.commands.old_daemons import OP_VERSION_LOCK
from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Commit, Expect, Put
from gd2raft.core.pool import feature_levels
from gd2raft.membership import Membership
from gd2raft.peers.membership.member_list import PEERS_GUARD
from gd2raft.store.interface import StoreError

EVERY_S = 1.0
COMMIT_TIMEOUT_S = 5.0

log = structlog.get_logger("upgrade")


class PoolUpgrade:
    """Raises the feature level on the leader. `now` returns seconds on a monotonic clock."""

    def __init__(self, membership: Membership, now: Callable[[], float]) -> None:
        self._membership = membership
        self._now = now
        self._follow_since: float | None = None
        self._wake = asyncio.Event()

    def wake(self) -> None:
        """Check again, because the leader, the members or the upgrade setting may have changed."""
        self._wake.set()

    async def run(self) -> None:
        """Check every second while this peer leads a pool that is below the newest level."""
        while True:
            self._wake.clear()
            if not self._unfinished():
                self._follow_since = None
                await self._wake.wait()
                continue
            try:
                await self.look()
            except StoreError as error:
                log.info("could not raise the feature level, trying again", why=str(error))
            await asyncio.sleep(EVERY_S)

    def _unfinished(self) -> bool:
        cluster = self._membership.view().cluster()
        return (
            self._membership.leads()
            and cluster is not None
            and feature_levels.OLDEST_LEVEL <= cluster.feature_level < feature_levels.FEATURE_LEVEL
        )

    async def look(self) -> None:
        """Raise the feature level if it is due. Raises StoreError."""
        view = self._membership.view()
        cluster, peers = view.cluster(), view.peers()
        assert cluster is not None, "internal error: the pool has no cluster record"
        level = min(feature_levels.possible_level(peers), feature_levels.FEATURE_LEVEL)
        if level <= cluster.feature_level or not self._is_time(
            cluster, peers, self._membership.online()
        ):
            return
        await self._raise(cluster, level)

    def _is_time(self, cluster: model.Cluster, peers: list[model.Peer], online: Set[str]) -> bool:
        """Return whether the raise is due. Any offline peer blocks it, as it may be downgrading."""
        if cluster.upgrade == "hold" or any(peer.id not in online for peer in peers):
            self._follow_since = None
            return False
        if self._follow_since is None:
            self._follow_since = self._now()
        waited_s = self._now() - self._follow_since
        return cluster.upgrade == "finish" or waited_s >= feature_levels.RAISE_AFTER_S

    async def _raise(self, cluster: model.Cluster, level: int) -> None:
        """Commit the new level, unless a peer or the setting changed or an old daemon is joining."""
        store = self._membership.store
        item, guard = store.get(model.CLUSTER), store.get(PEERS_GUARD)
        assert item is not None and guard is not None, (
            "internal error: the pool's records are missing"
        )
        raised_from = cluster.raised_from or cluster.feature_level
        raised = msgspec.structs.replace(
            cluster, feature_level=level, upgrade="auto", raised_from=raised_from
        )
        expect = (
            Expect(model.CLUSTER, item.modified),
            Expect(PEERS_GUARD, guard.modified),
            Expect(model.lock_key(OP_VERSION_LOCK), ABSENT),
        )
        put = Put(model.CLUSTER, model.dump(raised, item.value))
        result = await store.commit(Commit(expect, (put,)), timeout_s=COMMIT_TIMEOUT_S)
        if result.outcome == "done":
            log.info(
                "the pool's feature level was raised, which enables the features of the "
                "newer version",
                level=level,
                was=cluster.feature_level,
            )
