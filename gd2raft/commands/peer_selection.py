"""The one way in which a request names several peers: as a list, or as a zone.

This module performs no I/O.
"""

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.plan import Refused, Request


class PeerSelection(Request, frozen=True, kw_only=True):
    """The base of a request about several peers. Exactly one of its two fields must be given.

    `peers` holds ids, names or addresses. `zone` stands for all peers of that zone.
    """

    peers: list[str] = []
    zone: str = ""

    def check_body(self) -> None:
        if bool(self.peers) == bool(self.zone):
            raise Refused("the request must name either peers or a zone, but not both")


def selected_peers(view: model.View, request: PeerSelection) -> list[model.Peer]:
    """Return each peer that the request names once, or raise NotFound."""
    if request.zone:
        return lookup.zone(view, request.zone)
    found = [lookup.peer(view, text) for text in request.peers]
    return list({peer.id: peer for peer in found}.values())
