"""The token that a peer prints for the next peers, and its use to fetch the pool's keys.

This is the client side. The daemon's side is in peers/joining/takeover_arrival.py.
"""

import asyncio
import secrets
import time
from pathlib import Path

import msgspec

from gd2raft.certificates import peer_tls
from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.core.security import invitations
from gd2raft.core.security.invitations import Invitation, Token
from gd2raft.durable_files import write_durably
from gd2raft.peers.identity import Identity
from gd2raft.peers.joining import takeover_arrival
from gd2raft.rpc import methods, opening
from gd2raft.rpc.dispatch import Endpoint
from gd2raft.rpc.errors import DialFailed, HelloRefused, RemoteError, RpcError
from gd2raft.rpc.hello import HelloInfo, HelloPolicy, JoinDial
from gd2raft.takeover.journal import TakeoverRefused

ANSWER_S, RETRY_S = 20.0, 0.2
"""The timeout allows for a daemon that has only just been started."""


def invite(state: Path, identity: Identity) -> str:
    """Return a token that is valid for an hour. An unexpired token is extended and reused."""
    now, last = time.time(), takeover_arrival.invitation(state)
    fresh = secrets.token_hex(invitations.SECRET_BYTES)
    secret = last.secret if last is not None and now < last.until else fresh
    invitation = Invitation(secret=secret, until=now + invitations.VALID_S)
    write_durably(state / takeover_arrival.INVITATION, model.dump(invitation))
    return Token(bytes.fromhex(secret), _authority(state, identity), (identity.address,)).word()


def keys(state: Path, word: str, peer_id: str, digest: str) -> tuple[Identity, str]:
    """Fetch this peer's identity in the token's pool and the REST secret.

    Raises TakeoverRefused.
    """
    try:
        token = invitations.token_of(word)
    except Refused as error:
        raise TakeoverRefused(f"{error.message}; {takeover_arrival.NEW_TOKEN}") from None
    received = asyncio.run(_ask(token, peer_id, digest))
    identity = Identity(
        peer_id=peer_id,
        pool_id=received.pool_id,
        pool_key=received.pool_key.hex(),
        role="invited",
        seeds=tuple(received.seeds),
        address=received.address,
        seed_keys=tuple(received.seed_keys) or msgspec.UNSET,
    )
    if _authority(state, identity) != token.authority:
        raise TakeoverRefused(
            f"{token.addresses[0]} is not in the pool that issued the token; run `gd2 takeover "
            "run` on a peer that was already taken over to get a new token"
        )
    return identity, received.secret.decode()


def announce(word: str, peer_id: str, address: str) -> None:
    """Make this peer's daemon notify the pool that the peer now runs gd2raft."""
    token = invitations.token_of(word)
    asyncio.run(_ask(Token(token.secret, token.authority, (address,)), peer_id, ""))


def _authority(state: Path, identity: Identity) -> bytes:
    opened = peer_tls.open_tls(state, identity.peer_id, identity.pool_id, identity.pool_key)
    return bytes.fromhex(asyncio.run(opened).authority)


async def _ask(token: Token, peer_id: str, digest: str) -> methods.Invitation:
    address, deadline = token.addresses[0], time.monotonic() + ANSWER_S
    while True:
        try:
            return await _call(token, peer_id, digest)
        except RemoteError as error:
            raise TakeoverRefused(f"{address} refused the request: {error.message}") from None
        except HelloRefused as error:
            raise TakeoverRefused(
                f"{address} does not accept this token ({error}); {takeover_arrival.NEW_TOKEN}"
            ) from None
        except (RpcError, OSError) as error:
            if not isinstance(error, DialFailed) or time.monotonic() > deadline:
                raise TakeoverRefused(
                    f"no answer from {address} ({error}): check that gd2raft is running there and "
                    "that the port is open"
                ) from None
        await asyncio.sleep(RETRY_S)


async def _call(token: Token, peer_id: str, digest: str) -> methods.Invitation:
    own = HelloInfo(peer_id, "glusterd", model.OP_VERSION_MIN, feature_level=FEATURE_LEVEL)
    connection = await opening.dial(
        token.addresses[0],
        HelloPolicy(own_info=lambda: own, key_for=lambda _: None),
        Endpoint({}),
        join=JoinDial(token.secret, invitations.id_of(token.secret)),
        tls=peer_tls.joining(),
    )
    try:
        shown = methods.TakeoverShown(digest)
        return await connection.call(methods.JOIN_TAKEOVER, shown, timeout_s=ANSWER_S)
    finally:
        await connection.close("asked")
