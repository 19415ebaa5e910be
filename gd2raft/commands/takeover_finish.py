"""takeover finish: make the takeover final, so that the pool cannot return to glusterd."""

from gd2raft.core import plan
from gd2raft.core.glusterd import glusterd_versions, takeover
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View


class TakeoverFinish(Request, frozen=True, kw_only=True):
    """The request is idempotent, so it can be sent to every peer."""


def plan_finish(view: View, request: TakeoverFinish, ids: Ids) -> Plan:
    found = takeover.of(view.reader)
    if found is not None and found.under_way:
        raise Refused(
            f"some peers are still managed by glusterd{takeover.named(view, found)}",
            hint=takeover.way_on(found),
            code="takeover",
        )
    keys = (takeover.KEY, glusterd_versions.KEY)
    changes = tuple(plan.delete(key) for key in keys if view.reader.get(key) is not None)
    return Plan(locks=("takeover",), changes=changes, result={})


COMMAND = Command(
    name="takeover-finish",
    request=TakeoverFinish,
    role="admin",
    plan=plan_finish,
    route=Route("POST", "/v1/takeover/finish", 204, "none"),
    summary="Make the takeover final, so that the pool cannot return to glusterd.",
)
