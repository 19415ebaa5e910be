"""cluster voters: set the number of voters and the delay before a lost voter is replaced.

The leader's autopilot applies these settings.
"""

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.pool.membership import VOTERS_MAX

REPLACE_AFTER_S_MIN, REPLACE_AFTER_S_MAX = 5, 24 * 3600
"""With a delay shorter than a few leases, a slow peer would be mistaken for a lost one."""


class ClusterVoters(Request, frozen=True, kw_only=True):
    """`voters` is 1, 3, 5 or 7, or 0 to choose by pool size. None leaves a setting unchanged."""

    voters: int | None = None
    replace_after_s: int | None = None


def plan_voters(view: View, request: ClusterVoters, ids: Ids) -> Plan:
    cluster = view.cluster()
    assert cluster is not None, "internal error: the pool has no cluster record"
    if request.voters is None and request.replace_after_s is None:
        raise Refused(
            "no setting was specified",
            hint="specify voters, replace-after-s or both",
            code="bad-voters",
        )
    if request.voters is not None:
        check_voters(request.voters)
        cluster = msgspec.structs.replace(cluster, voters=request.voters)
    if request.replace_after_s is not None:
        if not REPLACE_AFTER_S_MIN <= request.replace_after_s <= REPLACE_AFTER_S_MAX:
            raise Refused(
                f"a delay of {request.replace_after_s} s before replacing a lost voter is out of "
                "range",
                hint=f"use {REPLACE_AFTER_S_MIN} to {REPLACE_AFTER_S_MAX} seconds",
                code="bad-voters",
            )
        cluster = msgspec.structs.replace(cluster, replace_after_s=request.replace_after_s)
    return Plan(locks=("voters",), changes=(plan.put(view, model.CLUSTER, cluster),), result={})


def check_voters(voters: int) -> None:
    if voters == 0 or (0 < voters <= VOTERS_MAX and voters % 2):
        return
    why = (
        "an even number of voters tolerates no more failures than the odd number below it"
        if 0 < voters <= VOTERS_MAX
        else "more than 7 voters only make configuration changes slower"
    )
    raise Refused(
        f"the pool cannot have {voters} voters" + (f": {why}" if voters > 0 else ""),
        hint="use 1, 3, 5 or 7, or auto (over REST: 0) to choose by pool size",
        code="bad-voters",
    )


COMMAND = Command(
    name="cluster-voters",
    request=ClusterVoters,
    role="admin",
    plan=plan_voters,
    route=Route("POST", "/v1/cluster/voters", 200, "voters"),
    summary="Set the number of voters and the delay before a lost voter is replaced.",
    audited=("voters", "replace_after_s"),
)
