"""Describes this peer to others, in the connection handshake and in replies to a probe."""

import os
import secrets
from typing import NamedTuple

import structlog

from gd2raft import __version__
from gd2raft.config import Config, ConfigError, read_secret
from gd2raft.core import model
from gd2raft.core.pool import feature_levels
from gd2raft.gluster.hooks import Hooks
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process import installed
from gd2raft.rpc import methods
from gd2raft.rpc.hello import HelloInfo, key_id_of

log = structlog.get_logger("joining")


class JoinRefusal(NamedTuple):
    """Why this peer will not join a pool. `kind` is a symbol for programs (see AskReply)."""

    kind: str
    text: str


class OwnInfo:
    """This peer's self-description. `instance` identifies the process and changes on restart."""

    def __init__(
        self, config: Config, pool: PoolMembership, hooks: Hooks, abilities: tuple[str, ...]
    ) -> None:
        self._config = config
        self._pool = pool
        self._hooks = hooks
        self._abilities = abilities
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

    def about(self, refusal: JoinRefusal | None) -> methods.AskReply:
        """Build the reply to a probe. `refusal` is why this peer will not join, if it will not."""
        return methods.AskReply(
            peer_id=self._pool.peer_id,
            pool_id=self._pool.pool_id,
            client_port=self._config.client_port,
            zone=self._config.zone,
            op_version_min=model.OP_VERSION_MIN,
            op_version_max=installed.op_version(),
            steps=list(self._abilities),
            refusal=refusal.text if refusal else "",
            refusal_kind=refusal.kind if refusal else "",
            client_host=self._config.client_host,
            peer_port=self._config.peer_port,
            store=self._config.store,
            hooks=list(self._hooks.names),
        )

    def key_for(self, key_id: bytes) -> bytes | None:
        """Return the pool key if `key_id` identifies this pool."""
        identity = self._pool.identity
        return identity.key() if key_id == key_id_of(identity.pool_id) else None

    def join_secret(self) -> bytes | None:
        """Return the secret that both sides of a probe must know, or None if this peer has none."""
        if not (path := self._config.join_secret_path()):
            return None
        try:
            return read_secret(path)
        except ConfigError as error:
            log.error(
                "no peer can join because the join secret cannot be read; check its file",
                cause=str(error),
            )
            return os.urandom(32)
