"""peer drain and its cancellation. Each changes the records of all named peers in one commit."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.peer_selection import PeerSelection, selected_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Route, View
from gd2raft.core.pool import feature_levels
from gd2raft.core.records import Drain
from gd2raft.core.storage import drains, evacuation
from gd2raft.core.wording import listed

ALL = "all"
"""Accepts every volume that the peers have now. No volume can have this name."""
NAMED_MAX = 5


class PeerDrain(PeerSelection, frozen=True, kw_only=True):
    """`accept` names volumes whose working bricks may move although files are open, or is ["all"].

    Repeating the request adds to the accepted volumes. Repeating it without `accept` gives up the
    bricks that have stopped since, which then move although files are open.
    """

    accept: list[str] = []


class PeerDrainCancel(PeerSelection, frozen=True, kw_only=True):
    """The peers whose bricks are to stop moving."""


def accepted_volumes(
    view: model.View, peers: Sequence[model.Peer], accept: Iterable[str]
) -> set[str]:
    """Return the names of the volumes that `accept` stands for, or raise NotFound."""
    names: set[str] = set()
    for text in accept:
        if text == ALL:
            names.update(name for peer in peers for name in view.bricks_of(peer.id).volumes)
        else:
            names.add(lookup.volume(view, text).name)
    return names


def gives_up_dead_bricks(peer: model.Peer, accept: Sequence[str]) -> bool:
    """Return whether an order lets the peer's stopped bricks move although files are open.

    Accepting some volumes during a drain is no consent for the others, if the peer only reboots.
    """
    return peer.drain is None or not accept


def plan_drain(view: View, request: PeerDrain, ids: Ids) -> Plan:
    """Mark all peers at once, so that no brick moves to a peer that is drained next."""
    peers = selected_peers(view, request)
    feature_levels.require(view, "drains", "a drain requires gd2raft 1.3.0 on every peer")
    accepted = accepted_volumes(view.glance, peers, request.accept)
    changed = []
    for peer in peers:
        own = view.glance.bricks_of(peer.id)
        drain = peer.drain or Drain(
            since=ids.now, ordered=ids.now, bricks=len(own.claims), former_state=peer.state
        )
        accept = tuple(sorted(accepted.union(drain.accept).intersection(own.volumes)))
        drain = replace(
            drain,
            ordered=ids.now,
            accept=accept,
            directories=tuple(sorted(_directories(view.glance, peer.id).union(drain.directories))),
        )
        if gives_up_dead_bricks(peer, request.accept):
            dead = tuple(sorted(evacuation.reported_dead(view.glance, peer.id)))
            drain = replace(drain, was_offline=peer.id not in view.online, dead=dead)
        changed.append(replace(peer, state="failed", drain=drain))
    return _stored(view, request, changed)


def _directories(view: model.View, peer_id: str) -> set[tuple[str, int]]:
    """Return the places of the peer's bricks that an administrator moves with replace-brick."""
    on_devices = {space.path for space in drains.spaces_of(view, peer_id)}
    claims = view.bricks_of(peer_id).claims
    names = {claim.volume for path, claim in claims.items() if path not in on_devices}
    places = set()
    for volume in filter(None, map(view.volume, names)):
        for brick in volume.bricks():
            if brick.peer_id == peer_id and not brick.device and volume.kind != "distribute":
                places.add((volume.name, brick.index))
    return places


def plan_cancel(view: View, request: PeerDrainCancel, ids: Ids) -> Plan:
    peers = selected_peers(view, request)
    changed = [
        replace(peer, state=peer.drain.former_state, drain=None) for peer in peers if peer.drain
    ]
    if not changed:
        raise Refused(
            f"there is no drain of {_describe(request, peers)}",
            hint="`gd2 peer drain status` shows the peers that are being drained",
            code="not-draining",
        )
    return _stored(view, request, changed)


def _stored(view: View, request: PeerSelection, peers: list[model.Peer]) -> Plan:
    return Plan(
        changes=tuple(plan.put(view, model.peer_key(peer.id), peer) for peer in peers),
        result={"peers": [peer.id for peer in peers]},
        event={"peers": _describe(request, peers)},
    )


def _describe(request: PeerSelection, peers: list[model.Peer]) -> str:
    if request.zone:
        return f"zone {request.zone}"
    return listed([peer.name for peer in peers], NAMED_MAX)


DRAIN = Command(
    name="peer-drain",
    request=PeerDrain,
    role="admin",
    plan=plan_drain,
    route=Route("POST", "/v1/drain", 200, "peers"),
    summary="Move the bricks off the devices of some peers or a zone, whether or not they are "
    "online. The moves run in the background.",
    audited=("accept",),
)
CANCEL = Command(
    name="peer-drain-cancel",
    request=PeerDrainCancel,
    role="admin",
    plan=plan_cancel,
    route=Route("POST", "/v1/drain/cancel", 200, "peers"),
    summary="End a drain, so that the peers can get new bricks again. No brick moves back.",
)
