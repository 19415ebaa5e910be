"""Adds up what the stored state has placed on a peer."""

import msgspec

from gd2raft.core import model
from gd2raft.core.storage import devices


class Usage(msgspec.Struct, frozen=True):
    """`size` is the number of bytes on the peer's devices, of which bricks have `allocated` some.

    `bricks` also counts the bricks in directories, which have no fixed size.
    """

    bricks: int
    size: int
    allocated: int


def of_peer(view: model.View, peer_id: str) -> Usage:
    own = devices.of_peer(view, peer_id)
    return Usage(
        bricks=len(view.brick_claims(peer_id)),
        size=sum(device.size for device in own),
        allocated=sum(devices.used(devices.spaces(view, device.id)) for device in own),
    )
