"""Opens the state of this peer's pool, and moves the peer from one pool to another.

Replacing the identity file is the single step that decides which pool the peer belongs to.
"""

import contextlib
import random
import socket
from collections.abc import Callable, Coroutine, Sequence, Sized
from pathlib import Path
from typing import Any

import msgspec
import structlog

from gd2raft.config import Config, join_address
from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Commit, Event, Expect, Put
from gd2raft.core.monitoring import conditions
from gd2raft.core.pool import new_pool
from gd2raft.log_shipping.feed import LARGE_POOL
from gd2raft.log_shipping.raft_transport import RaftTransport
from gd2raft.peers import identity as identities
from gd2raft.peers import store_backend
from gd2raft.peers.history.continuity import Consequences, Continuity
from gd2raft.peers.history.divergence import DETACHED_NOTE, Divergence
from gd2raft.peers.history.duplicate_identity import DuplicateIdentity
from gd2raft.peers.history.elapsed import Moment
from gd2raft.peers.history.exit_check import refuses_connections
from gd2raft.peers.history.history_client import HistoryClient, proof_of_secret
from gd2raft.peers.history.second_copy import SecondCopy
from gd2raft.peers.identity import Identity
from gd2raft.peers.joining import takeover_arrival
from gd2raft.peers.membership.member import Member, MemberDependencies
from gd2raft.peers.membership.member_list import PEERS_GUARD
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.store_backend import PoolStore
from gd2raft.process import installed
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.server import RpcServer
from gd2raft.store.interface import NoLeader, NoQuorum, OutcomeUnknown, StoreError
from gd2raft.store.raft.adoption import ADOPTED
from gd2raft.store.raft.commit_index_file import HINT, CommitHint
from gd2raft.store.raft.disk import RealDisk
from gd2raft.store.raft.errors import WalCorrupt
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.mirror import Partner
from gd2raft.store.raft.raft_store import Links, RaftStore
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.storage import WAL
from gd2raft.tasks import Tasks, loop_time
from gd2raft.timeouts import multiplier

FOUND_S, FOUND_AGAIN_S = 10.0, 1.0

log = structlog.get_logger("pool")


