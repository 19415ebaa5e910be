"""Verification of the JSON Web Tokens (JWTs) that authenticate REST requests.

Tokens have the format that GlusterD2's clients use. A client sends `Authorization: Bearer TOKEN`
and signs the token with the pool's secret, using HMAC-SHA256, 384 or 512. A user who has a key
signs with EdDSA. The clocks of client and peer may differ by LEEWAY_S.

Three claims are required. `iss` is the user (gd2 or glustercli for the pool's secret). `exp` is the
expiry time in seconds since the epoch. `qsh` binds the token to one method and path. Its value is
hex(sha256(METHOD + "&" + path)), where the path excludes the query string.

Two optional claims protect tokens that others may be able to read. `rsh` binds the token to the
rest of the request (see `request_hash`). `plain` states that the token was sent without TLS.

This module must not depend on routes.
"""

import hashlib
import hmac
import time
from collections.abc import Sequence
from typing import Any, NamedTuple
from urllib.parse import unquote

import jwt
import msgspec
from jwt.utils import base64url_decode

from gd2raft.core.plan import CommandError
lazy from gd2raft.rest import user_keys

ALGORITHMS = ("HS256", "HS384", "HS512")
ROOT = "gd2"
"""The user name of root on a peer, whether it signs with the pool's secret or uses the API's socket."""
USERS = (ROOT, "glustercli")
ANYBODY = "anonymous"
"""The user name of every request when authentication is disabled."""
LEEWAY_S = 10
LIFE_S_MAX = 24 * 3600
"""Maximum lifetime of a token. It limits how long a leaked token can be used."""
KNOWN_MAX = 256
CLAIMS_CHARS_MAX = 8192


class Unauthorized(CommandError):
    """Authentication failed. `fields["reason"]` gives the cause."""

    http = 401
    code = "unauthorized"


def query_string_hash(method: str, path: str) -> str:
    """
    >>> query_string_hash("GET", "/v1/peers")[:16]
    '36cbea2b6ef32155'
    """
    return hashlib.sha256(f"{method}&{path}".encode()).hexdigest()


def request_hash(query: str, idempotency_key: str, body: bytes) -> str:
    head = f"{query}\n{idempotency_key}\n".encode()
    return hashlib.sha256(head + body).hexdigest()


class PublicKey(NamedTuple):
    """An Ed25519 public key. The separate type prevents its use as an HMAC secret."""

    digits: str


Key = bytes | PublicKey


class _Claimed(msgspec.Struct):
    iss: str = ""
    alg: str = ""


def claimed_user(header: str | None) -> str:
    """Return the token's unverified issuer, so that the caller can look up the signing key.

    Returns "" if the token cannot be parsed. `authenticate` reports the reason.
    """
    return _claimed(header, 1).iss


def claims_eddsa(header: str | None) -> bool:
    return _claimed(header, 0).alg == "EdDSA"


def _claimed(header: str | None, part: int) -> _Claimed:
    parts = (header or "").strip().rpartition(" ")[2].split(".")
    if len(parts) != 3 or len(parts[part]) > CLAIMS_CHARS_MAX:
        return _Claimed()
    try:
        return msgspec.json.decode(base64url_decode(parts[part]), type=_Claimed)
    except ValueError, RecursionError:
        return _Claimed()


def authenticate(
    header: str | None,
    secret: Key,
    method: str,
    raw_path: str,
    users: Sequence[str] = USERS,
) -> dict[str, Any]:
    """Verify the token and return its claims. Raise Unauthorized if it is not valid.

    `raw_path` is the path as the client sent it, without the query string. `users` lists the users
    who may sign with `secret`.
    """
    token = bearer_token(header)
    claims = _claims(token, secret)
    user = claims.get("iss")
    if not isinstance(user, str) or user not in users:
        raise refusal("the token's iss claim is not a known user", f"use one of {', '.join(users)}")
    qsh = claims.get("qsh")
    if not isinstance(qsh, str) or not qsh.isascii() or not qsh_fits(qsh, method, raw_path):
        raise refusal(
            "the token's qsh claim does not match this request",
            'set qsh = hex(sha256(METHOD + "&" + path))',
        )
    return claims


def bearer_token(header: str | None) -> str:
    """Return the token in an Authorization header, or raise Unauthorized."""
    if not header:
        raise refusal(
            "a token is required",
            "send the header `Authorization: Bearer TOKEN` over HTTPS; an administrator creates the "
            "token with `gd2 token create USER`",
        )
    scheme, _, token = header.partition(" ")
    if scheme.lower() != "bearer" or not token.strip():
        raise refusal(
            "the Authorization header is not a bearer token",
            "send the header `Authorization: Bearer TOKEN`",
        )
    return token.strip()


def _claims(token: str, secret: Key) -> dict[str, Any]:
    """Return the claims of a token that is signed with `secret` and is currently valid.

    Verified tokens are cached, and only their expiry is checked again. Verifying a token costs more
    than most requests do, and tokens are often reused: identical requests within one second produce
    the same token.
    """
    claims, end = _known.get((token, secret), ({}, 0))
    if time.time() >= end:  # Within the leeway after expiry, the token is verified in full.
        claims = _read(token, secret)
        if len(_known) >= KNOWN_MAX:
            _known.clear()
        _known[token, secret] = claims, int(claims["exp"])
    return claims


