"""Chooses the volumes and peers that health must query, because their conditions may lag."""

from collections.abc import Iterator
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.events import Event
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import POOL, of_peers
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING

NOTICED_S = 10.0
"""Time within which a peer stores HEAL_PENDING after a brick was marked for healing."""
RETURNED_S = 30.0


def reset_bricks(view: model.View) -> list[str]:
    """Return the ids of bricks stopped by reset-brick. Their conditions appear seconds later."""
    return [brick.id for volume in view.volumes() for brick in volume.bricks() if brick.reset]


def healing_volumes(view: model.View) -> Iterator[model.Volume]:
    """Yield the volumes that have a brick with pending heals."""
    found = (c for peer in of_peers(view).values() for c in peer.found)
    names = {condition.volume for condition in found if condition.code == HEAL_PENDING.name}
    return filter(None, map(view.volume, sorted(names)))


def healing_peers(view: model.View, volume: model.Volume) -> list[str]:
    """Return the peers to ask for a heal's progress. In a wide volume, only its sets are asked."""
    if len(peers := volume.peer_ids()) <= ASKED_MAX:
        return list(peers)
    found = (c for peer in of_peers(view).values() for c in peer.found)
    sources = {condition.brick for condition in found if condition.code == HEAL_PENDING.name}
    sets = (s for s in volume.subvols if any(brick.id in sources for brick in s.bricks))
    return list(dict.fromkeys(brick.peer_id for subvol in sets for brick in subvol.bricks))


def replicated_volumes(view: model.View, online: AbstractSet[str]) -> list[model.Volume]:
    """Return the started replicated volumes whose peers are all online."""
    started = (volume for volume in view.volumes() if volume.state is model.VolumeState.STARTED)
    return [v for v in started if v.kind == "replicate" and all(p in online for p in v.peer_ids())]


def just_emptied_volumes(view: model.View, now: float) -> list[model.Volume]:
    """Return the started volumes that have just got an empty brick for self-heal to fill.

    Their peers need a moment to store HEAL_PENDING, so the caller must query their heal indices.
    """
    names = set()
    for event in _events_within(view, now, NOTICED_S):
        more_copies = event.name == "VOLUME_ADD_BRICK" and "replica" in event.data
        if more_copies or event.name in ("BRICK_REPLACE", "BRICK_RESET_COMMIT"):
            names.add(event.volume)
    volumes = filter(None, map(view.volume, sorted(names)))
    return [volume for volume in volumes if volume.state is model.VolumeState.STARTED]


def just_returned_peers(view: model.View, now: float) -> set[str]:
    """Return the ids of the peers that are recorded as offline, or were so a moment ago."""
    peers = {condition.name for condition in conditions.stored(view, POOL).found}
    events = _events_within(view, now, RETURNED_S)
    return peers | {str(event.data.get("uuid")) for event in events if event.name == "PEER_CONNECT"}


def _events_within(view: model.View, now: float, seconds: float) -> Iterator[Event]:
    for key, item in sorted(view.reader.list(model.EVENTS), key=lambda pair: -pair[1].created):
        if abs(now - (event := model.load(key, item.value, Event)).at) > seconds:
            return
        yield event
