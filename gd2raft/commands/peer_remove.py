"""peer detach: remove a peer that has no bricks or devices from the pool.

A drained peer takes its empty devices with it.
If the peer is a voter, it gives up its vote before this plan is made.
"""

from typing import Annotated

from gd2raft.commands import lookup
from gd2raft.commands.step_kinds import DISMISS_PEER, DismissPeer
from gd2raft.core import model, plan
from gd2raft.core.guards import holdings
from gd2raft.core.guards.effects import DisksGivenUp
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.restored_bricks import misplaced, restored_copies
from gd2raft.core.security import former_peers, secret_rotation
from gd2raft.core.storage import devices, drains
from gd2raft.core.transactions.requests import ADDED
from gd2raft.core.wording import counted, some


class PeerRemove(Request, frozen=True, kw_only=True):
    """`force` detaches a peer that is offline. The peer is notified when it returns.

    `keep_secret` keeps the pool's REST secret, even though the peer may have a copy of it.

    The daemon sets `more_follow` while it detaches a zone, so that the secret is rotated only once.
    """

    peer: str
    force: bool = False
    keep_secret: Annotated[bool, ADDED] = False
    more_follow: Annotated[bool, ADDED] = False


def plan_remove(view: View, request: PeerRemove, ids: Ids) -> Plan:
    peer = lookup.peer(view, request.peer)
    check_removable(view, peer, request.force)
    is_lost = request.force and peer.id not in view.online
    holdings.check_disks(view, DisksGivenUp(peer.id), may_drop_copies=is_lost)
    rotation: tuple[plan.Change, ...] = ()
    if not request.keep_secret:
        rotation = secret_rotation.due(view, peer.id, postponed=request.more_follow)
    return Plan(
        locks=(f"peer/{peer.id}",),
        changes=(*forgotten(view, peer), *rotation),
        after=(dismissal(view, peer),),
        result={"peer": peer.id},
    )


def forgotten(view: View, peer: model.Peer) -> tuple[plan.Change, ...]:
    """Return the changes that remove a peer, including the pool's record of its pending undos."""
    return (
        plan.delete(model.peer_key(peer.id)),
        *(plan.delete(key) for key, _ in view.reader.list(model.leftovers_prefix(peer.id))),
        *devices.gone_with(view, peer.id),
        plan.delete(conditions.key_of(peer.id)),
        plan.delete(restored_copies.key_of(peer.id)),
        plan.delete(misplaced.key_of(peer.id)),
        *former_peers.recorded(view, peer),
    )


def dismissal(view: View, peer: model.Peer) -> plan.Barrier:
    whom = DismissPeer(address=peer.addresses[0], peer_id=peer.id)
    return (DISMISS_PEER.at(view.initiator, whom, must=False),)


def check_removable(view: View, peer: model.Peer, force: bool) -> None:
    if peer.id == view.initiator:
        raise Refused(
            "a peer cannot detach itself",
            hint="run the command on another peer of the pool: gd2 --endpoints ... peer detach "
            + peer.hostname,
            code="is-self",
        )
    if claims := view.brick_claims(peer.id):
        volumes = sorted({c.volume for c in claims.values()})
        raise Refused(
            f"peer {peer.hostname} has {counted(len(claims), 'brick')} of "
            f"{'volume' if len(volumes) == 1 else 'volumes'} {some(volumes, 5)}",
            hint=_advise_emptying(peer)
            if peer.id in view.online
            else f"bring the peer back if you can. {recovery_advice.advise_on_lost_peer(view.glance, peer.id, view.online)}",
            code="has-bricks",
            http=403,
        )
    found = devices.of_peer(view, peer.id)
    if not force and peer.drain is not None:
        _check_drained(view, peer, found)
    elif found and not force:
        raise Refused(
            f"peer {peer.hostname} has {counted(len(found), 'device')}, such as {found[0].path}",
            hint="remove them first with `gd2 device remove`, or use force to remove the devices "
            "together with the peer",
            code="has-devices",
            http=403,
        )
    if peer.id not in view.online and not force:
        raise Refused(
            f"peer {peer.hostname} ({peer.id}) is down",
            hint="start its daemon, or detach it with force; the peer is then notified when it "
            "returns",
            code="peer-offline",
        )


def _advise_emptying(peer: model.Peer) -> str:
    if peer.drain is not None:
        return f"wait for the drain; `gd2 peer drain {peer.hostname} status` shows what is left"
    return (
        "delete these volumes or replace the bricks first; "
        f"`gd2 peer drain {peer.hostname} --dry-run` shows how each brick can move"
    )


def _check_drained(view: View, peer: model.Peer, found: list[devices.Device]) -> None:
    """Raise Refused while the peer keeps old bricks, which the set may need after another fault."""
    kept = sum(space.is_kept for each in found for space in devices.spaces(view, each.id))
    kept += sum(1 for successor in drains.moved_directories(view, peer).values() if successor)
    if kept and peer.id in view.online:
        raise Refused(
            f"peer {peer.hostname} keeps the files of {counted(kept, 'moved brick')} until "
            "self-heal has filled the new ones",
            hint=f"wait with `gd2 peer drain {peer.hostname} status --wait`",
            code="has-devices",
            http=403,
        )


COMMAND = Command(
    name="peer-remove",
    request=PeerRemove,
    role="admin",
    plan=plan_remove,
    route=Route("DELETE", "/v1/peers/{peer}", 204, "none", internal=("more_follow",)),
    summary="Detach a peer from the pool.",
    event="PEER_DETACH",
    audited=("force", "keep_secret"),
)
