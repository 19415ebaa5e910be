"""A user's secret, and what the pool keeps of it: nothing that a detached peer could sign with.

The secret is PREFIX and an Ed25519 private key in hex. The pool keeps the public key, which checks
tokens signed with EdDSA (RFC 8037), whoever has left.

Programs may also sign with HS256 and the secret as it is written. It is longer than a block of
SHA-256, so HMAC uses its digest as the key (RFC 2104, 2), and the digest doesn't give the private
key away. The pool keeps that wrapped (RFC 3394) under its own secret: every peer can read it, so it
ends when that secret changes.

Loads cryptography: import it where it is needed, so that a pool without users never does.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import secrets

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap, aes_key_wrap

PREFIX = "gd2key-"
_SECRET = re.compile(PREFIX + "([0-9a-f]{64})")


def new_secret() -> str:
    return PREFIX + secrets.token_hex(32)


def public_key(secret: str) -> str:
    """In hex; "" for a text that is no such secret."""
    if (found := _SECRET.fullmatch(secret)) is None:
        return ""
    key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(found[1]))
    return key.public_key().public_bytes_raw().hex()


def verifies(key: str, signature: bytes, signed: bytes) -> bool:
    try:
        Ed25519PublicKey.from_public_bytes(bytes.fromhex(key)).verify(signature, signed)
    except InvalidSignature:
        return False
    return True


def wrap(pool_secret: bytes, secret: str) -> str:
    return aes_key_wrap(_wrapping(pool_secret), hashlib.sha256(secret.encode()).digest()).hex()


def unwrap(pool_secret: bytes, wrapped: str) -> bytes | None:
    """The key of HS256; None once the pool has another secret."""
    try:
        return aes_key_unwrap(_wrapping(pool_secret), bytes.fromhex(wrapped))
    except InvalidUnwrap:
        return None


def _wrapping(pool_secret: bytes) -> bytes:
    return hmac.digest(pool_secret, b"gd2raft keys of users", "sha256")
