"""Implements `Store` on etcd by combining the mirror, commits, election and a health check."""

import asyncio
import contextlib
import random
import ssl
from collections.abc import Callable, Sequence

import msgspec
import structlog

from gd2raft.core.kv import Commit, Items, Result, Versioned
from gd2raft.core.pool.lost_state import CREATE_AGAIN
from gd2raft.store.etcd.commits import Commits
from gd2raft.store.etcd.election import Election
from gd2raft.store.etcd.errors import EtcdError, Rejected
from gd2raft.store.etcd.gateway import ALARMS, MEMBERS, RANGE, TXN, Endpoint, Gateway
from gd2raft.store.etcd.layout import FORMAT, PREFIX, Layout
from gd2raft.store.etcd.local_copy import NAME, Copy, CopyFile
from gd2raft.store.etcd.messages import (
    AlarmsAnswer,
    MembersAnswer,
    RangeAnswer,
    TxnAnswer,
    compare,
    delete,
    prefix_end,
    put,
)
from gd2raft.store.etcd.mirror import OUT_OF_RANGE, Mirror, Replaced
from gd2raft.store.interface import NoLeader, NoQuorum, StoreError, StoreStatus
from gd2raft.store.listing import listed
from gd2raft.store.raft.disk import Disk
from gd2raft.store.watch import HistoryWatch
from gd2raft.tasks import cancel_tasks, loop_time

HISTORY_REVISIONS_MAX = 250_000
"""A longer history suggests that nothing compacts etcd. Its default quota holds several times this."""

log = structlog.get_logger("etcd")


