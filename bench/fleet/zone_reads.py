"""The three reads with which an administrator plans work on a zone, and the checks of their answers.

A refusal would be quick too, so each answer must show that the whole zone was examined.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from bench.fleet.state import ZONES, Fleet

ZONE = ZONES[0]


class ZoneRead(NamedTuple):
    title: str
    path: str
    is_complete: Callable[[Any, Fleet], bool]


def _previews_every_brick(preview: Any, fleet: Fleet) -> bool:
    members = {peer.id for peer in fleet.hosts if peer.zone == ZONE}
    bricks = sum(brick.peer_id in members for volume in fleet.volumes for brick in volume.bricks())
    return bool(preview["moving"] + sum(preview["staying"].values()) == bricks)


def _lists_every_zone(zones: Any, _: Fleet) -> bool:
    return len(zones) == len(ZONES)


def _has_examined_every_volume(verdict: Any, _: Fleet) -> bool:
    """In an outage the answer is no, and names the offline bricks."""
    return bool(verdict["ok"] or any("offline" in each["what"] for each in verdict["obstacles"]))


READS = (
    ZoneRead("preview of a zone's drain", f"/v1/drain/preview?zone={ZONE}", _previews_every_brick),
    ZoneRead("`zone list`", "/v1/zones", _lists_every_zone),
    ZoneRead("`ok-to-stop` for a zone", f"/v1/zones/{ZONE}/ok-to-stop", _has_examined_every_volume),
)
