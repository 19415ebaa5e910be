"""How the pool's secret for REST changes, without standing in the state. PURE.

    secret-changes/DIGEST    Change: the secret with this digest is followed by another one
    secret-due               somebody has left who knows the secret: the leader changes it

The new secret follows from the old one and a salt (HMAC-SHA256). Who left has the old one, and never
gets the salt: it is committed once no peer talks to it any more. A copy of the state has the salt,
and no secret. A peer that was away follows one change after the other.
"""

from __future__ import annotations

import hashlib
import hmac

from gd2raft.core import model, plan
from gd2raft.core.pool.feature_levels import enabled
from gd2raft.core.security import invitations

CHANGES = "secret-changes/"
DUE = "secret-due"
CHAIN_MAX = 16
"""So many changes a copy of the authority's certificate outlasts."""


class Change(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`certificate`: PEM, of the next authority for HTTPS, signed by the one before it."""

    salt: str
    certificate: str = ""


class Due(model.Record, frozen=True, kw_only=True):
    """`peer`: id of who left, "" when an administrator has asked for it."""

    peer: str


def key_of(secret: str) -> str:
    return CHANGES + hashlib.sha256(b"gd2raft secret " + secret.encode()).hexdigest()[:32]


def latest(view: model.View, secret: str) -> str:
    """What became of a secret: itself, if it is still the pool's."""
    while (change := model.read(view.reader, key_of(secret), Change)) is not None:
        secret = following(secret, change.salt)
    return secret


def following(secret: str, salt: str) -> str:
    return hmac.new(secret.encode(), salt.encode(), hashlib.sha256).hexdigest()


def changed_at(view: model.View) -> int:
    """Revision of the last change, 0 for none: what is older may be known outside the pool."""
    return max((item.created for _, item in view.reader.list(CHANGES)), default=0)


def chain(view: model.View, secret: str) -> str:
    """The certificates that lead from the authority of this secret back to earlier ones."""
    found = []
    for key, item in sorted(view.reader.list(CHANGES), key=lambda pair: pair[1].created):
        if key == key_of(secret):
            break
        found.append(model.load(key, item.value, Change).certificate)
    return "".join(reversed(found[-CHAIN_MAX:]))


def due(view: plan.View, peer_id: str) -> tuple[plan.Change, ...]:
    """For a plan by which this peer leaves. An older daemon would not follow, so none while there
    is one.
    """
    if not enabled(view, "secret-changes"):
        return ()
    return (plan.put(view, DUE, Due(peer=peer_id)), *invitations.withdrawn(view))