class PoolSwitch:
    """Opens and switches pools, and publishes the result in `pool`.

    `switched` is called when the rest of the daemon must follow a new state. `spawn` runs a
    background task to completion. `stop` stops the daemon with a reason.
    """

    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        dependencies: MemberDependencies,
        server: RpcServer,
        duplicates: DuplicateIdentity,
        *,
        switched: Callable[[], None],
        spawn: Callable[[Coroutine[Any, Any, None]], None],
        stop: Callable[[str], None],
    ) -> None:
        self._config = config
        self._state = config.state
        self.pool = pool
        self._dependencies = dependencies
        self._server = server
        self._duplicates = duplicates
        self._switched = switched
        self._spawn = spawn
        self._stop = stop
        self._switches = Tasks()
        self._hint: CommitHint | None = None
        self._hint_waits = False

    # Lifecycle

    async def open(self) -> None:
        """Open the log. From then on this peer can serve requests from other peers."""
        self.pool.member = member = await self._open_member()
        if member.continuity is not None:
            member.continuity.open()

    async def start(self) -> None:
        await self.pool.member.start()
        await self._found_pool()

    async def close(self) -> None:
        if self.pool.is_open:
            await self.pool.member.close()

    async def _open_member(self) -> Member:
        directory = identities.raft_folder(self._state, self.pool.pool_id)
        config = self._config
        store_backend.check_directory(directory, config.store)
        if config.store == "etcd":
            directory.mkdir(parents=True, exist_ok=True)
            in_etcd = await store_backend.open_etcd(
                config,
                self.pool.identity,
                directory,
                on_change=self._store_changed,
                on_fatal=lambda error: self._stop(str(error)),
            )
            nobody_votes = RaftTransport(self._dial_voter, lambda peer: "")
            return self._member(in_etcd, None, nobody_votes)
        transport = RaftTransport(self._dial_voter, self.pool.address_of, self._muted)
        store = await self._open_raft(directory, transport)
        member = self._member(store, store, transport)
        consequences = Consequences(
            reopen=lambda secret: self._switches.spawn(self._adopt(member, secret), "adopt"),
            detached=self.found_detached,
            changed=lambda: self._dependencies.changed(None),
            secret=lambda: self.pool.secret,
        )
        client = HistoryClient(
            self._dependencies.connections,
            lambda: proof_of_secret(self.pool.secret, self.pool.tls.key),
        )
        member.continuity = Continuity(
            member, store, client, Divergence(directory), consequences, random.Random()
        )
        assert self._hint is not None
        member.second_copy = SecondCopy(
            member,
            store,
            sync_commit_index=self._hint.sync,
            refuses_connections=lambda address: refuses_connections(address, member.resolve),
            now=Moment.now,
        )
        return member

    def _member(self, store: PoolStore, log: RaftStore | None, transport: RaftTransport) -> Member:
        return Member(
            self.pool.identity,
            store,
            log,
            transport,
            self._dependencies,
            tls_key=self.pool.tls.key,
            joined=self._joined,
            detached=self._detached,
            found_detached=self.found_detached,
            arrive=lambda store, peer_id: takeover_arrival.tell(self._state, store, peer_id),
        )

    async def _open_raft(self, directory: Path, transport: RaftTransport) -> RaftStore:
        marker = directory / "created"
        # A peer that has been a member of this pool had a log. It must not start with an empty log
        # under the id that it may have voted with.
        expect = marker.exists() or self.pool.identity.joined_index > 0
        # Check this first, because opening the disk creates the directory and a lock file.
        if expect and not directory.exists():
            raise WalCorrupt(
                str(directory / WAL),
                0,
                "it is missing together with its directory, although this peer is a member of a "
                "pool (its disk may have been replaced)",
                "missing",
            )
        directory.mkdir(parents=True, exist_ok=True)
        if (directory / ADOPTED).exists():
            (directory / HINT).unlink(missing_ok=True)  # It belongs to the old history.
        disk = RealDisk(directory)
        hint = disk.commit_hint
        self._hint = hint
        self._hint_waits = False
        opened: list[RaftStore] = []  # Holds the store once it is open.
        links = Links(
            send=transport.send,
            forward=self._dependencies.peers.forward_operation,
            forward_read=lambda *asked: self.pool.member.reads.forward(*asked),
            on_committed=lambda entries: self._committed(entries, hint, opened),
            on_kept=lambda: self._kept(hint, opened),
            on_fatal=lambda error: self._stop(str(error)),
            on_change=self._store_changed,
            on_forgetful=lambda *lost: self.pool.member.health_notices.lost_log(*lost),
            on_conflict=lambda *conflict: self.pool.member.suspect_history(*conflict),
            partner=self._partner,
            on_late=lambda: self.pool.member.expedite(),
            keep_committed=hint.keep,
        )
        store = await RaftStore.open(
            self.pool.peer_id,
            disk,
            links,
            Settings().times(multiplier()),
            expect=expect,
            known_committed=hint.read,
            suspended=True,
        )
        opened.append(store)
        if not store.pool:
            if self.pool.identity.role == "founder":
                await store.bootstrap(self.pool.pool_id)
            else:
                await store.reset_to_learner(self.pool.pool_id)
            marker.touch()
        return store

    def _committed(
        self, entries: Sequence[Entry], hint: CommitHint, opened: list[RaftStore]
    ) -> None:
        for store in opened:
            ours = self.pool.is_open and self.pool.member.store is store
            if ours and (self.pool.member.feed.is_followed or store.is_voter):
                self.pool.member.followers.leave_out_gone()
                members = self.pool.member.members
                unfinished = len(entries) == 1 and can_wait(store.last_events, members)
                if unfinished or len(entries) > 1:
                    store.flush_commit()
                self.pool.member.feed.publish(
                    entries, unfinished=unfinished, awaited=store.mirror.is_waiting
                )
            if ours and (copy := self.pool.member.second_copy) is not None:
                copy.applied()
            if not self._hint_waits:  # Otherwise `_kept` records it later.
                self._note_committed(store, hint)

    def _note_committed(self, store: RaftStore, hint: CommitHint) -> None:
        """Record the commit index once the log is durable up to it on this peer's disk.

        Other voters may have committed an entry before this peer has written it.
        """
        index, term = store.last_applied
        self._hint_waits = index > store.kept_index
        if not self._hint_waits:
            peers = store.get(PEERS_GUARD)
            hint.write(store.pool, index, term, peers.modified if peers else 0)
            if store.is_voter:
                hint.sync_new_peers()

    def _kept(self, hint: CommitHint, opened: list[RaftStore]) -> None:
        if self._hint_waits and not hint.closed:
            for store in opened:
                self._note_committed(store, hint)

    def _partner(self) -> Partner:
        copy = self.pool.member.second_copy if self.pool.is_open else None
        return Partner.NONE if copy is None else copy.partner()

    def _store_changed(self) -> None:
        if self.pool.is_open:
            store = self.pool.member.store
            if self._hint is not None and isinstance(store, RaftStore) and store.is_voter:
                self._hint.sync_new_peers()  # This peer may have just become a voter.
            self.pool.member.on_store_change()

    def _muted(self) -> bool:
        """Return whether other peers currently refuse this daemon as a duplicate."""
        return self._duplicates.muted(loop_time())

    async def _found_pool(self) -> None:
        """Make the first commit of a new pool: the cluster record and this peer's record."""
        store = self.pool.member.store
        if self.pool.identity.role != "founder" or (
            self.pool.member.replicates and store.status().voters != (self.pool.peer_id,)
        ):
            return
        if store.get(model.CLUSTER) is not None:
            # Do not wait for etcd, which may be offline, or for the comparison of histories.
            if self.pool.member.replicates and len(self.pool.member.members()) == 1:
                with contextlib.suppress(StoreError):  # A full or read-only disk means no leader.
                    await store.linearizable(timeout_s=2.0)
            return
        while True:
            try:
                await self._first_commit(store)
                return
            except (NoLeader, NoQuorum, OutcomeUnknown) as error:
                # The only voter of a pool depends on nothing but its own disk.
                if not isinstance(store, RaftStore) or store.is_full():
                    raise
                log.warning(
                    "the first write to this peer's new pool is slow, so the daemon keeps waiting; "
                    "check the load on the state disk",
                    why=error.cause,
                )
                await store.wait_change(FOUND_AGAIN_S)

    async def _first_commit(self, store: PoolStore) -> None:
        await store.linearizable(timeout_s=FOUND_S)  # Apply what the log already holds.
        if store.get(model.CLUSTER) is not None:
            return
        host = self._config.peer_host or socket.gethostname()
        peer = self._own_record(host)
        founded = new_pool.records(self.pool.pool_id, installed.op_version())
        records = [
            *((key, model.dump(record)) for key, record in founded.items()),
            (model.peer_key(peer.id), model.dump(peer)),
            ("peers", b"1"),
        ]
        expect = tuple(Expect(key, ABSENT) for key, _ in records)
        await store.commit(Commit(expect, tuple(Put(k, v) for k, v in records)), timeout_s=FOUND_S)

    def _own_record(self, host: str) -> model.Peer:
        return model.Peer(
            id=self.pool.peer_id,
            name=host,
            hostname=host,
            addresses=(join_address(host, self._config.peer_port),),
            client_addresses=(
                join_address(self._config.client_host or host, self._config.client_port),
            ),
            zone=self._config.zone,
            op_version_max=installed.op_version(),
            op_version_min=model.OP_VERSION_MIN,
            steps=self._dependencies.abilities,
            hooks=self._dependencies.hooks.names,
            own_names=self._dependencies.names.own,
            tls_key=self.pool.tls.key,
        )

    async def begin_switch(self, identity: Identity, secret: str | None) -> None:
        """Start moving to another pool, or to a new single-peer pool. Raises IdentityError.

        This returns once the identity is on disk. Nothing has changed before that point, and the
        switch cannot be undone after it. The rest runs in the background, and requests that arrive
        meanwhile wait for `pool.switched`.
        """
        await self.pool.switching.acquire()
        try:
            self.pool.other_secrets = ()
            async with self.pool.saving_secret:
                if secret is None:
                    self.pool.secret = identities.new_secret(self._state)
                else:
                    identities.save_secret(self._state, secret)
                    self.pool.secret = secret
            left, self.pool.identity = self.pool.identity, identities.save(self._state, identity)
        except BaseException:
            self.pool.switching.release()
            raise
        self._switches.spawn(self._finish_switch(left), "switch pools")

    async def begin_leaving(self) -> None:
        """Start moving to a new single-peer pool with a new identity.

        The old identity may have voted and must never vote again.
        """
        await self.begin_switch(identities.new_identity(), None)

    async def leave(self) -> None:
        """Leave the pool like `begin_leaving`, and wait until the new pool is open."""
        await self.begin_leaving()
        await self.pool.switched()

    async def _finish_switch(self, left: Identity) -> None:
        try:
            await self._reopen(left)
        except Exception as error:  # The identity is saved, so the next start completes the switch.
            log.exception(
                "switching to another pool failed, so the daemon stops; fix the cause shown "
                "and start it again"
            )
            self._stop(f"this peer could not open the state of its new pool: {error}")
        finally:
            self.pool.switching.release()

    async def _reopen(self, left: Identity) -> None:
        identity = self.pool.identity
        await self.pool.member.close()
        if self.pool.member.members() == {left.peer_id}:
            await store_backend.forget(
                self.pool.member.store, identities.raft_folder(self._state, left.pool_id)
            )
        for connection in self._server.connections:
            if not connection.join_mode:
                connection.abort("this peer has left the pool")
        await self.pool.open_tls()
        await self._dependencies.connections.reset("this peer is in another pool now")
        await self.open()
        await self.start()
        identities.forget_other_pools(self._state, identity.pool_id)
        self._switched()
        log.info("this peer switched to another pool", pool=identity.pool_id, role=identity.role)

    async def _adopt(self, member: Member, secret: str) -> None:
        """Reopen the store, which then holds the state that was adopted from another peer."""
        async with self.pool.switching:
            if self.pool.member is not member:
                return
            try:
                await member.close()
                if secret != self.pool.secret:
                    async with self.pool.saving_secret:
                        identities.save_secret(self._state, secret)
                        self.pool.secret = secret
                        self.pool.other_secrets = ()
                await self.open()
                await self.pool.member.start()
                self._switched()
            except Exception as error:  # The next start completes the adoption.
                log.exception(
                    "opening the state copied from another peer failed, so the daemon stops; "
                    "fix the cause shown and start it again"
                )
                self._stop(
                    f"this peer could not open the state that it copied from another peer: {error}"
                )

    def found_detached(self, why: str) -> None:
        """Leave a pool that detached this peer while it was offline, and keep a note for health."""
        with contextlib.suppress(OSError):
            identities.archive_log(self._state, self.pool.pool_id, [])
        self._detached(why, note=f"this peer has left the pool {self.pool.pool_id}, because {why}")

    def _joined(self, index: int) -> None:
        """Record permanently that this peer has seen its own record and is now a member."""
        role = "member" if self.pool.identity.role == "invited" else self.pool.identity.role
        self.pool.identity = identities.save(
            self._state, msgspec.structs.replace(self.pool.identity, role=role, joined_index=index)
        )
        self.pool.member.identity = self.pool.identity

    def _detached(self, why: str, note: str = "") -> None:
        log.warning(
            "this peer is no longer in its pool and is forming a single-peer pool; to add it "
            "back, probe it from a peer of that pool",
            pool=self.pool.pool_id,
            why=why,
        )
        member = self.pool.member

        async def leave() -> None:
            await self.pool.switched()  # A dismissal may have started a switch already.
            if self.pool.member is member:
                await self.leave()
                if note:
                    with contextlib.suppress(OSError):
                        directory = identities.raft_folder(self._state, self.pool.pool_id)
                        (directory / DETACHED_NOTE).write_text(note)

        self._spawn(leave())

    async def _dial_voter(self, address: str, peer_id: str) -> Connection:
        return await self._dependencies.connections.dial(address, expect_peer_id=peer_id)


def can_wait(events: Sequence[Event], members: Callable[[], Sized]) -> bool:
    """Return whether uninvolved peers can receive this change together with a later one.

    Events and health findings follow a command or a failure. In a large pool they would wake
    every peer a second time.
    """
    return leaves_open(events) or (
        all(event.key.startswith((model.EVENTS, conditions.FOUND)) for event in events)
        and len(members()) > LARGE_POOL
    )


def leaves_open(events: Sequence[Event]) -> bool:
    """Return whether the change belongs to a transaction that is still in progress."""
    return any(
        event.key.startswith(model.TRANSACTIONS) and event.value is not None for event in events
    )
