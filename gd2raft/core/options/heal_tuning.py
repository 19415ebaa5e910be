"""The defaults that make self-heal faster than under glusterd. An option of the volume wins.

They are not stored, and reach only the volfiles of bricks and self-heal daemons. Existing volumes
therefore get them too, and clients notice nothing.
"""

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import refills
from gd2raft.core.options.option_values import truth

LEAST_THREADS = "performance.least-prio-threads"
NO_LIMIT = "64"
WHOLE_FILES = {"cluster.data-self-heal-algorithm": "full", "cluster.self-heal-window-size": "32"}
SEVERAL_FILES = {"cluster.shd-max-threads": "2"}
"""This applies to each source. More threads gained little, and made clients wait longer."""


def for_brick(volume: model.Volume) -> model.Volume:
    """Return the volume without the limit of one thread for the requests of internal clients.

    All other threads of a brick spin while such a request is queued. A secondary of geo-replication,
    which is read-only, keeps the limit. So does a volume without redundancy, which can be a secondary
    without our knowledge, and has no locks that keep two workers from deleting one name at once.
    """
    if volume.kind == "distribute" or truth(volume.options.get("features.read-only", "off")):
        return volume
    return replace(volume, options={LEAST_THREADS: NO_LIMIT, **volume.options})


def for_sets(view: model.View, volume: model.Volume, peer_id: str) -> dict[int, dict[str, str]]:
    """Return the defaults of a peer's self-heal daemon for the sets that it refills, by number.

    Only a peer with a source gets them. Another one would read the holes of files over the network.
    """
    is_parallel = for_brick(volume).options.get(LEAST_THREADS) == NO_LIMIT
    running = list(refills.running(view, volume)) if volume.kind == "replicate" else []
    new = {brick.id for _, brick, _ in running}
    return {
        number: WHOLE_FILES | (SEVERAL_FILES if is_parallel else {})
        for number, _, refill in running
        for source in volume.subvols[number].bricks
        if refill.copies_whole and source.peer_id == peer_id
        if source.id not in new and source.type is not model.BrickType.ARBITER
    }
