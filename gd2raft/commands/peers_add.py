"""peer probe with several addresses: add many daemons to the pool in one transaction.

A join takes three commits, which every peer applies, so the cost of adding peers one at a time
grows with the square of the pool size. Adding a hundred peers together also takes three commits.
"""

from collections.abc import Sequence
from typing import Annotated

import msgspec

from gd2raft.commands import join_advice
from gd2raft.commands.peer_add import (
    PEERS_MAX,
    FoundPeer,
    check_addresses,
    check_found,
    check_zone,
    plan_join,
)
from gd2raft.commands.peer_names import is_new, named_too
from gd2raft.commands.volume_create import check_metadata
from gd2raft.core import model
from gd2raft.core.addresses import canonical_address, present_addresses
from gd2raft.core.plan import Command, CommandError, Ids, Plan, Refused, Request, Route, View, put
from gd2raft.core.transactions.requests import FOUND

AT_ONCE_MAX = 100
PROBLEMS_SHOWN = 10


class Newcomer(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One daemon to add, as in PeerAdd. Its `addresses` (HOST or HOST:PORT) are tried in order."""

    addresses: list[str]
    zone: str = ""
    metadata: dict[str, str] = {}


class PeersAdd(Request, frozen=True, kw_only=True):
    """The peers to add. Either all of them join or none does, and existing members are skipped.

    The initiator fills in `found` with the replies, in the order of `peers`.
    """

    peers: list[Newcomer]
    found: Annotated[list[FoundPeer], FOUND] = []

    def check_body(self) -> None:
        if not self.peers:
            raise Refused(
                "no peers were specified",
                hint="specify each peer as HOST or HOST:PORT",
                code="no-address",
            )
        if len(self.peers) > AT_ONCE_MAX:
            raise Refused(
                f"too many peers: {len(self.peers)}, and at most {AT_ONCE_MAX} can join at once",
                hint="add the remaining peers in another request",
                code="too-many-peers",
            )
        for newcomer in self.peers:
            check_metadata(newcomer.metadata)
            check_addresses(newcomer.addresses)
            check_zone(newcomer.zone)


def plan_add(view: View, request: PeersAdd, ids: Ids) -> Plan:
    assert len(request.found) == len(request.peers), (
        "the initiator must probe the addresses before requesting a plan"
    )
    request.check_body()
    peers = view.peers()
    members = {peer.id: peer for peer in peers}
    named: dict[str, model.Peer] = {}
    problems: list[CommandError] = []
    joining: dict[str, model.Peer] = {}
    at: dict[str, str] = {}  # Maps each address to the id of the daemon that answered there.
    # Search a large pool once, instead of once for each newcomer.
    wanted = {canonical_address(a) for f in request.found for a in (f.address, *f.other_addresses)}
    rivals = [p for p in peers if wanted.intersection(map(canonical_address, present_addresses(p)))]
    for newcomer, found in zip(request.peers, request.found, strict=True):
        if found.id in members:
            if is_new(known := named.get(found.id, members[found.id]), found):
                named[found.id] = named_too(view, known, found)
            continue
        try:
            check_found(view, rivals, found)
            if (other := at.setdefault(found.address, found.id)) != found.id:
                raise Refused(
                    f"two different daemons ({other}, {found.id}) answered at {found.address}; "
                    "give each peer an address that leads only to its own machine",
                    code="address-taken",
                )
        except Refused as error:
            problems.append(error)
        joining.setdefault(found.id, found.record(newcomer.zone, newcomer.metadata))
    if problems:
        raise all_of(problems, len(request.peers))
    if len(peers) + len(joining) > PEERS_MAX:
        raise Refused(
            f"adding these peers would exceed the limit of {PEERS_MAX} peers in a pool; add fewer "
            "peers",
            code="too-many-peers",
        )
    joined = plan_join(
        view,
        list(joining.values()),
        {"peers": list(dict.fromkeys(found.id for found in request.found))},
    )
    return msgspec.structs.replace(
        joined,
        locks=(*joined.locks, *(f"peer/{peer}" for peer in named)),
        changes=(*joined.changes, *(put(view, model.peer_key(p), named[p]) for p in named)),
    )


def all_of(problems: Sequence[CommandError], count: int) -> CommandError:
    """Combine the problems into one error of the same type as the first.

    If the request named only one peer, its error is returned unchanged.
    """
    first = problems[0]
    if count == 1:
        return first
    more = f"; and {len(problems) - PROBLEMS_SHOWN} more" if len(problems) > PROBLEMS_SHOWN else ""
    hint = "fix these peers, or leave them out" + (f"; {first.hint}" if first.hint else "")
    return type(first)(
        f"{len(problems)} of {count} peers cannot join, so none were added: "
        + "; ".join(p.message for p in problems[:PROBLEMS_SHOWN])
        + more,
        hint=join_advice.hint_for_all(problems[:PROBLEMS_SHOWN]) or hint,
        code=first.code,
        http=first.http,
    )


COMMAND = Command(
    name="peers-add",
    request=PeersAdd,
    role="admin",
    plan=plan_add,
    route=Route("POST", "/v1/cluster/peers", 200, "peers", internal=("found",)),
    summary="Add several peers to the pool at once. Either all of them join or none does.",
    event="PEER_ATTACH",
)
