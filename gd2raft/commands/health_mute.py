"""health mute: temporarily exclude findings with a given code from the health status."""

from typing import Annotated

from msgspec import Meta

from gd2raft.core import plan
from gd2raft.core.findings import Severity, catalog
from gd2raft.core.monitoring.report import mutes
from gd2raft.core.plan import Command, Ids, NotFound, Plan, Refused, Request, Route, View
from gd2raft.core.transactions.requests import ADDED

NOTICES_MAX = 5000
SECONDS_MAX = 10 * 366 * 86400


class HealthMute(Request, frozen=True, kw_only=True):
    """`seconds` is the duration of the mute. With 0, it lasts until the code is unmuted.

    `notices` acknowledges only the notices that have these texts as their `what`, instead of muting
    the code. A request replaces the code's earlier mute or acknowledgement.
    """

    code: str
    seconds: Annotated[int, Meta(ge=0, le=SECONDS_MAX)] = 0
    notices: Annotated[tuple[str, ...], Meta(max_length=NOTICES_MAX), ADDED] = ()


def plan_mute(view: View, request: HealthMute, ids: Ids) -> Plan:
    if request.code not in catalog():
        raise NotFound(
            f"there is no health code {request.code[:80]}",
            hint="use one of these codes: " + ", ".join(catalog()),
            code="no-such-code",
        )
    code = catalog()[request.code]
    if request.notices and code.severity is not Severity.INFO and not code.is_past:
        raise Refused(
            f"{request.code} is a problem, and only notices can be acknowledged",
            hint=f"fix it, or run `gd2 health mute {request.code} for 2h`",
            code="bad-request",
        )
    notices = tuple(sorted({*map(mutes.digest_of, request.notices)}))
    until = ids.now + request.seconds if request.seconds else 0.0
    mute = mutes.Mute(code=request.code, since=ids.now, until=until, notices=notices)
    remark = f"{request.code} still affects the health status, because clients may be unable to use a volume"
    return Plan(
        changes=(plan.put(view, mutes.key_of(request.code), mute),),
        concerns=(remark,) if code.always_counts else (),
    )


COMMAND = Command(
    name="health-mute",
    request=HealthMute,
    role="operator",
    plan=plan_mute,
    route=Route("POST", "/v1/health/mutes/{code}", 204, "none"),
    summary="Exclude a health code from the health status temporarily. A volume that clients cannot "
    "use is never excluded.",
    audited=("seconds",),
)
