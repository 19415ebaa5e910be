"""A peer that comes back at another address, and what all others must know of it then."""

from __future__ import annotations

from collections.abc import Sequence

from .peer import PEER_PORT, REST_PORT, Peer
from .waiting import until

MOVED_WITHIN_S = 60.0


def other_address(peer: Peer, number: int) -> str:
    """A free address of the peer's own net: NUMBER is that of no peer."""
    return f"{peer.address.rpartition('.')[0]}.{number}"


def settle_at(peer: Peer, address: str) -> None:
    """The machine gets the address, and the daemon, which doesn't run, is to be there from its next
    start on.
    """
    assert not peer.alive
    peer.machine.move_to(address)
    peer.address = address
    peer.configure()


def move(peer: Peer, address: str) -> None:
    """The machine gets another address, and its daemon comes back there."""
    peer.kill()
    settle_at(peer, address)
    peer.start().ready()


def known_at(peer: Peer, members: Sequence[Peer]) -> None:
    """Wait until all members know the peer by the address that it has now, and see it."""
    wanted = (f"{peer.address}:{PEER_PORT}", f"{peer.address}:{REST_PORT}", peer.address, True)
    for member in members:
        until(
            lambda member=member: place_of(peer.id, member) == wanted,
            f"{member} knows {peer} by its new address",
            MOVED_WITHIN_S,
        )


def place_of(peer_id: str, member: Peer) -> tuple[str, str, str, bool]:
    (found,) = (p for p in member.peers() if p["id"] == peer_id)
    (at,), (client_at,) = found["peer-addresses"], found["client-addresses"]
    return at, client_at, found["name"], found["online"]
