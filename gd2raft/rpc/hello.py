"""The identity that peers exchange in the handshake, and the daemon's policy for admitting them.

A connection uses one of two modes.

In *pool* mode, both ends hold the pool key. The listener looks it up by the key id, which is the
first 8 bytes of sha256(pool_id).

In *join* mode, a probing peer talks to a fresh daemon that shares no key with it yet. Only methods
that are declared with join=True are allowed. The key comes from one of three sources:

* If the fresh daemon has a join secret configured, both ends must know it.
* With a token from `gd2 peer invite`, both ends know the token's secret, and the key id names the
  token. The proofs are then safe on any network.
* Otherwise the key is a public constant, and the proofs prove nothing. Such a connection can ask
  who the daemon is. It leads to a join only between root's daemons on one machine (see
  peers/joining/trust.py).

This module does not depend on sockets or frames.
"""

import hashlib
from collections.abc import Callable
from dataclasses import dataclass

from msgspec import Struct

from gd2raft.rpc.fields import Count, Name
from gd2raft.rpc.link import Link

KEY_ID_BYTES = 8
NO_KEY_ID = bytes(KEY_ID_BYTES)

# Codes of HelloRefused.
H_NOT_GD2R = "not-gd2raft"
H_VERSION = "protocol-version"
H_OTHER_POOL = "other-pool"
H_WRONG_KEY = "wrong-key"
H_BAD_HELLO = "bad-hello"
H_JOIN_REFUSED = "join-refused"
H_REFUSED = "refused"
H_WRONG_PEER = "wrong-peer"
H_CLOSED = "closed"
H_TLS = "tls"
H_NO_TLS = "no-tls"
H_TIMEOUT = "timeout"


class HelloInfo(Struct, frozen=True, array_like=True):
    """A daemon's description of itself, sent after the proofs. Fields may only be appended.

    `op_version` is the op-version that it runs at, and `op_version_max` is the highest that it
    supports. `address` is its own view of its peer RPC's host:port. If the host is empty, the pool
    uses the address at which the peer was probed. `instance` is a random id of the process.
    `feature_level` is the highest level that it supports, or 0 for daemons that do not report one.
    """

    peer_id: Name
    pool_id: Name
    op_version: Count = 0
    software: Name = ""
    roles: Count = 0
    address: Name = ""
    op_version_max: Count = 0
    instance: Name = ""
    feature_level: Count = 0


@dataclass(frozen=True)
class Refusal:
    """The daemon's refusal, with a code that the other end can act on, such as 'removed'."""

    code: str
    message: str


Verdict = str | Refusal | None  # None admits the peer. A str is a reason with the standard code.
KeyFor = Callable[[bytes], bytes | None]


@dataclass(frozen=True)
class HelloPolicy:
    """The daemon's callbacks. They run for every connection, must be quick, and must not raise.

    own_info     Returns this daemon's current description.
    key_for      Returns the pool key for a key id, or None for an unknown pool.
    accept       Decides whether a daemon that proved the pool key may connect. It runs on both
                 ends.
    fits         Checks that the public key belongs to the peer. It runs on both ends.
    accept_join  Decides whether a prober may add this daemon to its pool. It runs on the listener.
    join_secret  Returns the listener's join secret, or None if it has none.
    token        Returns the secret of the token that a key id names, or None for an unknown token.
    guest_key    Returns the key that a program other than a peer may prove instead of the pool key.
    """

    own_info: Callable[[], HelloInfo]
    key_for: KeyFor
    accept: Callable[[HelloInfo], Verdict] = lambda _: None
    fits: Callable[[HelloInfo, Link], Verdict] = lambda _hello, _link: None
    accept_join: Callable[[HelloInfo], Verdict] = lambda _: (
        "this peer does not accept requests to join a pool"
    )
    join_secret: Callable[[], bytes | None] = lambda: None
    token: KeyFor = lambda _: None
    guest_key: Callable[[], bytes | None] = lambda: None


@dataclass(frozen=True)
class JoinDial:
    """The credentials for dialling in join mode.

    `secret` is the probed peer's join secret, or None if it has none. If `key_id` names a token,
    `secret` is that token's secret.
    """

    secret: bytes | None = None
    key_id: bytes = NO_KEY_ID


def key_id_of(pool_id: str) -> bytes:
    """Return the id that names a pool's key without revealing it."""
    return hashlib.sha256(pool_id.encode()).digest()[:KEY_ID_BYTES]


def join_key(secret: bytes | None) -> bytes:
    """Derive the key for a join handshake.

    Without a secret, the key is a deliberately public constant, which admits nobody.
    """
    if secret is None:
        return hashlib.sha256(b"gd2raft join without a secret").digest()
    return hashlib.sha256(b"gd2raft join secret:" + secret).digest()
