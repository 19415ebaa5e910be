"""takeover back: freeze the pool's state, so that every peer returns the same state to glusterd."""

from msgspec.structs import replace

from gd2raft.core import model, plan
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
    going = replace(found, back=True, glusterds=(*others, peer.id))
    # Mounts change to glusterd's graph now, once, and while the rules can still protect open files.
    plain = [after for volume in view.volumes() if (after := _with_plain_graph(volume)) != volume]
    return Plan(
        locks=("takeover", *(f"volume/{volume.name}" for volume in plain)),
        changes=(
            plan.put(view, takeover.KEY, going),
            *(plan.put(view, model.volume_key(volume.name), volume) for volume in plain),
        ),
        result={},
    )


def _with_plain_graph(volume: model.Volume) -> model.Volume:
    """Remove what glusterd cannot generate: safe defaults, client locks and a graph's number."""
    return replace(volume, safe_defaults=False, client_locks=False, graph_number=0)


COMMAND = Command(
    name="takeover-back",
    request=TakeoverBack,
    role="admin",
    plan=plan_back,
    route=Route("POST", "/v1/takeover/back", 204, "none"),
    summary="Block configuration changes while peers return to glusterd.",
    audited=("peer",),
)
