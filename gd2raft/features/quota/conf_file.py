"""Encodes and parses glusterd's quota.conf, which lists the directories that have a limit."""

import uuid
from collections.abc import Sequence

from gd2raft.features.quota.records import QuotaLimit

HEADER = b"GlusterFS Quota conf | version: v1.2\n"
USAGE, OBJECTS = b"\1", b"\2"


def entries(limits: Sequence[QuotaLimit]) -> list[bytes]:
    """Encode each limit as 17 bytes: the gfid followed by the kind of limit.

    >>> from gd2raft.features.quota.records import Bound
    >>> root = "00000000-0000-0000-0000-000000000001"
    >>> entries([QuotaLimit(id=root, path="/", objects=Bound(hard=9))])[0][-2:]
    b'\\x01\\x02'
    """
    kinds = [(limit, USAGE) for limit in limits if limit.usage]
    kinds += [(limit, OBJECTS) for limit in limits if limit.objects]
    return [uuid.UUID(limit.id).bytes + kind for limit, kind in kinds]


def parse(text: bytes) -> list[bytes]:
    """Return the entries of a file. The older format has 16-byte entries without a kind."""
    header, newline, body = text.partition(b"\n")
    size = 17 if header + newline == HEADER else 16
    found = [body[i : i + size] for i in range(0, len(body), size)]
    return [entry if size == 17 else entry + USAGE for entry in found]
