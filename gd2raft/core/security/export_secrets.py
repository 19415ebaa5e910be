"""An export that others may read on its way: whole and restorable, but with other secrets. PURE."""

from __future__ import annotations

import hmac
import re
import uuid

import msgspec

from gd2raft.core import model
from gd2raft.core.kv import Frozen, Versioned
from gd2raft.core.monitoring import webhooks
from gd2raft.core.security import invitations, secret_rotation, volume_authority

MARK = "export-without-secrets"
WARNING = (
    "this export went over plain HTTP, so it has none of the pool's secrets; HTTPS gives all of it. After a restore from it: "
    "`gd2 cluster rekey`, stop and start volumes that have auth.allow or TLS, give their clients new certificates, "
    "and add webhooks that have a token again"
)
_LEFT_OUT = (invitations.INVITATIONS, secret_rotation.CHANGES, volume_authority.CLIENTS)
_FIELDS = rb"username|password|tls|root|signer|secret"
_KEY = rb'("(?:%s)": ?")([0-9a-f-]{32,})(?=")'


def without_secrets(frozen: Frozen, salt: bytes) -> Frozen:
    """`salt`: random, and not kept."""

    def other(found: re.Match[bytes]) -> bytes:
        made = uuid.UUID(bytes=hmac.digest(salt, found[2], "sha256")[:16], version=4)
        return found[1] + (str(made) if b"-" in found[2] else made.hex).encode()

    def shown(key: str, value: bytes) -> bytes:
        if key.startswith(webhooks.WEBHOOKS):
            return model.dump(webhooks.Webhook(url=model.load(key, value, webhooks.Webhook).url))
        if key.startswith((model.VOLUMES, model.TRANSACTIONS)):
            return re.sub(_KEY % _FIELDS, other, value)
        if key == volume_authority.KEY:
            return re.sub(_KEY % (_FIELDS + b"|name"), other, value)
        return value

    items = {
        key: Versioned(shown(key, item.value), item.created, item.modified)
        for key, item in frozen.items.items()
        if not key.startswith(_LEFT_OUT)
    }
    items[MARK] = Versioned(b"{}", frozen.revision, frozen.revision)
    return msgspec.structs.replace(frozen, items=items)


def lacks_secrets(frozen: Frozen) -> bool:
    """A pool that was restored from such an export keeps the mark, at an earlier revision."""
    return MARK in frozen.items and frozen.items[MARK].modified == frozen.revision
