"""Decides which sets of a volume the self-heal daemon of a peer connects to.

A self-heal daemon heals only from the bricks of its own peer. If it had all sets, as with glusterd,
the peers of a wide volume would need a connection for each pair of peer and brick.
"""

from gd2raft.core import model

SMALL_VOLUME_PEERS = 4
"""A volume on at most this many peers keeps glusterd's volfile."""


def healed_on(volume: model.Volume, peer_id: str) -> list[int]:
    """Return the numbers of the sets in the peer's volfile. An operation must name no others.

    A daemon that glusterd left on a peer without a brick keeps all sets.
    """
    peers = [{brick.peer_id for brick in subvol.bricks} for subvol in volume.subvols]
    own = [number for number, of_set in enumerate(peers) if peer_id in of_set]
    is_wide = len(set[str]().union(*peers)) > SMALL_VOLUME_PEERS
    return own if own and is_wide else list(range(len(peers)))