_known: dict[tuple[str, Key], tuple[dict[str, Any], int]] = {}


def key_for(token: str, secret: bytes) -> jwt.Key:
    """Bind a secret to the algorithm that a token names, which must be one of ALGORITHMS."""
    algorithm = jwt.get_unverified_header(token).get("alg")
    if algorithm not in ALGORITHMS:
        raise jwt.InvalidAlgorithmError
    return jwt.Key.from_secret(secret, algorithm)


def _read(token: str, secret: Key) -> dict[str, Any]:
    options: Any = {
        "require": ["iss", "exp", "qsh"],
        "verify_aud": False,
        "verify_sub": False,
        "verify_jti": False,
    }
    claims: dict[str, Any]
    try:
        if isinstance(secret, PublicKey):
            _verify(token, secret)
            options |= {"verify_signature": False}
            options |= dict.fromkeys(("verify_exp", "verify_iat", "verify_nbf"), True)
            claims = jwt.decode(token, leeway=LEEWAY_S, options=options)
        else:
            claims = jwt.decode(token, key_for(token, secret), leeway=LEEWAY_S, options=options)
    except jwt.ExpiredSignatureError:
        raise refusal(
            "the token has expired", f"create a new token; {_clocks()}", "clock"
        ) from None
    except jwt.ImmatureSignatureError:
        raise refusal(
            "the token is from the future: its time of issue is later than this peer's clock",
            _clocks(),
            "clock",
        ) from None
    except jwt.InvalidSignatureError:
        raise refusal(
            "the token's signature is wrong",
            "check that you used the secret of this pool or of this user. The pool's secret is "
            "in the file `auth` in the daemon's state directory. A user's secret was shown when "
            "it was created.",
        ) from None
    except jwt.InvalidAlgorithmError:
        raise refusal(
            "the token's algorithm is not accepted", f"use one of {', '.join(ALGORITHMS)}"
        ) from None
    except jwt.MissingRequiredClaimError as error:
        raise refusal(
            f"the token has no {error.claim} claim", "include the claims iss, exp and qsh"
        ) from None
    except Exception as error:
        # PyJWT and the code it calls can raise almost anything on malformed input, such as
        # RecursionError or OverflowError.
        raise refusal(
            f"the token is not valid: {type(error).__name__}",
            "send the whole token that `gd2 token create` printed; a JWT needs the claims iss, exp "
            "and qsh, and must be signed with the pool's secret",
        ) from None
    if int(claims["exp"]) > time.time() + LIFE_S_MAX + LEEWAY_S:
        raise refusal(
            f"the token's exp claim is more than {LIFE_S_MAX // 3600} hours in the future",
            f"create a short-lived token for each request; {_clocks()}",
            "clock",
        )
    return claims


def _verify(token: str, key: PublicKey) -> None:
    """Verify an EdDSA signature, which PyJWT cannot do because it is loaded without cryptography."""
    signed, _, signature = token.rpartition(".")
    if not user_keys.verifies(key.digits, base64url_decode(signature), signed.encode()):
        raise jwt.InvalidSignatureError


def _clocks() -> str:
    now = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime())
    return f"check that the clocks of client and peer agree (the peer's time is {now})"


def qsh_fits(qsh: str, method: str, raw_path: str) -> bool:
    """Return whether `qsh` matches the request.

    GlusterD2 hashes the decoded path and some clients hash the encoded path. Both are accepted.
    """
    spellings = {raw_path, unquote(raw_path)}
    return any(
        hmac.compare_digest(qsh.lower(), query_string_hash(method, path)) for path in spellings
    )


def challenge(realm: str, header: str | None, error: CommandError) -> str:
    """Return the WWW-Authenticate header of an answer 401 or 403, as in RFC 6750, section 3.

    A request without a bearer token gets no error code, because no token was found wanting.
    """
    attributes = {"realm": realm}
    scheme, _, token = (header or "").partition(" ")
    if scheme.lower() == "bearer" and token.strip():
        if error.http == 401:
            attributes |= {"error": "invalid_token", "error_description": error.message}
        elif role := error.fields.get("role"):
            attributes |= {
                "error": "insufficient_scope",
                "error_description": error.message,
                "scope": role,
            }
    return "Bearer " + ", ".join(f'{name}="{_quotable(v)}"' for name, v in attributes.items())


def _quotable(text: str) -> str:
    return "".join(c for c in text if c.isascii() and c.isprintable() and c not in '"\\')


def refusal(reason: str, hint: str, kind: str = "") -> Unauthorized:
    """Build a 401. `kind` is clock, user or api-token if the pool's secret is not the cause."""
    fields = {"reason": reason} | ({"kind": kind} if kind else {})
    return Unauthorized(f"unauthorized: {reason}", hint=hint, fields=fields)
