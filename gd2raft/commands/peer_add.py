"""peer probe: add the daemon at an address to the pool.

The initiator first queries the address for the daemon's identity and state, and stores the reply in
the request as `found`. The leader then decides from that data alone, so the plan can be tested
without a network.
"""

from collections.abc import Sequence
from typing import Annotated, Any

import msgspec

from gd2raft.commands import old_daemons, op_versions
from gd2raft.commands.found_peer import FoundPeer as FoundPeer
from gd2raft.commands.join_advice import NEEDS_TOKEN, invite_line, needs_token
from gd2raft.commands.layout import check_host
from gd2raft.commands.peer_names import is_new, listed_too, named_too
from gd2raft.commands.step_kinds import INVITE_PEER, WELCOME_PEER, InvitePeer
from gd2raft.commands.volume_create import check_metadata
from gd2raft.core import model, plan
from gd2raft.core.addresses import ZONE_CHARS_MAX, canonical_address, present_addresses
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security import invitations
from gd2raft.core.transactions.requests import ADDED, FOUND

PEERS_MAX = 10_000
ADDRESSES_MAX = 16


class PeerAdd(Request, frozen=True, kw_only=True):
    """`addresses` holds HOST or HOST:PORT entries, which are tried in order.

    The initiator fills in `found`. `invitation` is the id of the invitation that the join consumes.
    With `list_address`, the probe of a member succeeds, and `gluster peer status` lists the address.
    """

    addresses: list[str]
    zone: str = ""
    metadata: dict[str, str] = {}
    found: Annotated[FoundPeer | None, FOUND] = None
    invitation: Annotated[str, ADDED] = ""
    list_address: Annotated[bool, ADDED] = False

    def check_body(self) -> None:
        check_metadata(self.metadata)
        check_addresses(self.addresses)
        check_zone(self.zone)


def check_zone(zone: str) -> None:
    if len(zone) > ZONE_CHARS_MAX:
        raise Refused(
            f"the zone has {len(zone):,} characters, and the limit is {ZONE_CHARS_MAX}",
            hint="use a name such as rack-1",
            code="bad-zone",
        )
    if not zone.isprintable():
        raise Refused(
            f"zone {zone[:100]!r} contains a line break or another unprintable character",
            hint="use a name such as rack-1",
            code="bad-zone",
        )


def check_addresses(addresses: Sequence[str]) -> None:
    if not addresses:
        raise Refused(
            "no address was specified",
            hint="specify the peer as HOST or HOST:PORT",
            code="no-address",
        )
    if len(addresses) > ADDRESSES_MAX:
        raise Refused(
            f"too many addresses: {len(addresses)}, and the limit is {ADDRESSES_MAX}; give fewer "
            "addresses for the peer",
            code="too-many-addresses",
        )


def plan_add(view: View, request: PeerAdd, ids: Ids) -> Plan:
    found = request.found
    assert found is not None, "the initiator must probe the address before requesting a plan"
    request.check_body()
    known = view.peer(found.id)
    if known is not None and is_new(known, found):
        return _plan_names(view, named_too(view, known, found))
    if known is not None and request.list_address:
        return _plan_names(view, listed_too(known, found))
    check_found(view, view.peers(), found)
    joined = plan_join(view, [found.record(request.zone, request.metadata)], {"peer": found.id})
    used = invitations.used(view, request.invitation, found.hostname, ids.now)
    after = joined.after if found.awaited else ()
    return msgspec.structs.replace(joined, changes=(*joined.changes, *used), after=after)


def _plan_names(view: View, member: model.Peer) -> Plan:
    return Plan(
        locks=(f"peer/{member.id}",),
        changes=(plan.put(view, model.peer_key(member.id), member),),
        result={"peer": member.id},
    )


def plan_join(view: View, newcomers: Sequence[model.Peer], result: dict[str, Any]) -> Plan:
    """Return the plan that adds either all of the newcomers or none of them."""
    invitations = [InvitePeer(address=peer.addresses[0], peer_id=peer.id) for peer in newcomers]
    return Plan(
        locks=(
            *old_daemons.locks(view.peers(), newcomers),
            *(f"peer/{peer.id}" for peer in newcomers),
        ),
        before=(tuple(INVITE_PEER.at(view.initiator, invitation) for invitation in invitations),),
        changes=(
            *(plan.put(view, model.peer_key(peer.id), peer) for peer in newcomers),
            *op_versions.lowered_for(view, newcomers),
        ),
        after=(
            tuple(
                WELCOME_PEER.at(view.initiator, invitation, must=False)
                for invitation in invitations
            ),
        ),
        result=result,
    )


def check_found(
    view: View,
    peers: Sequence[model.Peer],
    found: FoundPeer,
    *,
    replaces: str = "",
    force: bool = False,
) -> None:
    """Raise Refused if the probed daemon cannot join a pool that consists of `peers`.

    `replaces` is the id of a peer whose place and address the daemon may take, and `force` is
    that of the replacement.
    """
    if found.id == view.initiator:
        raise Refused(
            f"probing {found.hostname} is not needed, because it is this peer itself",
            hint="there is nothing to do; a peer is always in its own pool",
            code="is-self",
        )
    if view.peer(found.id) is not None:
        raise Conflict(
            f"peer {found.hostname} ({found.id}) is already in the pool",
            hint="`gd2 peer list` shows it",
            code="already-member",
        )
    cluster = view.cluster()
    assert cluster is not None, "the pool has no cluster record"
    op_versions.check_may_join(view, found.hostname, found.op_version_min, found.op_version_max)
    old_daemons.check_feature_level(cluster, found.hostname, found.steps)
    if found.refusal and found.refusal_kind != NEEDS_TOKEN:
        raise Conflict(
            f"peer {found.hostname} refused to join: {found.refusal}",
            hint="a peer can join only if it has no volumes and is not in another pool",
            code="peer-refuses",
            fields={"kind": found.refusal_kind} if found.refusal_kind else {},
        )
    wanted = set(map(canonical_address, (found.address, *found.other_addresses)))
    for peer in peers:
        same = wanted.intersection(map(canonical_address, present_addresses(peer)))
        if same and peer.id != replaces:
            raise Conflict(
                f"address {found.address} belongs to peer {peer.id} of this pool, but another "
                f"daemon ({found.id}) answers there",
                hint="if the machine was reinstalled, replace the old peer (add force if its "
                f"bricks are lost too): gd2 peer replace {peer.id} {found.address}",
                code="address-taken",
            )
    if found.refusal:
        old = view.peer(replaces) if replaces else None
        raise needs_token(
            f"peer {found.hostname} refused to join: {found.refusal}",
            invite_line(found.address, old.name if old else "", force=force),
            code="peer-refuses",
        )
    if len(peers) >= PEERS_MAX:
        raise Refused(
            f"the pool already has the maximum of {PEERS_MAX} peers; detach a peer before you add "
            "another",
            code="too-many-peers",
        )
    for host in (found.hostname, model.host_of(found.client_address)):
        check_host(host)


COMMAND = Command(
    name="peer-add",
    request=PeerAdd,
    role="admin",
    plan=plan_add,
    route=Route("POST", "/v1/peers", 201, "peer", internal=("found", "invitation")),
    summary="Add a peer to the pool.",
    event="PEER_ATTACH",
)
