"""Moves a peer to another address, and checks that all other peers learn of it."""

from collections.abc import Sequence

from bench.rig.daemon import PEER_PORT
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until

from .peer import Peer

MOVED_WITHIN_S = 60.0


def other_address(peer: Peer, number: int) -> str:
    """Return a free address in the peer's network. No peer may have that number."""
    return f"{peer.address.rpartition('.')[0]}.{number}"


def settle_at(peer: Peer, address: str) -> None:
    """Give the machine the address, and configure its stopped daemon to use it."""
    assert not peer.alive
    peer.machine.move_to(address)
    peer.address = address
    peer.configure()


def move(peer: Peer, address: str) -> None:
    """Give the machine another address, and restart its daemon there."""
    peer.kill()
    settle_at(peer, address)
    peer.start().ready()


def known_at(peer: Peer, members: Sequence[Peer]) -> None:
    """Wait until all members see the peer online at its current address."""
    wanted = (f"{peer.address}:{PEER_PORT}", f"{peer.address}:{CLIENT_PORT}", peer.address, True)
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
