"""transaction resume: retry an undo that failed.

The leader notices the changed record and resumes the transaction.
"""

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.transactions.phases import Phase


class TransactionResume(Request, frozen=True, kw_only=True):
    transaction: str


def plan_resume(view: View, request: TransactionResume, ids: Ids) -> Plan:
    found = lookup.transaction(view, request.transaction)
    if found.phase is not Phase.STUCK:
        raise Refused(
            f"transaction {found.id} is not stuck; its phase is {found.phase.value}",
            hint="the transaction is still running; if it is waiting for a dead peer, run: gd2 "
            "transaction abort " + found.id,
            code="not-stuck",
        )
    again = msgspec.structs.replace(found, phase=Phase.UNDOING)
    return Plan(
        changes=(plan.put(view, model.TRANSACTIONS + found.id, again),),
        result={"transaction": found.id},
    )


COMMAND = Command(
    name="transaction-resume",
    request=TransactionResume,
    role="operator",
    plan=plan_resume,
    route=Route("POST", "/v1/transactions/{transaction}/resume", 202, "transaction"),
    summary="Try again to undo a failed command that is stuck.",
    audited=("transaction",),
)
