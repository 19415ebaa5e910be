"""The ssh keys of sessions and invitations, and the text of a token.

cryptography is imported on first use, because it would add 7 MiB to every daemon without a session.
"""

import base64
import hashlib

import msgspec
lazy from cryptography.hazmat.primitives import serialization
lazy from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from gd2raft.core.plan import Refused
from gd2raft.features.georep.commands import common
from gd2raft.features.georep.records import Host, Invitation, Secondary

TOKEN_PREFIX = "georep1."
TOKEN_CHARS_MAX = 8000


class Token(msgspec.Struct, frozen=True, array_like=True):
    """Everything that a primary needs for its first login, including the host key to expect."""

    user: str
    host: str
    port: int
    host_key: str
    secret: str

    @property
    def entry(self) -> Host:
        return Host(name=self.host, keys=(self.host_key,))


def _key(secret: str) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(hashlib.sha256(f"ssh {secret}".encode()).digest())


def private_key(secret: str) -> str:
    encoding, layout = serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH
    return _key(secret).private_bytes(encoding, layout, serialization.NoEncryption()).decode()


def public_key(secret: str) -> str:
    encoding, layout = serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH
    return _key(secret).public_key().public_bytes(encoding, layout).decode()


def token_text(secondary: Secondary, invitation: Invitation) -> str:
    entry, port = invitation.entry, secondary.access.port
    token = Token(secondary.user, entry.name, port, min(entry.keys, key=len), invitation.secret)
    return TOKEN_PREFIX + base64.urlsafe_b64encode(msgspec.json.encode(token)).decode().rstrip("=")


def parse_token(text: str) -> Token:
    """Decode a token. Raises Refused, without repeating any part of the text."""
    try:
        if not text.startswith(TOKEN_PREFIX) or len(text) > TOKEN_CHARS_MAX:
            raise ValueError
        encoded = base64.urlsafe_b64decode(text.strip().removeprefix(TOKEN_PREFIX) + "==")
        token = msgspec.json.decode(encoded, type=Token)
        common.check_host(token.entry)
        common.check_text(common.NAME, token.user, "user name")
        if not 1 <= token.port <= 65535:
            raise ValueError
    except ValueError, msgspec.MsgspecError, Refused:
        raise Refused(
            "that is not a complete geo-replication token",
            hint="run `gd2 georep invite VOLUME` on the secondary, and copy the whole token",
            code="bad-token",
        ) from None
    return token
