"""Calls the peer RPC as a member does, with the identity and key in a peer's state directory."""

from pathlib import Path

from gd2raft.certificates.peer_tls import PeerTls, open_tls
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.peers import identity as identities
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Endpoint, Handlers
from gd2raft.rpc.hello import HelloInfo, HelloPolicy
from gd2raft.rpc.opening import dial


async def dial_as(
    state: Path, address: str, timeout_s: float, peer_id: str = "", handlers: Handlers | None = None
) -> Connection:
    """Connect with the `state` of a peer that has run. Raises RpcError or OSError.

    `peer_id` selects another peer whose record has the same key.
    """
    identity, tls = await credentials(state)
    policy = policy_of(identity, peer_id or identity.peer_id)
    return await dial(
        address, policy, Endpoint(handlers or {}), timeout_s=timeout_s, tls=tls.dialer.pool
    )


async def credentials(state: Path) -> tuple[identities.Identity, PeerTls]:
    identity = identities.load(state)
    assert identity is not None, f"{state} is not the state directory of a peer"
    return identity, await open_tls(state, identity.peer_id, identity.pool_id, identity.pool_key)


def policy_of(identity: identities.Identity, peer_id: str) -> HelloPolicy:
    info = HelloInfo(peer_id, identity.pool_id, feature_level=FEATURE_LEVEL)
    return HelloPolicy(lambda: info, lambda _: identity.key())
