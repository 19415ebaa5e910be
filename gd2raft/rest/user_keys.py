"""User secrets, stored in a form that a detached peer cannot use to sign tokens.

A secret is PREFIX followed by an Ed25519 private key in hex. The pool stores the public key and
uses it to verify tokens signed with EdDSA (RFC 8037). That remains safe after any peer leaves.

Programs may also sign with HS256, using the text of the secret as the key. The text is longer than
a SHA-256 block, so HMAC uses its digest as the key (RFC 2104, section 2), and the digest does not
reveal the private key. The pool stores the digest wrapped (RFC 3394) with the pool's secret. Every
peer can unwrap it, so it stops working when the pool's secret is rotated.

This module loads the cryptography package. Import it lazily, so that a pool without users never
loads that package.
"""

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
    """Return the secret's public key in hex, or "" if the text is not a user secret."""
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
    """Return the user's HS256 key, or None if the pool's secret has been rotated since."""
    try:
        return aes_key_unwrap(_wrapping(pool_secret), bytes.fromhex(wrapped))
    except InvalidUnwrap:
        return None


def _wrapping(pool_secret: bytes) -> bytes:
    return hmac.digest(pool_secret, b"gd2raft keys of users", "sha256")
