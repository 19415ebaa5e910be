"""Keeps the top directories listed while a volume that had one set gets them on its new sets.

With one set, the distribute xlator is bypassed, and the root gets no layout. The first client with
two sets divides the root's hashes between them. A listing takes each directory only from the set to
which its name hashes, and the new set has none yet, so half of the directories would vanish.

While `Volume.spreading_top` is set, clients therefore list directories from the set that they have
reached first, and the new bricks answer last (healing/port_hold.py). The flag ends when all sets have
the directories (features/check/top_directories.py).

Giving the old set all hashes at first would keep the listings whole too. But the layout would then
have to change under the clients, and a mount with the option `acl` would not notice and lose saves.
"""

from msgspec.structs import replace

from gd2raft.core import model

FROM_FIRST_SET = {"cluster.readdir-optimize": "on"}


def for_clients(volume: model.Volume) -> model.Volume:
    if not volume.spreading_top:
        return volume
    return replace(volume, options=volume.options | FROM_FIRST_SET)


def old_bricks(volume: model.Volume) -> list[model.Brick]:
    return list(volume.bricks())[: volume.set_size]


def answers_last(volume: model.Volume, peer_id: str, path: str) -> bool:
    """Return whether clients must reach the old set before they reach this brick."""
    if not volume.spreading_top:
        return False
    return all((brick.peer_id, brick.path) != (peer_id, path) for brick in old_bricks(volume))
