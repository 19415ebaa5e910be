"""Warns when a command leaves a set unable to lose a zone."""

from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.guards.effects import BricksChanged, ZoneChanged
from gd2raft.core.storage import zones
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext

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


async def _on_peer(_: FeatureContext, effect: ZoneChanged, caller: Caller) -> list[str]:
    volumes = caller.later.bricks_of(effect.peer_id).volumes
    return _warn_about_volumes(caller.later, volumes, effect.peer_id)


async def _on_bricks(_: FeatureContext, effect: BricksChanged, caller: Caller) -> list[str]:
    return _warn_about_volumes(caller.later, [effect.after.name]) if effect.bricks else []


SUMMARY = "A set that could no longer lose a zone is named."
RULES = (
    Rule(effect=ZoneChanged, summary=SUMMARY, check=_on_peer),
    Rule(effect=BricksChanged, summary=SUMMARY, check=_on_bricks),
)
