"""takeover back: freeze the pool's state, so that every peer returns the same state to glusterd."""

import msgspec

from gd2raft.core import plan
from gd2raft.core.glusterd import takeover
from gd2raft.core.plan import Command, Ids, NotFound, Plan, Refused, Request, Route, View


class TakeoverBack(Request, frozen=True, kw_only=True):
    """`peer` is the id, name or address of the peer that returns now, or "" for the initiator."""

    peer: str = ""


def plan_back(view: View, request: TakeoverBack, ids: Ids) -> Plan:
    found = takeover.of(view.reader)
    if found is None:
        raise Refused(
            "this pool was not taken over from glusterd, or the takeover has been made final",
            hint="there is nothing to undo",
            code="no-way-back",
        )
    if (peer := view.find_peer(request.peer or view.initiator)) is None:
        raise NotFound(
            f"the pool has no peer {request.peer!r}; `gd2 peer list` shows the peers",
            code="no-such-peer",
        )
    if not found.under_way and (obstacles := list(takeover.against_going_back(view))):
        raise Refused(
            f"glusterd could not run this pool in its current state: {'; '.join(obstacles)}",
            hint="fix that first, then run `gd2 takeover undo` again",
            code="takeover",
        )
    others = tuple(p for p in found.glusterds if p != peer.id)
    going = msgspec.structs.replace(found, back=True, glusterds=(*others, peer.id))
    return Plan(locks=("takeover",), changes=(plan.put(view, takeover.KEY, going),), result={})


COMMAND = Command(
    name="takeover-back",
    request=TakeoverBack,
    role="admin",
    plan=plan_back,
    route=Route("POST", "/v1/takeover/back", 204, "none"),
    summary="Block configuration changes while peers return to glusterd.",
    audited=("peer",),
)
