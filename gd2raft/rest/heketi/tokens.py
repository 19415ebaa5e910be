"""Authentication of heketi's clients, which follows heketi's rules for JWTs.

A client sends `Authorization: Bearer TOKEN` (the scheme is case-insensitive), signed with
HMAC-SHA256, 384 or 512. `iss` is the role, admin or user, and selects the key. `exp` is required
and has no leeway. heketi's Python client creates tokens that are valid for one second. `iat` may be
up to IAT_LEEWAY_S ahead of our clock. As in /v1 (see auth.py), a token may be valid for 24 hours at
most, and `qsh` binds it to its method and path.

The role `user` may access /volumes, everything below it, and /queue. That is what heketi documents,
although heketi itself allows only /volumes.

This module performs no I/O. The current time is an argument.
"""

from typing import Any

import jwt
import msgspec

from gd2raft.core.plan import Refused
from gd2raft.rest.auth import ALGORITHMS, LIFE_S_MAX, Unauthorized, key_for, qsh_fits

IAT_LEEWAY_S = 120
SECONDS_MAX = 1 << 53
ADMIN, USER = "admin", "user"
USER_PATHS = ("/volumes", "/queue")


class Keys(msgspec.Struct, frozen=True, kw_only=True):
    """The keys of heketi's roles.

    An empty `admin` key stands for the pool's secret. An empty `user` key disables that role.
    """

    admin: str = ""
    user: str = ""


class BadHeader(Refused):
    http = 400
    code = "bad-header"


def authenticate(
    header: str | None, keys: Keys, secret: bytes, method: str, raw_path: str, now: float
) -> str:
    """Verify the token and return its role. Raises Unauthorized or BadHeader."""
    if not header:
        raise Unauthorized("Required authorization token not found")
    scheme, _, token = header.strip().partition(" ")
    if scheme.lower() != "bearer" or not token.strip():
        raise BadHeader("Authorization header format must be Bearer TOKEN")
    claims = _claims(token.strip(), keys, secret)
    _check_times(claims, now)
    qsh = claims.get("qsh")
    if not isinstance(qsh, str) or not qsh.isascii() or not qsh_fits(qsh, method, raw_path):
        raise Unauthorized(
            "Invalid qsh claim in token",
            hint='qsh = hex(sha256(METHOD + "&" + path)), the path without its query',
        )
    role = str(claims["iss"])
    if role == USER and not any(
        raw_path == path or raw_path.startswith(path + "/") for path in USER_PATHS
    ):
        raise Unauthorized("Administrator access required")
    return role


def _claims(token: str, keys: Keys, secret: bytes) -> dict[str, Any]:
    try:
        unsure = jwt.decode(token, options={"verify_signature": False})
        issuer = unsure.get("iss")
        if issuer is None:
            raise Unauthorized("Token missing iss claim")
        key = _key(issuer, keys, secret)
        checks: Any = {
            f"verify_{claim}": False for claim in ("exp", "iat", "nbf", "aud", "iss", "sub", "jti")
        }
        claims: dict[str, Any] = jwt.decode(token, key_for(token, key), options=checks)
    except Unauthorized:
        raise
    except jwt.InvalidAlgorithmError:
        raise Unauthorized(
            f"Unexpected signing method: use one of {', '.join(ALGORITHMS)}"
        ) from None
    except jwt.InvalidSignatureError:
        raise Unauthorized(
            "signature is invalid",
            hint="sign with heketi-admin-key (default: the pool's secret) or heketi-user-key "
            "from this peer's configuration",
        ) from None
    except Exception as error:
        # PyJWT and the code it calls can raise almost anything on malformed input, such as
        # RecursionError or OverflowError.
        raise Unauthorized(f"the token is malformed: {type(error).__name__}") from None
    return claims


def _key(issuer: Any, keys: Keys, secret: bytes) -> bytes:
    if issuer == ADMIN:
        return keys.admin.encode() or secret
    if issuer == USER and keys.user:
        return keys.user.encode()
    raise Unauthorized("Unknown user")


def _check_times(claims: dict[str, Any], now: float) -> None:
    """Check the time claims in whole seconds, as heketi does.

    A token whose `exp` is now + 1 with the fraction cut off is then valid for at least a second.
    """
    second = int(now)
    expires, issued, begins = (_seconds(claims, name) for name in ("exp", "iat", "nbf"))
    if expires is None:
        raise Unauthorized("Token missing exp claim")
    if second > expires:
        raise Unauthorized("Token is expired", hint="check the clocks of client and peer")
    if expires > second + LIFE_S_MAX + IAT_LEEWAY_S:
        raise Unauthorized(
            "Token is valid for more than 24 hours",
            hint="create a token with an earlier exp, and check the clocks of client and peer",
        )
    if issued is not None and second < issued - IAT_LEEWAY_S:
        raise Unauthorized("Token used before issued", hint="check the clocks of client and peer")
    if begins is not None and second < begins:
        raise Unauthorized("Token is not valid yet")


def _seconds(claims: dict[str, Any], name: str) -> int | None:
    value = claims.get(name)
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise Unauthorized(f"the token's {name} is not a number")
    return int(value) if abs(value) < SECONDS_MAX else SECONDS_MAX
