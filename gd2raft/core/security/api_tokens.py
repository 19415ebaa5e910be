"""API tokens, which programs such as curl send unchanged in an `Authorization: Bearer` header.

    api-tokens/ID    ApiToken

The pool stores only a token's SHA-256, and ID is the beginning of that digest. Neither a detached
peer nor an export can therefore reveal a token. A token has whatever permissions its user has now.
"""

import hashlib
import hmac
from collections.abc import Iterator

from gd2raft.core import model, plan, users

TOKENS = "api-tokens/"
PREFIX = "gd2token-"
ID_DIGITS = 12
DAY_S = 24 * 3600
LIFETIME_S = 90 * DAY_S
LIFETIME_S_MAX = 3650 * DAY_S
WARNING_S, SHORT_LIVED_S = 21 * DAY_S, 7 * DAY_S
KEPT_S = 30 * DAY_S
"""How long an expired token is kept, so that the error can say why it no longer works."""


class ApiToken(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """An API token. `created` and `expires` are in epoch seconds.

    `salt` is the user's salt when the token was created. It changes when the user's secret is
    renewed or another user takes the name, and the token is then no longer valid.
    """

    digest: str
    user: str
    salt: str
    created: float
    expires: float
    description: str = ""

    @property
    def id(self) -> str:
        return self.digest[:ID_DIGITS]

    def needs_renewal(self, now: float) -> bool:
        """Return whether to warn of the expiry. A short-lived token is meant to expire."""
        lifetime_s, left_s = self.expires - self.created, self.expires - now
        return lifetime_s > SHORT_LIVED_S and -KEPT_S < left_s <= min(WARNING_S, lifetime_s / 4)


def digest_of(token: str) -> str:
    return hashlib.sha256(token.encode(errors="replace")).hexdigest()


def key_of(token_id: str) -> str:
    return TOKENS + token_id


def find(view: model.View, token_id: str) -> ApiToken | None:
    return model.read(view.reader, key_of(token_id), ApiToken)


def all_tokens(view: model.View) -> list[ApiToken]:
    return model.read_all(view.reader, TOKENS, ApiToken)


def matching(view: model.View, token: str) -> ApiToken | None:
    """Return the record of the token that a client sent, whether or not it has expired."""
    digest = digest_of(token)
    found = find(view, digest[:ID_DIGITS])
    return found if found is not None and hmac.compare_digest(found.digest, digest) else None


def owner(view: model.View, token: ApiToken) -> users.User | None:
    """Return the token's user, or None if that user was removed or has a new secret."""
    user = users.find(view, token.user)
    return user if user is not None and user.salt == token.salt else None


def revoke_all(view: plan.View, user: str) -> Iterator[plan.Change]:
    """Yield the changes that delete all tokens of a user."""
    return (plan.delete(key_of(t.id)) for t in all_tokens(view.glance) if t.user == user)
