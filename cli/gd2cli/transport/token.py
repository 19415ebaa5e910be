"""Build the JWT that authenticates a request and is bound to it.

The token is signed with a user's key (EdDSA) or a shared secret (HS256). No JWT library is used,
because importing one takes longer than the rest of the command.
"""

import base64
import hashlib
import hmac
import json
import re
from collections.abc import Mapping

lazy from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

LIFE_S = 300
API_TOKEN = "gd2token-"
"""The beginning of an API token, which is sent as it is instead of a JWT."""
USER_KEY = re.compile(rb"gd2key-([0-9a-f]{64})")


def bearer(user: str, secret: bytes, method: str, path: str, now_s: int, **more: object) -> str:
    """Return a signed token (RFC 7519) with the additional claims in `more`.

    `path` is the encoded path without the query. As in GlusterD2, the claim qsh is
    hex(sha256(METHOD + "&" + path)).
    """
    qsh = hashlib.sha256(f"{method}&{path}".encode()).hexdigest()
    claims = {"iss": user, "iat": now_s, "exp": now_s + LIFE_S, "qsh": qsh, **more}
    key = USER_KEY.fullmatch(secret)
    header = {"alg": "EdDSA" if key else "HS256", "typ": "JWT"}
    signed = f"{_part(header)}.{_part(claims)}".encode()
    signature = _private_key(key[1]).sign(signed) if key else hmac.digest(secret, signed, "sha256")
    return f"{signed.decode()}.{_base64(signature)}"


def request_hash(query: str, idempotency_key: str, body: bytes) -> str:
    """Return the claim rsh, which makes an intercepted token useless for any other request."""
    return hashlib.sha256(f"{query}\n{idempotency_key}\n".encode() + body).hexdigest()


def known_to_pool(secret: bytes) -> bytes:
    """Return what the pool knows of a secret: a user's public key in hex, or the secret itself."""
    key = USER_KEY.fullmatch(secret)
    return _private_key(key[1]).public_key().public_bytes_raw().hex().encode() if key else secret


def _private_key(digits: bytes) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(digits.decode()))


def _part(claims: Mapping[str, object]) -> str:
    return _base64(json.dumps(claims, separators=(",", ":")).encode())


def _base64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
