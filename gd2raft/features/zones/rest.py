"""The route that lists the zones. It reads only the stored state, and queries no peer."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence

from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.monitoring import conditions
from gd2raft.core.storage import peer_usage, zones
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()


class ZoneInfo(Shape, frozen=True, kw_only=True):
    """A zone that was given to at least one peer.

    `peers`, `online`, `in-maintenance`, `voters` and `bricks` are counts. `size` is the number of
    bytes on the zone's devices, and `free` the number that no brick has claimed.

    `needed-by` names the started volumes that clients cannot use without the zone. Bricks that are
    offline in other zones count as lost too. `needed-for-quorum` is true if the online voters in
    other zones are no majority. Pending heals are not considered, so use `ok-to-stop` before you
    stop a zone.
    """

    name: str
    peers: int
    online: int
    in_maintenance: int
    voters: int
    bricks: int
    size: int
    free: int
    needed_by: list[str]
    needed_for_quorum: bool


@ROUTES.read("GET /v1/zones", "zone-list", list[ZoneInfo], parameters=READ)
async def list_zones(call: Call) -> Reply:
    """List the zones by name. The list is empty if no peer was given a zone."""
    voters, online = call.api.cluster_status()["voters"], call.api.online()
    return Reply(body=await beside_loop(zone_infos, call.frozen_view(), online, voters))


def zone_infos(view: model.View, online: Collection[str], voters: Sequence[str]) -> list[ZoneInfo]:
    members = zones.members(view)
    needed_by = _volumes_that_need(view, zones.named_zones(view), online) if members else {}
    infos = []
    for name, peers in sorted(members.items()):
        ids = {peer.id for peer in peers}
        usages = [peer_usage.of_peer(view, peer.id) for peer in peers]
        other_voters = [voter for voter in voters if voter in online and voter not in ids]
        info = ZoneInfo(
            name=name,
            peers=len(peers),
            online=sum(peer.id in online for peer in peers),
            in_maintenance=sum(peer.in_maintenance for peer in peers),
            voters=len(ids.intersection(voters)),
            bricks=sum(usage.bricks for usage in usages),
            size=sum(usage.size for usage in usages),
            free=sum(usage.size - usage.allocated for usage in usages),
            needed_by=needed_by.get(name, []),
            needed_for_quorum=bool(voters) and 2 * len(other_voters) <= len(voters),
        )
        infos.append(info)
    return infos


def _volumes_that_need(
    view: model.View, zone_of: Mapping[str, str], online: Collection[str]
) -> dict[str, list[str]]:
    """Return the names of the volumes by zone. One that is lost anyway needs no zone."""
    volumes = [volume for volume in view.volumes() if volume.state is model.VolumeState.STARTED]
    bricks = [brick for volume in volumes for brick in volume.bricks()]
    down = conditions.lost_bricks(view, bricks)
    down |= {brick.id for brick in bricks if brick.peer_id not in online}
    found = defaultdict[str, list[str]](list)
    for volume in volumes:
        lost = {brick.id for brick in volume.bricks() if brick.id in down}
        by_zone = defaultdict[str, set[str]](set)
        for brick in volume.bricks():
            if brick.peer_id in zone_of:
                by_zone[zone_of[brick.peer_id]].add(brick.id)
        for zone, own in by_zone.items():
            stops = not availability.usable(volume, lost | own)
            if stops and availability.usable(volume, lost - own):
                found[zone].append(volume.name)
    return found
