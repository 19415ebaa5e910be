"""peer edit: change a peer's zone, metadata or address.

A peer is identified by its UUID, so only its record changes. It keeps its bricks, and volfiles use
the new name from then on. The initiator queries the new address, and the plan decides from the
reply.

Two peers must never share an address, even briefly, because clients would mistake the bricks of one
for those of the other. Two peers that have swapped addresses are therefore updated in one commit.
"""

from typing import Annotated

import msgspec

from gd2raft.commands import lookup
from gd2raft.commands.device_tags import check_tags
from gd2raft.commands.layout import check_host
from gd2raft.commands.peer_add import FoundPeer, check_zone
from gd2raft.commands.peer_names import hosts_of_bricks
from gd2raft.commands.volume_create import check_metadata
from gd2raft.core import model, plan
from gd2raft.core.addresses import (
    canonical,
    canonical_address,
    given_names,
    ip_address,
    present_addresses,
    short,
)
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Request, Route, View
from gd2raft.core.storage.devices import State
from gd2raft.core.transactions.requests import FOUND

FORMER_MAX = 8


class PeerEdit(Request, frozen=True, kw_only=True):
    """The changes to make to a peer. An empty or None field is left unchanged.

    `metadata` is merged with the existing metadata. `address` is the peer's new HOST or HOST:PORT,
    and `force` accepts it even if the peer does not answer there. If `state` is offline or failed,
    the peer's devices receive no new bricks. Any state but failed cancels a drain. `tags` replaces the tags that apply to all of the
    peer's devices. A device's own tags take precedence.

    The initiator fills in `found` and `trades`. `found` is the peer's reply at the new address.
    `trades` is the reply, at this peer's old address, of the peer that had the new address.
    """

    peer: str
    zone: str = ""
    metadata: dict[str, str] = {}
    address: str = ""
    force: bool = False
    state: State | None = None
    tags: dict[str, str] | None = None
    found: Annotated[FoundPeer | None, FOUND] = None
    trades: Annotated[FoundPeer | None, FOUND] = None

    def check_body(self) -> None:
        check_metadata(self.metadata)
        check_tags(self.tags or {})
        check_zone(self.zone)


def meant(view: model.View, request: PeerEdit) -> model.Peer:
    """Return the peer to edit. A moved peer is also found by a name that only its bricks use."""
    owner = view.find_owner(request.peer) if request.address else None
    return owner or lookup.peer(view, request.peer)


def plan_edit(view: View, request: PeerEdit, ids: Ids) -> Plan:
    peer = meant(view, request)
    metadata = {**peer.metadata, **request.metadata}
    check_metadata(metadata)
    tags = peer.tags if request.tags is None else request.tags
    check_tags(tags)
    state = peer.state if request.state is None else request.state.value
    drain = peer.drain if state == "failed" else None
    zone = request.zone or peer.zone
    edited = {
        peer.id: msgspec.structs.replace(
            peer, zone=zone, metadata=metadata, state=state, tags=tags, drain=drain
        )
    }
    if request.address:
        edited |= moves(view, edited[peer.id], request)
    return Plan(
        locks=tuple(sorted(f"peer/{p}" for p in edited)),
        changes=tuple(
            plan.put(view, model.peer_key(p), record) for p, record in sorted(edited.items())
        ),
        result={"peer": peer.id},
    )


def moves(view: View, peer: model.Peer, request: PeerEdit) -> dict[str, model.Peer]:
    """Return the updated records of the peer and of any peer that it swapped addresses with."""
    found, trades = request.found, request.trades
    assert found is not None and found.id == peer.id, (
        "the initiator must probe the address before requesting a plan"
    )
    edited = {peer.id: renamed(view, moved(view, peer, found), canonical(request.peer))}
    other = view.peer(trades.id) if trades is not None else None
    if other is not None and trades is not None:
        edited[other.id] = moved(view, other, trades)
    for record in edited.values():
        check_free(view, record, edited)
    return edited


def moved(view: View, peer: model.Peer, found: FoundPeer) -> model.Peer:
    for host in (found.hostname, model.host_of(found.client_address)):
        check_host(host)
    former = [peer.hostname, *peer.former] if peer.hostname != found.hostname else list(peer.former)
    kept = [name for name in dict.fromkeys(former) if name != found.hostname]
    # The first peer has the address by which it was known as another name. A new machine may get it.
    left = canonical(model.host_of(peer.addresses[0]))
    other_names = peer.other_names
    if ip_address(left) and left in other_names and left not in hosts_of_bricks(view, peer.id):
        other_names = tuple(name for name in other_names if name != left)
    return msgspec.structs.replace(
        peer,
        other_names=other_names,
        name=found.hostname if peer.name == peer.hostname else peer.name,
        hostname=found.hostname,
        addresses=(found.address, *found.other_addresses),
        client_addresses=(found.client_address,),
        former=tuple(kept[:FORMER_MAX]),
    )


def renamed(view: View, peer: model.Peer, old: str) -> model.Peer:
    """Retire the name `old`, so that everything that uses it follows the peer to its new name.

    This applies whichever name the peer was probed by. If the machine still has the old name, the
    new name is only added, as it would be for a second network.
    """
    has = {canonical(peer.hostname), *map(canonical, peer.own_names), *map(short, peer.own_names)}
    if old in has or (ip_address(peer.hostname) is not None and ip_address(old) is None):
        return peer
    bricks = (b for volume in view.volumes() for b in volume.bricks() if b.peer_id == peer.id)
    if old not in map(canonical, (*given_names(peer), *(brick.host for brick in bricks))):
        return peer
    former = (
        peer.former if old in map(canonical, peer.former) else (*peer.former[: FORMER_MAX - 1], old)
    )
    return msgspec.structs.replace(
        peer,
        name=peer.hostname if canonical(peer.name) == old else peer.name,
        other_names=tuple(name for name in peer.other_names if canonical(name) != old),
        former=former,
    )


def check_free(view: View, peer: model.Peer, edited: dict[str, model.Peer]) -> None:
    """Raise Conflict if a name or address that this peer gains belongs to another peer."""
    before = view.peer(peer.id)
    gained = names_of(peer) - (names_of(before) if before is not None else set())
    for record in view.peers():
        other = edited.get(record.id, record)
        clash = sorted(names_of(other) & gained)
        if other.id != peer.id and clash:
            raise Conflict(
                f"address {clash[0]} belongs to peer {other.id} of this pool",
                hint="if that peer has moved too, change its address first; two peers that "
                "swapped addresses are updated together when both answer",
                code="address-taken",
            )


def names_of(peer: model.Peer) -> set[str]:
    addresses = (*present_addresses(peer), *peer.client_addresses)
    return {*map(canonical, given_names(peer)), *map(canonical_address, addresses)}


COMMAND = Command(
    name="peer-edit",
    request=PeerEdit,
    role="admin",
    plan=plan_edit,
    route=Route("POST", "/v1/peers/{peer}", 200, "peer", internal=("found", "trades")),
    summary="Change a peer's zone, metadata or address, or the state and tags of all its devices.",
    audited=("zone", "address", "state", "tags"),
)
