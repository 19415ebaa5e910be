"""The probed side of joining and leaving a pool. The probing side is in probe.py.

The probed daemon decides whether to join. If it has no volumes and is not in another pool, it joins
a peer that it trusts (trust.py). Anyone may ask it, so its refusals name nothing that it stores.
"""

import asyncio
import hashlib
from collections.abc import Callable

import msgspec
import structlog

from gd2raft import __version__
from gd2raft.commands.join_advice import NEEDS_TOKEN
from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from gd2raft.core.storage import devices
from gd2raft.peers import store_backend
from gd2raft.peers.identity import Identity
from gd2raft.peers.joining.probe import NEW_KEY
from gd2raft.peers.joining.trust import NOT_TRUSTED, is_trusted
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.old_pool import TWO_WAYS
from gd2raft.peers.own_info import JoinRefusal, OwnInfo
from gd2raft.peers.pool_switch import PoolSwitch
from gd2raft.peers.reach import why_no_seed
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import RpcRefusal

log = structlog.get_logger("joining")


class Probed:
    """Handles probes, invitations and dismissals.

    `is_of_token` returns whether the pool with a given certificate authority issued the token that
    this peer is joining with.
    """

    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        switch: PoolSwitch,
        own_info: OwnInfo,
        is_of_token: Callable[[str], bool],
    ) -> None:
        self._config = config
        self._pool = pool
        self._switch = switch
        self._own_info = own_info
        self._is_of_token = is_of_token
        self._lock = asyncio.Lock()

    def handlers(self) -> Handlers:
        return {
            methods.JOIN_ASK: self.on_ask,
            methods.JOIN_INVITE: self.on_invite,
            methods.JOIN_REVOKE: self.on_revoke,
            methods.JOIN_RENEW: self.on_renew,
            methods.PEER_DISMISS: self.on_dismiss,
        }

    async def on_ask(self, connection: Connection, request: object) -> methods.AskReply:
        """Answer a probe, which may arrive right after a detach, before the new key is ready."""
        await self._pool.switched()
        shown = hashlib.sha256(self._pool.tls.listener.certificate).digest()
        if connection.join_mode and connection.link.tls and connection.link.binding != shown:
            raise RpcRefusal(NEW_KEY, "the probed peer has just left or joined a pool; try again")
        return self._own_info.about(self._refusal(connection))

    async def on_invite(
        self, connection: Connection, invitation: methods.Invitation
    ) -> methods.Empty:
        async with self._lock:
            identity = self._pool.identity
            if invitation.peer_id != identity.peer_id:
                raise RpcRefusal(
                    "other-peer",
                    f"this is peer {identity.peer_id}, not {invitation.peer_id}; check "
                    "the address and probe again",
                )
            if refusal := self._refusal(connection, invitation.pool_id):
                raise RpcRefusal("refuses", refusal.text)
            if identity.pool_id == invitation.pool_id:
                return methods.Empty()  # This is a retry, and the peer already follows that pool.
            if (
                len(invitation.pool_key) != 32
                or len(invitation.secret) < 32
                or not invitation.seeds
            ):
                raise RpcRefusal(
                    "bad-invitation",
                    "the join request lacks required fields; check that both peers run the "
                    "same gd2raft version and try again",
                )
            if unfit := await store_backend.unfit(self._config, invitation):
                raise RpcRefusal("refuses", unfit)
            if connection.token:
                tls = await self._pool.tls_of(invitation.pool_id, invitation.pool_key.hex())
                if not self._is_of_token(tls.authority):
                    raise RpcRefusal(
                        "refuses",
                        "the invitation does not come from the pool that issued the token; get a "
                        "new token with `gd2 peer invite`",
                    )
            if why := await why_no_seed(invitation.seeds):
                hint = (
                    "peers connect in both directions; open that port to the new peer and probe "
                    "again"
                )
                raise RpcRefusal("refuses", f"it cannot reach the pool: {why}", {"hint": hint})
            log.info("this peer is joining a pool", pool=invitation.pool_id, seeds=invitation.seeds)
            joined = Identity(
                peer_id=identity.peer_id,
                pool_id=invitation.pool_id,
                pool_key=invitation.pool_key.hex(),
                role="invited",
                seeds=tuple(invitation.seeds),
                seed_keys=tuple(invitation.seed_keys) or msgspec.UNSET,
                address=invitation.address,
            )
            await self._switch.begin_switch(joined, invitation.secret.decode())
        return methods.Empty()

    async def on_renew(
        self, connection: Connection, revocation: methods.Revocation
    ) -> methods.Empty:
        """Take a new id, because this machine was cloned together with its state directory."""
        async with self._lock:
            identity = self._pool.identity
            if revocation.peer_id == identity.peer_id:
                if refusal := self._refusal(connection):
                    directory = self._config.localstatedir
                    raise RpcRefusal(
                        "refuses", f"{refusal.text}; its state directory is {directory}"
                    )
                log.warning(
                    "this peer is taking a new id because another peer has the same id, probably "
                    "because the machine was cloned; no action is needed",
                    was=identity.peer_id,
                )
                await self._switch.leave()
        return methods.Empty()

    async def reset_id(self) -> str:
        """Take a new id at the administrator's request. Return why that is refused, or ""."""
        async with self._lock:
            if why := why_not(self._pool):
                return why.text
            log.info("this peer is taking a new id on request", was=self._pool.peer_id)
            await self._switch.leave()
        return ""

    def _refusal(self, connection: Connection, pool_id: str = "") -> JoinRefusal | None:
        """Return the result of `why_not`, also refusing an old daemon or a stranger."""
        if why := why_not(self._pool, pool_id):
            return why
        if connection.peer.feature_level < OLDEST_LEVEL:
            return JoinRefusal(
                "old-pool",
                f"it runs gd2raft {__version__}, which cannot work in a pool with "
                f"{connection.peer.software}. Upgrade the pool first, or install the pool's "
                f"release on the new server. On the pool's peers, {TWO_WAYS}",
            )
        return None if is_trusted(connection) else JoinRefusal(NEEDS_TOKEN, NOT_TRUSTED)

    async def on_revoke(
        self, connection: Connection, revocation: methods.Revocation
    ) -> methods.Empty:
        async with self._lock:
            identity = self._pool.identity
            if (
                identity.pool_id == revocation.pool_id
                and identity.peer_id == revocation.peer_id
                and identity.role == "invited"
            ):
                log.info(
                    "the invitation for this peer to join a pool was revoked", pool=identity.pool_id
                )
                await self._switch.leave()
        return methods.Empty()

    async def on_dismiss(
        self, connection: Connection, revocation: methods.Revocation
    ) -> methods.Empty:
        async with self._lock:
            identity = self._pool.identity
            if identity.pool_id == revocation.pool_id and identity.peer_id == revocation.peer_id:
                log.info("this peer was detached from the pool", pool=identity.pool_id)
                await self._switch.begin_leaving()
        return methods.Empty()


def why_not(pool: PoolMembership, pool_id: str = "") -> JoinRefusal | None:
    """Return why this peer cannot join a pool, or None if it can.

    A pool that has already invited this peer may repeat the invitation.
    """
    identity, view = pool.identity, pool.view()
    if identity.pool_id == pool_id and identity.role == "invited":
        return None
    if view.reader.list(model.VOLUMES, limit=1):
        return JoinRefusal("has-volumes", "it has volumes")
    if devices.all_devices(view):
        return JoinRefusal("has-devices", "it has devices; run `gd2 device remove` there first")
    if len(pool.member.members()) > 1:
        return JoinRefusal("in-pool", f"it is in another pool ({identity.pool_id})")
    last_member = identity.role == "member" and view.peer(identity.peer_id) is not None
    if identity.role != "founder" and not last_member:
        return JoinRefusal(
            "invited", f"it has already been invited into another pool ({identity.pool_id})"
        )
    return None
