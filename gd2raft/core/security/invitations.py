"""Invitations, which let a new machine join the pool with a token that one of its peers issued.

    invitations/ID    Invitation

The token contains a secret. Inside TLS, both ends prove that they know it before they exchange
anything else (rpc/handshake.py), which defeats a man in the middle. ID is derived from the secret
and does not reveal it. An expired invitation is kept for a while, so that the error can say why the
token no longer works.
"""

import hashlib
from collections.abc import Iterator, Sequence

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.plan import Conflict, Refused
from gd2raft.core.security import pasted

INVITATIONS = "invitations/"
SECRET_BYTES = 20
VALID_S = 3600.0
KEPT_S = 7 * 24 * 3600.0
"""How long an invitation is kept after it expires."""
ADDRESSES_MAX = 5
ID_BYTES = 8
HINT = "create a new token on a peer of the pool: gd2 peer invite"


class Invitation(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """An invitation to join the pool.

    secret: The token's secret in hexadecimal.
    until: The expiry time in epoch seconds.
    host: The HOST or HOST:PORT by which the machine will be known, or "" for its source address.
    used_by: The name of the peer that joined with it.
    replaces, force: The id of the lost peer to replace, and `force` as in `peer replace`.
    user: The user who created the invitation.
    withdrawn: It was revoked because someone outside the pool may know it.
    """

    secret: str
    until: float
    host: str = ""
    used_by: str = ""
    replaces: str = ""
    force: bool = False
    user: str = ""
    withdrawn: bool = False


class Token(msgspec.Struct, frozen=True, array_like=True):
    """The contents of a join token.

    `authority` is the digest of the public key of the pool's certificate authority. `addresses`
    lists HOST:PORT of some peers.
    """

    secret: bytes
    authority: bytes
    addresses: tuple[str, ...]

    def word(self) -> str:
        return pasted.encoded(msgspec.msgpack.encode(self))


def token_of(word: str) -> Token:
    """Decode a token, or raise Refused."""
    try:
        return msgspec.msgpack.decode(pasted.decoded(word), type=Token)
    except (pasted.CutOff, msgspec.MsgspecError) as error:
        raise Refused(
            f"the join token is invalid or incomplete: {error}",
            hint="copy the whole token that `gd2 peer invite` printed",
            code="bad-token",
        ) from None


def id_of(secret: bytes) -> bytes:
    return hashlib.sha256(b"gd2raft invitation " + secret).digest()[:ID_BYTES]


def key_of(invitation_id: str) -> str:
    return INVITATIONS + invitation_id


def find(view: model.View, invitation_id: str) -> Invitation | None:
    """Return the invitation with this hexadecimal id, if there is one."""
    return model.read(view.reader, key_of(invitation_id), Invitation)


def check(invitation: Invitation | None, now: float) -> Invitation:
    """Return the invitation if it can still be used. Otherwise raise Refused or Conflict."""
    if invitation is None:
        raise Refused(
            "this pool does not recognize the join token", hint=HINT, code="unknown-token"
        )
    if invitation.used_by:
        raise Conflict(
            f"the join token has already been used: {invitation.used_by} joined with it",
            hint=f"each token is for one machine; {HINT}",
            code="token-used",
        )
    if invitation.withdrawn:
        raise Refused(
            "the join token was revoked, because a peer that could know it has since been "
            "detached and the pool's secret has changed",
            hint=HINT,
            code="token-ended",
        )
    if now > invitation.until:
        minutes = (now - invitation.until) / 60
        raise Refused(
            f"the join token expired {minutes:.0f} minutes ago"
            if minutes >= 1
            else "the join token has expired",
            hint=f"{HINT}. If this token is new, the peers' clocks differ, so correct the clocks "
            "first",
            code="token-ended",
        )
    return invitation


def used(view: model.View, invitation_id: str, host: str, now: float) -> tuple[plan.Change, ...]:
    """Return the change that marks an invitation as used by `host`, or nothing without an id.

    Raise Refused or Conflict if the invitation cannot be used.
    """
    if not invitation_id:
        return ()
    invitation = msgspec.structs.replace(check(find(view, invitation_id), now), used_by=host)
    return (plan.put(view, key_of(invitation_id), invitation),)


def withdrawn(view: plan.View) -> Iterator[plan.Change]:
    """Revoke all open invitations. `until` is moved back too, because 0.2.0 checks only that."""
    for key, item in view.glance.reader.list(INVITATIONS):
        found = model.load(key, item.value, Invitation)
        if not (found.used_by or found.withdrawn):
            ended = msgspec.structs.replace(found, withdrawn=True, until=found.until - VALID_S)
            yield plan.put(view, key, ended)


def over(view: model.View, now: float) -> Sequence[tuple[str, int]]:
    """Return the key and revision of each invitation that is old enough to be deleted."""
    return [
        (key, item.modified)
        for key, item in view.reader.list(INVITATIONS)
        if model.load(key, item.value, Invitation).until + KEPT_S < now
    ]
