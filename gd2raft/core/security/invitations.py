"""Invitations: a new machine joins the pool with a token that one of its peers has printed. PURE.

    invitations/ID    Invitation

The token holds a secret that both ends prove to each other inside TLS before anything is told
(rpc/handshake.py), so nobody between them can take a part in it. ID follows from the secret and
names it without telling it. An invitation stays for a while after its end, to say why it is none.
"""

from __future__ import annotations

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
"""After its end."""
ADDRESSES_MAX = 5
ID_BYTES = 8
HINT = "make a new one on a peer of the pool: gd2 peer invite"


class Invitation(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`secret`: hex. `host`: HOST or HOST:PORT by which the machine will be known, "" for the
    address that it comes from. `until`: epoch seconds. `used_by`: the name of who joined with it.
    `replaces`: id of the lost peer whose place it takes, with `force` as in `peer replace`.
    `user`: who invited. `withdrawn`: ended early, since somebody outside the pool may know it.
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
    """`authority`: digest of the public key of the pool's certificate authority. `addresses`:
    HOST:PORT of peers.
    """

    secret: bytes
    authority: bytes
    addresses: tuple[str, ...]

    def word(self) -> str:
        return pasted.encoded(msgspec.msgpack.encode(self))


def token_of(word: str) -> Token:
    """Raises Refused."""
    try:
        return msgspec.msgpack.decode(pasted.decoded(word), type=Token)
    except (pasted.CutOff, msgspec.MsgspecError) as error:
        raise Refused(
            f"this is no token, or a part of it is missing: {error}",
            hint="copy the whole word that `gd2 peer invite` has printed",
            code="bad-token",
        ) from None


def id_of(secret: bytes) -> bytes:
    return hashlib.sha256(b"gd2raft invitation " + secret).digest()[:ID_BYTES]


def key_of(invitation_id: str) -> str:
    return INVITATIONS + invitation_id


def find(view: model.View, invitation_id: str) -> Invitation | None:
    """By its id in hex."""
    return model.read(view.reader, key_of(invitation_id), Invitation)


def check(invitation: Invitation | None, now: float) -> Invitation:
    """Whether somebody may join with it. Raises Refused, Conflict."""
    if invitation is None:
        raise Refused("this pool knows no such token", hint=HINT, code="unknown-token")
    if invitation.used_by:
        raise Conflict(
            f"the token was used already: {invitation.used_by} joined with it",
            hint=f"each token is for one machine; {HINT}",
            code="token-used",
        )
    if invitation.withdrawn:
        raise Refused(
            "the token ended when the pool's secret changed: a peer that was detached knows it",
            hint=HINT,
            code="token-ended",
        )
    if now > invitation.until:
        minutes = (now - invitation.until) / 60
        raise Refused(
            f"the token ended {minutes:.0f} minutes ago" if minutes >= 1 else "the token has ended",
            hint=f"{HINT}. If it is new, the clocks of the peers differ: set them first",
            code="token-ended",
        )
    return invitation


def used(view: model.View, invitation_id: str, host: str, now: float) -> tuple[plan.Change, ...]:
    """For the plan by which `host` joins; nothing without an id. Raises Refused, Conflict."""
    if not invitation_id:
        return ()
    invitation = msgspec.structs.replace(check(find(view, invitation_id), now), used_by=host)
    return (plan.put(view, key_of(invitation_id), invitation),)


def withdrawn(view: plan.View) -> Iterator[plan.Change]:
    """Ends those that are open. (A daemon of 0.2.0 goes by `until` alone.)"""
    for key, item in view.glance.reader.list(INVITATIONS):
        found = model.load(key, item.value, Invitation)
        if not (found.used_by or found.withdrawn):
            ended = msgspec.structs.replace(found, withdrawn=True, until=found.until - VALID_S)
            yield plan.put(view, key, ended)


def over(view: model.View, now: float) -> Sequence[tuple[str, int]]:
    """Those that nobody asks for any more: their keys, and the revisions of these."""
    return [
        (key, item.modified)
        for key, item in view.reader.list(INVITATIONS)
        if model.load(key, item.value, Invitation).until + KEPT_S < now
    ]
