"""health unmute: include findings with a muted code in the health status again."""

from gd2raft.core import plan
from gd2raft.core.findings import catalog
from gd2raft.core.monitoring.report import mutes
from gd2raft.core.plan import Command, Ids, NotFound, Plan, Request, Route, View


class HealthUnmute(Request, frozen=True, kw_only=True):
    code: str


def plan_unmute(view: View, request: HealthUnmute, ids: Ids) -> Plan:
    key = mutes.key_of(request.code)
    if request.code not in catalog() or view.reader.get(key) is None:
        muted = ", ".join(mute.code for mute in mutes.holding(view.glance, ids.now))
        raise NotFound(
            f"health code {request.code[:80]} is not muted",
            hint=f"these codes are muted: {muted}"
            if muted
            else "no codes are muted, so there is nothing to do",
            code="not-muted",
        )
    return Plan(changes=(plan.delete(key),))


COMMAND = Command(
    name="health-unmute",
    request=HealthUnmute,
    role="operator",
    plan=plan_unmute,
    route=Route("DELETE", "/v1/health/mutes/{code}", 204, "none"),
    summary="Include a muted health code in the health status again.",
)
