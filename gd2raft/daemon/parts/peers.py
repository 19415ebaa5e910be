"""Creates the parts that talk to other peers: the peer RPC, joining and address changes."""

import random
from collections.abc import Callable
from typing import Any

from gd2raft.config import Config
from gd2raft.peers.address_change import Mover, Movers
from gd2raft.peers.history.duplicate_identity import RUNS_TWICE, DuplicateIdentity
from gd2raft.peers.history.recovery_notice import RecoveryNotifier
from gd2raft.peers.joining.probe import Prober
from gd2raft.peers.joining.token_join import TokenJoin
from gd2raft.peers.links.knowledge import Links
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.names import Names
from gd2raft.peers.own_info import OwnInfo
from gd2raft.peers.peer_client import PeerClient, explain
from gd2raft.peers.routes import Routes
from gd2raft.rpc.errors import HelloRefused, RemoteError
from gd2raft.rpc.hello import HelloInfo, HelloPolicy, Refusal
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.rpc.server import RpcServer
from gd2raft.rpc.traffic import Traffic
from gd2raft.tasks import loop_time


class PeerParts:
    """`add_peer` runs the command that admits a machine. `moved` follows a change of address."""

    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        own_info: OwnInfo,
        *,
        add_peer: Callable[..., Any],
        moved: Callable[[], None],
        stop: Callable[..., None],
    ) -> None:
        self.pool = pool
        self.own_info = own_info
        self._add_peer = add_peer
        self._moved = moved
        self._stop = stop
        self.traffic = Traffic()
        self.names = Names()
        self._make_peer_rpc(config, pool)
        self._make_peer_changes(config, pool)

    def _make_peer_rpc(self, config: Config, pool: PoolMembership) -> None:
        self.duplicates = DuplicateIdentity(
            self.own_info.hello,
            lambda peer_id: [(c.peer, c.remote) for c in self.rpc.connections_from(peer_id)],
        )
        self.policy = HelloPolicy(
            own_info=self.own_info.hello,
            key_for=self.own_info.key_for,
            fits=pool.fits,
            accept=self._accept_peer,
            accept_join=lambda hello: None,
            join_secret=self.own_info.join_secret,
            token=lambda key_id: self.tokens.secret_of(key_id),
            guest_key=pool.guest_key,
        )
        limits = RpcLimits().times(config.timeoutmultiplier)
        routes = Routes(pool, self.names)
        self.rpc = RpcServer(
            config.peer_host,
            config.peer_port,
            self.policy,
            {},
            traffic=self.traffic,
            explain=explain,
            limits=limits,
            on_connection=routes.note_caller,
            on_close=pool.connection_closed,
            standing=pool,
            tls=lambda: pool.tls.listener,
            ready=pool.switched,
        )
        self.connections = ConnectionPool(
            self.policy,
            {},
            local_address=config.peer_host or None,
            traffic=self.traffic,
            explain=explain,
            limits=limits,
            on_refused=self._refused,
            others=routes.others,
            resolve=self.names.for_dial,
            standing=pool,
            tls=lambda: pool.tls.dialer,
        )
        self.peers = PeerClient(pool, self.connections, self.rpc)
        self.links = Links(pool, self.peers, self.connections, self.names)

    def _make_peer_changes(self, config: Config, pool: PoolMembership) -> None:
        """Create the parts for joining, address changes and recovery notices."""
        self.prober = Prober(self.connections, self.own_info.join_secret, config.store, self.names)
        self.tokens = TokenJoin(config, pool, self.prober, self._add_peer)
        self.movers = Movers(pool, self.connections, config.store)
        self.mover = Mover(
            pool,
            self.connections,
            lambda address: self.movers.record(pool.peer_id, self.own_info.instance, address),
            self._refused,
            self._moved,
            host=config.peer_host,
            port=config.peer_port,
            client_port=config.client_port,
            chance=random.Random(),
        )
        self.recovery_notifier = RecoveryNotifier(pool, self.policy, config.peer_host or None)

    def _accept_peer(self, hello: HelloInfo) -> Refusal | None:
        """Refuse a daemon that has the pool key but is a duplicate."""
        if second_copy := self.pool.member.second_copy:
            second_copy.note_greeting(hello.peer_id)
        for old in self.rpc.connections_from(hello.peer_id):
            # A restarted peer gives up after a fixed time, whatever our timeoutmultiplier is.
            if old.peer.instance != hello.instance and old.silent_s >= RpcLimits().dead_after_s:
                old.abort("the peer has restarted")
        return self.duplicates.verdict(hello)

    def _refused(self, error: HelloRefused | RemoteError) -> None:
        if error.code == RUNS_TWICE and self.duplicates.refused(loop_time()):
            self._stop(error.message)
