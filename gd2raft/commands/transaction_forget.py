"""transaction forget: discard the undo work that a finished command left for peers.

This is meant for a disk or peer that will never return. Whatever was not undone stays as it is, is
not retried, and no longer blocks other commands.
"""

from gd2raft.commands import lookup
from gd2raft.core import plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View


class TransactionForget(Request, frozen=True, kw_only=True):
    transaction: str


def plan_forget(view: View, request: TransactionForget, ids: Ids) -> Plan:
    keys = lookup.leftover_keys(view, request.transaction)
    if not keys:
        found = lookup.transaction(view, request.transaction)
        raise Refused(
            f"transaction {found.id} has not ended; its phase is {found.phase.value}",
            hint=f"run `gd2 transaction abort {found.id}` first, which leaves the undo work to "
            "each peer",
            code="not-ended",
        )
    return Plan(
        changes=tuple(plan.delete(key) for key in keys), result={"transaction": request.transaction}
    )


COMMAND = Command(
    name="transaction-forget",
    request=TransactionForget,
    role="admin",
    plan=plan_forget,
    route=Route("POST", "/v1/transactions/{transaction}/forget", 204, "none"),
    summary="Cancel the cleanup that peers still have to do for a failed or aborted command.",
    audited=("transaction",),
)
