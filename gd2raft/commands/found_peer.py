"""The facts about a probed daemon that the initiator adds to a request."""

from typing import Annotated

import msgspec

from gd2raft.core import model
from gd2raft.core.transactions.requests import ADDED


class FoundPeer(msgspec.Struct, frozen=True, kw_only=True):
    """What a probed daemon reports about itself.

    `refusal` is its reason for not joining, or "" if it is willing to join. `other_addresses` holds
    the HOST:PORT addresses that the probed name resolved to, for peers that cannot resolve the
    name. `tls_key` is the digest of the public key that it presented, which identifies it from now
    on. `instance` identifies its process.

    If `awaited` is true, the command waits until the new peer has the pool's state, and warns if
    that does not happen. Only older initiators set it to false, for `gluster peer probe`.
    """

    id: str
    pool: str
    address: str
    hostname: str
    client_address: str
    zone: str = ""
    op_version_min: int = 0
    op_version_max: int = 0
    steps: tuple[str, ...] = ()
    hooks: tuple[str, ...] = ()
    refusal: str = ""
    other_addresses: Annotated[tuple[str, ...], ADDED] = ()
    tls_key: Annotated[str, ADDED] = ""
    instance: Annotated[str, ADDED] = ""
    awaited: Annotated[bool, ADDED] = True
    refusal_kind: Annotated[str, ADDED] = ""  # A symbol for `refusal`, such as "in-pool".

    def record(self, zone: str, metadata: dict[str, str]) -> model.Peer:
        """Build the peer's record. If `zone` is "", use the zone that the daemon reported."""
        return model.Peer(
            id=self.id,
            name=self.hostname,
            hostname=self.hostname,
            addresses=(self.address, *self.other_addresses),
            client_addresses=(self.client_address,),
            zone=zone or self.zone,
            metadata=metadata,
            op_version_max=self.op_version_max,
            op_version_min=self.op_version_min,
            steps=self.steps,
            hooks=self.hooks,
            tls_key=self.tls_key,
        )
