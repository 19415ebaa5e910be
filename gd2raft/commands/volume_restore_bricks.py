"""volume restore-bricks: give a volume of a restored pool the bricks that it had last.

The bricks come from the list that the surviving bricks keep (core/restored_bricks/brick_lists.py). No
directory is changed. Each brick's stamp is checked as usual when the brick starts.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.commands import lookup, shrink
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.restored_bricks import brick_lists, misplaced
from gd2raft.core.restored_bricks.brick_lists import BrickList, Discovery
from gd2raft.core.storage import devices
from gd2raft.core.wording import some


class VolumeRestoreBricks(Request, frozen=True, kw_only=True):
    """`force` continues although the pool does not know the peer or the device of a brick.

    Such a brick stays offline, as after `reset-brick start`. `accept_loss` keeps the pool's bricks
    instead, although they may be former copies and may lack files.
    """

    volume: str
    force: bool = False
    accept_loss: bool = False


def plan_restore(view: View, request: VolumeRestoreBricks, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if (found := brick_lists.unsettled(view, volume)) is None:
        raise Refused(
            f"no brick of volume {volume.name} knows of other bricks than the pool does",
            hint="this command applies only while `gd2 health` reports BRICKS_OUTDATED",
            code="not-stale",
        )
    restored = volume if request.accept_loss else _restored(view, volume, found, request.force)
    restored = replace(restored, starts=volume.starts + 1)  # The peers retry the bricks at once.
    settled = Discovery(name=volume.name, found=found, settled=True)
    peers = (*restored.peer_ids(), *volume.peer_ids())
    # A brick that the export lacks on its device is mounted in the background, and starts then.
    mounted = [b for b in restored.bricks() if not b.device or devices.space_of(view, b)]
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.put(view, model.volume_key(volume.name), restored),
            plan.put(view, brick_lists.key_of(volume), settled),
            *_claims(view, volume, restored, found),
            *_spaces(view, volume, restored, found),
        ),
        after=(follow_on_peers(restored, peers=peers, bricks=mounted),),
        result={"volume": volume.name},
    )


def _restored(view: View, volume: model.Volume, found: BrickList, force: bool) -> model.Volume:
    if own := brick_lists.changed_since_restore(view, volume):
        raise Refused(
            f"volume {volume.name} got {some([brick_name(view, brick) for brick in own])} after "
            "the restore, so neither list of its bricks is complete",
            hint="add accept-loss to keep the present bricks, and copy the files that are missing "
            "from the other directories through a mount",
            code="not-possible",
        )
    shrink.check_nothing_pending(view, volume)
    listed = replace(volume, subvols=found.subvols, capacity=found.capacity)
    restored = listed.with_bricks(lambda brick: _placed(view, volume, found, brick, force))
    if restored.kind == volume.kind:
        return restored
    return replace(restored, options=shrink.options_for(volume, restored.kind))


def _placed(
    view: View, volume: model.Volume, found: BrickList, listed: model.Brick, force: bool
) -> model.Brick:
    """Return a brick of the list with a peer and a device that this pool knows."""
    host = found.hosts.get(listed.peer_id, listed.peer_id)
    peer = view.peer(listed.peer_id) or view.find_peer(host)
    brick = replace(listed, decommissioned=False, tls="", host="")
    known = misplaced.brick_with_id(volume, brick.id)
    if (
        peer is not None
        and known is not None
        and (known.peer_id, known.path) == (peer.id, brick.path)
    ):
        return replace(brick, peer_id=peer.id, host=known.host, tls=known.tls)
    device = devices.find(view, brick.device) if brick.device else None
    has_device = device is not None and peer is not None and device.peer_id == peer.id
    if peer is not None and (has_device or not brick.device):
        return replace(brick, peer_id=peer.id)
    if not force:
        raise _unknown_hardware(f"{host}:{brick.path}", host if peer is None else "")
    if known is not None:
        return replace(brick, peer_id=known.peer_id, path=known.path, host=known.host)
    # The brick keeps its id, so that its directory can still be adopted.
    stand_in = peer.id if peer is not None else view.initiator
    path = f"/lost/{brick.id}"
    return replace(brick, peer_id=stand_in, path=path, alias="", device="", size=0, reset=True)


def _unknown_hardware(name: str, host: str) -> Refused:
    otherwise = "add force, and then adopt, replace or remove that brick"
    if host:
        return Refused(
            f"brick {name} is on a peer that joined after the export",
            hint=f"add that machine with `gd2 peer probe {host}`; if it is lost for good, "
            + otherwise,
            code="peer-not-found",
        )
    return Refused(
        f"brick {name} is on a device that was added after the export",
        hint=f"restore a later export if you have one; otherwise {otherwise}",
        code="not-possible",
    )


def _claims(
    view: View, before: model.Volume, after: model.Volume, found: BrickList
) -> Iterator[plan.Change]:
    old = {(brick.peer_id, brick.path): brick for brick in before.bricks()}
    new = {(brick.peer_id, brick.path): brick for brick in after.bricks()}
    for place in sorted(old.keys() - new.keys()):
        yield plan.delete(model.brick_key(*place))
    for place, brick in new.items():
        if place in old and (old[place].id, old[place].alias) == (brick.id, brick.alias):
            continue
        for path, held in view.bricks_near(*place):
            if held.volume != before.name:
                raise Refused(
                    f"brick {brick_name(view, brick)} overlaps {path}, which the export has as a "
                    f"brick of volume {held.volume}",
                    hint="restore the bricks of that volume first, or delete it if it was deleted "
                    "after the export",
                    code="brick-in-use",
                )
        # The facts of the listed claim are needed, because a brick without them is never mounted.
        listed = found.claims.get(brick.id, model.BrickClaim(volume=before.name, brick=brick.id))
        yield plan.put(view, model.brick_key(*place), replace(listed, alias=brick.alias))


def _spaces(
    view: View, before: model.Volume, after: model.Volume, found: BrickList
) -> Iterator[plan.Change]:
    """Repeat what the former pool did to the devices. Its storage already is as the list says."""
    kept = {brick.id for brick in after.bricks()}
    yield from devices.given_back(view, [b for b in before.bricks() if b.id not in kept])
    for brick in after.bricks():
        space = devices.space_of(view, brick)
        if brick.device and (space is None or space.size != brick.size):
            key = devices.space_key(brick.device, brick.id)
            yield plan.put(view, key, found.spaces[brick.id])


COMMAND = Command(
    name="volume-restore-bricks",
    request=VolumeRestoreBricks,
    role="admin",
    plan=plan_restore,
    route=Route("POST", "/v1/volumes/{volume}/restorebricks", 200, "volume"),
    summary="Give a volume of a restored pool the bricks that it got after the export.",
    audited=("force", "accept_loss"),
)