class Settings(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of an etcd store. Endpoints are tried in order, starting at a random one."""

    endpoints: tuple[Endpoint, ...]
    prefix: str = PREFIX
    open_timeout_s: float = 10.0
    lead_ttl_s: int = 5  # Roughly the longest time without a leader after the leader is killed.
    health_every_s: float = 1.0
    health_timeout_s: float = 2.0
    copy_every_s: float = 5.0
    behind_max_s: float = 5.0  # If the mirror lags for longer, its watch is considered dead.


class Links(msgspec.Struct, frozen=True):
    """The callbacks that the daemon passes to an etcd store."""

    may_lead: Callable[[EtcdStore], bool] = lambda store: True
    on_change: Callable[[], None] = lambda: None
    on_fatal: Callable[[Exception], None] = lambda error: None


class EtcdStore:
    """Implements interface.Store. Create it with `open` and stop it with `close`."""

    def __init__(
        self,
        peer: str,
        pool: str,
        settings: Settings,
        links: Links,
        tls: ssl.SSLContext | None,
        disk: Disk | None,
    ) -> None:
        self._peer = peer
        self.pool = pool
        self._settings = settings
        self._links = links
        turn = random.randrange(len(settings.endpoints))
        self._gateway = Gateway((*settings.endpoints[turn:], *settings.endpoints[:turn]), tls)
        self._layout = layout = Layout(pool, settings.prefix)
        self._mirror = Mirror(
            self._gateway,
            layout,
            on_leader=self._leader_changed,
            on_lost=self._lost,
            copy_path=disk.path(NAME) if disk is not None else "the local copy",
        )
        self._election = Election(
            self._gateway,
            layout,
            peer,
            settings.lead_ttl_s,
            leader=lambda: self._mirror.leader,
            may_lead=lambda: self._links.may_lead(self),
            on_change=self._changed,
        )
        self._commits = Commits(
            self._gateway,
            layout,
            fence=lambda: self._election.term,
            has_quorum=lambda: self._answers,
            wait=self._wait_revision,
        )
        self._copy = CopyFile(disk) if disk is not None else None
        self._tasks: list[asyncio.Task[None]] = []
        self._answers = True
        self._members: tuple[str, ...] = ()
        self._notified_status: tuple[object, ...] = ()
        self._failed: Replaced | None = None
        self._why = "it can't be reached"

    @classmethod
    async def open(
        cls,
        peer: str,
        pool: str,
        settings: Settings,
        links: Links | None = None,
        *,
        create: bool,
        tls: ssl.SSLContext | None = None,
        disk: Disk | None = None,
    ) -> EtcdStore:
        """Load the pool from etcd. Raises StoreError.

        A missing pool is created only if `create` is true. If `disk` is given, the store keeps a
        copy of the state there and starts from it when etcd is unreachable.
        """
        store = cls(peer, pool, settings, links or Links(), tls, disk)
        copy = await store._copy.load(pool) if store._copy is not None else None
        try:
            async with asyncio.timeout(settings.open_timeout_s):
                await store._load(create, copy)
        except TimeoutError:
            if copy is None:
                await store._abandon()
                raise StoreError(
                    f"etcd ({store._gateway}) gave no usable answer within "
                    f"{settings.open_timeout_s:.0f} s ({store._why}). "
                    "Check that etcd is running and that etcdendpoints is correct."
                ) from None
            store._begin_with(copy)
        except BaseException:
            await store._abandon()
            raise
        store._tasks = [
            asyncio.create_task(store._look_after(), name="etcd health"),
            asyncio.create_task(store._keep_copy(), name="etcd copy"),
        ]
        store._mirror.start()
        store._election.start()
        for task in store._tasks:
            task.add_done_callback(store._ended)
        return store

    async def _load(self, create: bool, copy: Copy | None) -> None:
        """Load the pool, retrying until etcd answers."""
        while True:
            try:
                await self._load_once(create, copy)
                return
            except Rejected as error:
                if error.code == OUT_OF_RANGE:  # The revision was compacted during the load.
                    continue
                raise StoreError(
                    f"etcd ({self._gateway}) refused the request: {error}; check etcd's log, and "
                    "that this peer may access the keys under etcdprefix"
                ) from error
            except EtcdError as error:
                self._why = str(error)
                await asyncio.sleep(0.2)

    async def _load_once(self, create: bool, copy: Copy | None) -> None:
        if create:
            head = self._layout.head
            body = {"compare": [compare(head, "CREATE", 0)], "success": [put(head, FORMAT)]}
            await self._gateway.call(
                TXN, body, TxnAnswer, timeout_s=self._settings.health_timeout_s
            )
        if not await self._mirror.load(copy):
            raise StoreError(
                f"etcd ({self._gateway}) holds no pool {self.pool} under "
                f"{self._layout.pool.decode()}. Either this is a different etcd, or it was "
                "emptied. Set etcdendpoints and etcdprefix to their previous values, or restore "
                "etcd's backup. Without a backup, the pool is lost: on every peer, move "
                f"localstatedir away and start the daemon. Then probe the peers, {CREATE_AGAIN}"
            )
        await self._read_members()

    async def _read_members(self) -> None:
        members = await self._gateway.call(
            MEMBERS, {}, MembersAnswer, timeout_s=self._settings.health_timeout_s
        )
        self._members = tuple(sorted(f"etcd:{member.name}" for member in members.members))

    async def is_full(self) -> bool:
        """Return whether etcd refuses changes for lack of space, or False if it is unreachable."""
        if not self._answers:
            return False
        try:
            raised = await self._gateway.call(
                ALARMS, {}, AlarmsAnswer, timeout_s=self._settings.health_timeout_s
            )
        except EtcdError:
            return False
        return any(one.alarm == "NOSPACE" for one in raised.alarms)

    async def lacks_compaction(self) -> bool:
        """Return whether etcd still keeps very old revisions, or False if it is unreachable.

        The store never compacts etcd itself, because that also discards other programs' history.
        """
        old = self.revision - HISTORY_REVISIONS_MAX
        if old < 1 or not self._answers:
            return False
        body = {"key": self._layout.head, "keys_only": True, "revision": old}
        try:
            await self._gateway.call(
                RANGE, body, RangeAnswer, timeout_s=self._settings.health_timeout_s
            )
        except EtcdError:  # etcd rejects a read at a compacted revision.
            return False
        return True

    def _ended(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()) is not None:
            log.error(
                "a task of the etcd store failed, so the daemon stops; start it again, and "
                "please report this bug (see `gd2 support-bundle --help`)",
                part=task.get_name(),
                exc_info=error,
            )
            self._links.on_fatal(
                error if isinstance(error, Exception) else RuntimeError(str(error))
            )

    async def _abandon(self) -> None:
        if self._copy is not None:
            await self._copy.close()
        await self._gateway.close()

    def _begin_with(self, copy: Copy) -> None:
        log.warning(
            "etcd can't be used; starting from this peer's local copy of the state. "
            "Configuration changes are refused until etcd is back, so check etcd and "
            "etcdendpoints",
            revision=copy.revision,
            why=self._why,
        )
        self._mirror.restore(copy)
        self._answers = False

    async def _keep_copy(self) -> None:
        while self._copy is not None:
            await asyncio.sleep(self._settings.copy_every_s)
            await self._save_copy()

    async def _save_copy(self) -> None:
        # After etcd was replaced, the next start needs this peer's last state to notice that too.
        if self._copy is not None and self._copy.revision != self.revision:
            await self._copy.save(self._mirror.copy(self.pool))

    async def close(self) -> None:
        await cancel_tasks(*self._tasks)
        await self._election.close()
        await self._commits.close()
        await self._mirror.close()
        await self._save_copy()
        await self._abandon()

    async def destroy(self) -> None:
        """Delete the pool from etcd, unless it has changed since this store was closed.

        Raises StoreError.
        """
        layout = self._layout
        unchanged = compare(layout.head, "MOD", self._mirror.revision)
        body = {"compare": [unchanged], "success": [delete(layout.pool, prefix_end(layout.pool))]}
        try:
            if not (
                await self._gateway.call(
                    TXN, body, TxnAnswer, timeout_s=self._settings.health_timeout_s
                )
            ).succeeded:
                raise StoreError(
                    "the keys of this peer's former pool were not removed from etcd, because the "
                    "pool has changed meanwhile"
                )
        except EtcdError as error:
            raise StoreError(
                f"the keys of this peer's former pool could not be removed from etcd: {error}"
            ) from error
        finally:
            await self._gateway.close()

    # Reading

    @property
    def revision(self) -> int:
        return self._mirror.revision

    @property
    def items(self) -> Items:
        return self._mirror.items

    def get(self, key: str) -> Versioned | None:
        return self._mirror.items.get(key)

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        return listed(self.items, prefix, after, limit)

    def watch(self, prefix: str = "", from_revision: int | None = None) -> HistoryWatch:
        return self._mirror.history.watch(prefix, from_revision)

    async def wait_revision(self, revision: int, *, timeout_s: float) -> None:
        async with asyncio.timeout(timeout_s):
            await self._wait_revision(revision)

    async def _wait_revision(self, revision: int) -> None:
        while self.revision < revision:
            self._require_running()
            await self._mirror.history.wait()

    async def linearizable(self, *, timeout_s: float) -> int:
        """Read the head linearizably from etcd, then wait until the mirror has that revision."""
        deadline = loop_time() + timeout_s
        try:
            async with asyncio.timeout_at(deadline):
                await self._wait_revision(await self._read_head(deadline))
        except TimeoutError:
            self._commits.check_quorum()
            raise NoLeader(
                "this peer did not receive the latest configuration from etcd in time; try "
                "again, and check etcd's health if the problem persists"
            ) from None
        return self.revision

    async def _read_head(self, deadline: float) -> int:
        while True:
            self._require_running()
            self._commits.check_quorum()
            left = max(0.05, deadline - loop_time())
            try:
                return await self._head(min(left, self._settings.health_timeout_s))
            except EtcdError as error:
                log.debug("retrying a linearizable read", why=str(error))
                await asyncio.sleep(0.05)

    async def _head(self, timeout_s: float) -> int:
        answer = await self._gateway.call(
            RANGE, {"key": self._layout.head, "keys_only": True}, RangeAnswer, timeout_s=timeout_s
        )
        return answer.kvs[0].mod_revision if answer.kvs else 0

    # Changing

    async def commit(self, commit: Commit, *, timeout_s: float) -> Result:
        self._require_running()
        result = await self._commits.commit(commit, timeout_s)
        if self._failed is None:
            self._set_answers(True)  # This overrides a check that failed during an etcd election.
        return result

    async def transfer_leadership(self, to: str) -> None:
        """Stop leading. `to` is ignored, because the election in etcd picks the next leader."""
        await self._election.hand_over()

    # Status

    def leads(self) -> bool:
        return self._answers and self._election.term > 0

    @property
    def last_applied(self) -> tuple[int, int]:
        return self.revision, self._mirror.leader.term

    def status(self) -> StoreStatus:
        """Return the store's status.

        `voters` lists etcd's members, because no peer of the pool votes. `term` is the revision at
        which the current leader was elected.
        """
        leader, revision = self._mirror.leader, self.revision
        role = "leader" if self.leads() else "follower"
        seen = (
            leader.peer if self._answers and (leader.peer != self._peer or role == "leader") else ""
        )
        return StoreStatus(
            role,
            seen,
            leader.term,
            self._answers,
            self._members,
            revision,
            revision,
            revision,
            revision,
        )

    def _require_running(self) -> None:
        if self._failed is not None:
            raise NoQuorum(str(self._failed))

    def _leader_changed(self) -> None:
        self._election.wake()
        self._changed()

    def _changed(self) -> None:
        status = self.status()
        seen = (status.role, status.leader, status.term, status.quorum)
        if seen != self._notified_status:
            self._notified_status = seen
            self._links.on_change()

    def _lost(self, error: Replaced) -> None:
        log.error(
            "this peer can no longer follow the pool in etcd; the `why` field explains what to do",
            why=str(error),
        )
        self._failed = error
        self._answers = False
        self._mirror.history.wake()  # Wake the waiters so that they fail.
        self._changed()
        self._links.on_fatal(error)

    async def _look_after(self) -> None:
        """Check periodically that etcd has a quorum and that the watch is alive.

        The watch is alive if it delivers the revisions that a linearizable read has seen.
        """
        behind_since: float | None = None
        while self._failed is None:
            try:
                seen = self._mirror.head
                head = await self._read_head_and_leader()
                if head < seen:
                    self._mirror.check_not_before(head)
                if not self._members:
                    await self._read_members()
                self._set_answers(True)
                now = loop_time()
                behind_since = None if head <= self.revision else behind_since or now
                if behind_since is not None and now - behind_since > self._settings.behind_max_s:
                    log.warning(
                        "etcd has changes that have not reached this peer; reconnecting to it "
                        "automatically. If this repeats, check etcd's health and the network",
                        have=self.revision,
                        head=head,
                    )
                    self._mirror.reconnect()
                    behind_since = None
            except Replaced as error:
                self._lost(error)
            except EtcdError as error:
                self._set_answers(await self._really_answers(error))
            await asyncio.sleep(self._settings.health_every_s * random.uniform(0.8, 1.2))

    async def _read_head_and_leader(self) -> int:
        """Return the head's revision, and correct the mirror's view of the leader."""
        layout = self._layout
        body = {"key": layout.head, "range_end": layout.leader + b"\0"}
        answer = await self._gateway.call(
            RANGE, body, RangeAnswer, timeout_s=self._settings.health_timeout_s
        )
        found = {kv.key: kv for kv in answer.kvs}
        head = found[layout.head].mod_revision if layout.head in found else 0
        # A peer must have its predecessor's commits before it learns that it leads.
        if head == self._mirror.head:
            self._mirror.note_leader(found.get(layout.leader), answer.header.revision)
        return head

    async def _really_answers(self, error: EtcdError) -> bool:
        """Retry at another endpoint, because one failed member does not mean a lost quorum."""
        with contextlib.suppress(EtcdError):
            await self._head(self._settings.health_timeout_s)
            return True
        log.info("etcd does not answer", why=str(error))
        return False

    def _set_answers(self, answers: bool) -> None:
        if answers != self._answers:
            self._answers = answers
            log.info("etcd answers again" if answers else "etcd has no quorum, or can't be reached")
            self._changed()


async def holds(pool: str, settings: Settings, tls: ssl.SSLContext | None = None) -> bool:
    """Return whether the etcd cluster has the pool. Raises StoreError."""
    gateway = Gateway(settings.endpoints, tls)
    try:
        body = {"key": Layout(pool, settings.prefix).head, "keys_only": True}
        return bool(
            (await gateway.call(RANGE, body, RangeAnswer, timeout_s=settings.open_timeout_s)).kvs
        )
    except EtcdError as error:
        raise StoreError(
            f"cannot query etcd for the pool: {error}; check that etcd is running and that "
            "etcdendpoints is correct"
        ) from error
    finally:
        await gateway.close()


def endpoints(texts: Sequence[str]) -> tuple[Endpoint, ...]:
    """Parse the configured endpoints. Raises BadEndpoint."""
    return tuple(Endpoint.parse(text) for text in texts)
