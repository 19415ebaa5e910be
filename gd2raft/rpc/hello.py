"""Who is at the other end: the records of the handshake, and what the daemon decides about them.

Two modes:
* pool: both ends hold the pool key. The listener finds it by the key id, the first 8 bytes of
  sha256(pool_id).
* join: a prober talks to a fresh daemon that shares no key with it yet. With a join secret
  configured on the fresh daemon, both ends must know it. Without one the key is a constant that
  everybody knows: TRUST ON FIRST USE. Then the proofs prove nothing, and it is `accept_join` alone
  that lets the first prober in and nobody after it.
  With a token of `gd2 peer invite` both ends know its secret, and the key id names it: then the
  proofs hold on any network.
  A join connection can use only methods declared with join=True.

This file must not know sockets or frames.
"""

from __future__ import annotations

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
H_TIMEOUT = "timeout"


class HelloInfo(Struct, frozen=True, array_like=True):
    """What a daemon says about itself after the proofs. Append-only.

    `op_version` is what it runs at, `op_version_max` what it could run at; `address` is host:port
    of its own peer RPC as it believes, the host may be empty (the pool then uses the address that
    it was probed by). `instance`: drawn anew by each process. `feature_level`: how far it goes, 0
    for daemons that don't say.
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
    """The daemon's no with a code that the other end can act on, such as 'removed'."""

    code: str
    message: str


Verdict = str | Refusal | None  # None lets it in; a str is a reason under the standard code
KeyFor = Callable[[bytes], bytes | None]


@dataclass(frozen=True)
class HelloPolicy:
    """What the daemon hands in. The callables are asked anew for every connection, must be quick,
    and must not raise.

    own_info     what to say about ourselves now
    key_for      key id -> pool key, None for a pool that we don't know
    accept       may a daemon that proved the pool key talk to us (versions, a removed peer)? asked
                 on both ends
    fits         is that its public key, and may it still speak without TLS? asked on both ends
    accept_join  may this prober take us into its pool? asked on the listener only
    join_secret  the configured join secret of a listener, None for trust on first use
    token        key id -> secret of the token that it names, None for one that we don't know
    guest_key    what a program that is no peer may prove in place of the pool key
    """

    own_info: Callable[[], HelloInfo]
    key_for: KeyFor
    accept: Callable[[HelloInfo], Verdict] = lambda _: None
    fits: Callable[[HelloInfo, Link], Verdict] = lambda _hello, _link: None
    accept_join: Callable[[HelloInfo], Verdict] = lambda _: "this peer does not take part in joins"
    join_secret: Callable[[], bytes | None] = lambda: None
    token: KeyFor = lambda _: None
    guest_key: Callable[[], bytes | None] = lambda: None


@dataclass(frozen=True)
class JoinDial:
    """Dial in join mode; `secret` is the join secret of the peer that is probed, None if it has
    none; or that of a token, which `key_id` names.
    """

    secret: bytes | None = None
    key_id: bytes = NO_KEY_ID


def key_id_of(pool_id: str) -> bytes:
    """Names a pool key without telling it."""
    return hashlib.sha256(pool_id.encode()).digest()[:KEY_ID_BYTES]


def join_key(secret: bytes | None) -> bytes:
    """The key of a join handshake.

    The constant for 'no secret' is public on purpose (trust on first use).
    """
    if secret is None:
        return hashlib.sha256(b"gd2raft join without a secret").digest()
    return hashlib.sha256(b"gd2raft join secret:" + secret).digest()
