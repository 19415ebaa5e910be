"""Who may ask: a JWT, signed with the pool's secret, bound to one method and path. As GlusterD2's
clients make it.

`Authorization: Bearer TOKEN`; HMAC-SHA256/384/512; claims `iss` (gd2 or glustercli), `exp` (epoch
seconds), `qsh` = hex(sha256(METHOD + "&" + path)), the path without its query. Clocks may differ by
LEEWAY_S. Users with a key sign with EdDSA. Two claims are optional, for tokens that others can read:
`rsh` binds the rest of the request (`request_hash`), `plain` says that it was sent without TLS.
It must not know routes.
"""

from __future__ import annotations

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

ALGORITHMS = ("HS256", "HS384", "HS512")
USERS = ("gd2", "glustercli")
ANYBODY = "anonymous"
"""The user where the daemon asks nobody who they are."""
LEEWAY_S = 10
LIFE_S_MAX = 24 * 3600
"""A token that somebody has seen is of no use for longer."""
KNOWN_MAX = 256
CLAIMS_CHARS_MAX = 8192


class Unauthorized(CommandError):
    """`fields` has `reason`."""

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
    """Of Ed25519. A type of its own, so that it is never taken for a secret of HMAC."""

    digits: str


Key = bytes | PublicKey


class _Claimed(msgspec.Struct):
    iss: str = ""
    alg: str = ""


def claimed_user(header: str | None) -> str:
    """Who the token says it is from, to find the secret that must have signed it; "" if it can't be
    read: `authenticate` says why.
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
    except (ValueError, RecursionError):
        return _Claimed()


def authenticate(
    header: str | None,
    secret: Key,
    method: str,
    raw_path: str,
    users: Sequence[str] = USERS,
) -> dict[str, Any]:
    """The token's claims; raises Unauthorized with what is wrong.

    `raw_path`: as on the wire, without the query. `users`: whose secret it is.
    """
    token = _token(header)
    claims = _claims(token, secret)
    user = claims.get("iss")
    if not isinstance(user, str) or user not in users:
        raise refusal("the token's iss is not a known user", f"use one of {', '.join(users)}")
    qsh = claims.get("qsh")
    if not isinstance(qsh, str) or not qsh.isascii() or not qsh_fits(qsh, method, raw_path):
        raise refusal(
            "the token's qsh does not fit this request", 'qsh = hex(sha256(METHOD + "&" + path))'
        )
    return claims


def _token(header: str | None) -> str:
    if not header:
        raise refusal(
            "a token is needed",
            "Authorization: Bearer TOKEN; gd2 makes it from the file `auth` in the daemon's state folder",
        )
    scheme, _, token = header.partition(" ")
    if scheme.lower() != "bearer" or not token.strip():
        raise refusal(
            "the Authorization header is not a bearer token", "Authorization: Bearer TOKEN"
        )
    return token.strip()


def _claims(token: str, secret: Key) -> dict[str, Any]:
    """What a token says that is signed with the secret and valid now. One that was found good a
    moment ago is only looked at for its end: reading a token costs more than most requests, and
    clients use it again (who asks for the same within a second makes the same one)."""
    claims, end = _known.get((token, secret), ({}, 0))
    if time.time() >= end:  # in the seconds that are forgiven, too, it is read again
        claims = _read(token, secret)
        if len(_known) >= KNOWN_MAX:
            _known.clear()
        _known[token, secret] = claims, int(claims["exp"])
    return claims


_known: dict[tuple[str, Key], tuple[dict[str, Any], int]] = {}


def _read(token: str, secret: Key) -> dict[str, Any]:
    options: Any = {
        "require": ["iss", "exp", "qsh"],
        "verify_aud": False,
        "verify_sub": False,
        "verify_jti": False,
    }
    try:
        if isinstance(secret, PublicKey):
            _verify(token, secret)
            options |= {"verify_signature": False}
            options |= dict.fromkeys(("verify_exp", "verify_iat", "verify_nbf"), True)
            secret = b""
        claims: dict[str, Any] = jwt.decode(
            token, secret, algorithms=list(ALGORITHMS), leeway=LEEWAY_S, options=options
        )
    except jwt.ExpiredSignatureError:
        raise refusal("the token has expired", f"make a new one; {_clocks()}") from None
    except jwt.ImmatureSignatureError:
        raise refusal("the token is from the future", _clocks()) from None
    except jwt.InvalidSignatureError:
        raise refusal(
            "the token's signature is wrong",
            "is the secret that of this pool, or of this user? The pool's is in the file `auth` in the daemon's state folder, a user's was shown when it was made",
        ) from None
    except jwt.InvalidAlgorithmError:
        raise refusal(
            "the token's algorithm is not accepted", f"use one of {', '.join(ALGORITHMS)}"
        ) from None
    except jwt.MissingRequiredClaimError as error:
        raise refusal(f"the token has no {error.claim}", "iss, exp and qsh are needed") from None
    except Exception as error:
        # of PyJWT, or of what it calls on hostile bytes (recursion, overflow, ...)
        raise refusal(
            f"the token is not valid: {type(error).__name__}",
            "iss, exp and qsh are needed, signed with the pool's secret",
        ) from None
    if int(claims["exp"]) > time.time() + LIFE_S_MAX + LEEWAY_S:
        raise refusal(
            f"the token's exp is more than {LIFE_S_MAX // 3600} hours away",
            f"make a token for each request; {_clocks()}",
        )
    return claims


def _verify(token: str, key: PublicKey) -> None:
    """The daemon's PyJWT is loaded without cryptography, and so without EdDSA."""
    from gd2raft.rest import user_keys

    signed, _, signature = token.rpartition(".")
    if not user_keys.verifies(key.digits, base64url_decode(signature), signed.encode()):
        raise jwt.InvalidSignatureError


def _clocks() -> str:
    now = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime())
    return f"do the clocks of client and peer differ? The peer's says {now}"


def qsh_fits(qsh: str, method: str, raw_path: str) -> bool:
    """GlusterD2 hashes the decoded path, some clients the encoded one: both name the same thing."""
    spellings = {raw_path, unquote(raw_path)}
    return any(
        hmac.compare_digest(qsh.lower(), query_string_hash(method, path)) for path in spellings
    )


def refusal(reason: str, hint: str) -> Unauthorized:
    return Unauthorized(f"unauthorized: {reason}", hint=hint, fields={"reason": reason})
