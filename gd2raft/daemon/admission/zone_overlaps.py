"""Warns when a command leaves a set unable to lose a zone."""

from collections.abc import Iterable

from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.storage import zones
from gd2raft.extension.admission import Admission

WARNINGS_MAX = 5


def _warn_about_volumes(view: model.View, names: Iterable[str], peer_id: str = "") -> list[str]:
    """Describe one overlap of each volume. With `peer_id`, it must involve that peer."""
    found = []
    for volume in filter(None, map(view.volume, sorted(names))):
        own_zones = {each: zones.zone_of(view, each) for each in volume.peer_ids()}
        named = {each: zone for each, zone in own_zones.items() if zone != each}
        for overlap in zones.overlaps(volume, named):
            if not peer_id or any(brick.peer_id == peer_id for brick in overlap.bricks):
                found.append(overlap)
                break
    # Only a command that makes an overlap pays for a look at all peers.
    if found and len(set(zones.named_zones(view).values())) < zones.ZONES_MIN:
        found = [overlap for overlap in found if zones.is_strict(overlap.volume)]
    warnings = [overlap.describe(view) for overlap in found]
    if len(warnings) > WARNINGS_MAX:
        return [*warnings[:WARNINGS_MAX], f"the same holds for {len(warnings) - WARNINGS_MAX} more"]
    return warnings


def _warn_about_peer(view: model.View, peer_id: str) -> list[str]:
    return _warn_about_volumes(view, view.bricks_of(peer_id).volumes, peer_id)


def _warn_after_peer_edit(view: model.View, request: PeerEdit) -> list[str]:
    peer = view.find_peer(request.peer) if request.zone else None
    return _warn_about_peer(view, peer.id) if peer else []


def _warn_after_peer_replace(view: model.View, request: PeerReplace) -> list[str]:
    return _warn_about_peer(view, request.found.id) if request.found else []


ENTRIES = (
    Admission(requests=(PeerEdit,), cautions=_warn_after_peer_edit),
    Admission(requests=(PeerReplace,), cautions=_warn_after_peer_replace),
    Admission(
        requests=(VolumeCreate,),
        cautions=lambda view, request: _warn_about_volumes(view, [request.name]),
    ),
    Admission(
        requests=(VolumeExpand, VolumeReplaceBrick),
        cautions=lambda view, request: _warn_about_volumes(view, [request.volume]),
    ),
)
