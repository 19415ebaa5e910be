"""What this peer says of itself to others: in the hello of a connection, and to who asks whether it
would join a pool.
"""

from __future__ import annotations

import os
import secrets

import structlog

from gd2raft import __version__
from gd2raft.config import Config, ConfigError, read_secret
from gd2raft.core import model
from gd2raft.core.pool import feature_levels
from gd2raft.gluster.hooks import Hooks
from gd2raft.peers.pool_membership import PoolMembership
from gd2raft.process import installed
from gd2raft.rpc import methods
from gd2raft.rpc.hello import HelloInfo, key_id_of
from gd2raft.steps.registry import abilities

log = structlog.get_logger("joining")


class OwnInfo:
    """`instance`: of this process, another one after each start."""

    def __init__(self, config: Config, pool: PoolMembership, hooks: Hooks) -> None:
        self._config = config
        self._pool = pool
        self._hooks = hooks
        self.instance = secrets.token_hex(8)

    def hello(self) -> HelloInfo:
        return HelloInfo(
            self._pool.peer_id,
            self._pool.pool_id,
            installed.op_version(),
            f"gd2raft {__version__}",
            0,
            self._config.peeraddress,
            installed.op_version(),
            self.instance,
            feature_levels.FEATURE_LEVEL,
        )

    def about(self, refusal: str) -> methods.AskReply:
        """`refusal`: why this peer doesn't join, "" when it would."""
        return methods.AskReply(
            peer_id=self._pool.peer_id,
            pool_id=self._pool.pool_id,
            client_port=self._config.client_port,
            zone=self._config.zone,
            op_version_min=model.OP_VERSION_MIN,
            op_version_max=installed.op_version(),
            steps=list(abilities()),
            refusal=refusal,
            client_host=self._config.client_host,
            peer_port=self._config.peer_port,
            store=self._config.store,
            hooks=list(self._hooks.names),
        )

    def key_for(self, key_id: bytes) -> bytes | None:
        """The key of the pool, for who names this pool."""
        identity = self._pool.identity
        return identity.key() if key_id == key_id_of(identity.pool_id) else None

    def join_secret(self) -> bytes | None:
        """That a prober must know; None when the first one is trusted."""
        if not self._config.joinsecretfile:
            return None
        try:
            return read_secret(self._config.joinsecretfile)
        except ConfigError as error:
            log.error("no peer can join: the join secret can't be read", cause=str(error))
            return os.urandom(32)
