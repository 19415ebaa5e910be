"""What a pool remembers of the pool from which it was recovered on a stopped daemon. Pure.

    recovered-from/POOL-ID    RecoveredPool

The leader uses the record to let the peers of the old pool rejoin (peers/history/recovery_notice.py).
"""

from gd2raft.core import model

RECOVERED_FROM = "recovered-from/"


class OldPeer(model.Record, frozen=True, kw_only=True):
    address: str
    tls_key: str


class RecoveredPool(model.Record, frozen=True, kw_only=True):
    """`history` is the encoded summary of the log that was recovered. `peers` is keyed by id."""

    history: bytes
    peers: dict[str, OldPeer]


def record(view: model.View, history: bytes) -> RecoveredPool:
    peers = {p.id: OldPeer(address=p.addresses[0], tls_key=p.tls_key) for p in view.peers()}
    return RecoveredPool(history=history, peers=peers)


def read(view: model.View, pool_id: str) -> RecoveredPool | None:
    """Return None for a recovery that an older release made."""
    return model.read(view.reader, RECOVERED_FROM + pool_id, RecoveredPool)
