"""transaction abort: stop waiting for peers that do not respond.

If the command's changes are not committed yet, the command is undone as far as possible, and the
remaining undo work is recorded for each peer. If they are committed, the leader only stops waiting.
"""

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.transactions.phases import Phase


class TransactionAbort(Request, frozen=True, kw_only=True):
    transaction: str


def plan_abort(view: View, request: TransactionAbort, ids: Ids) -> Plan:
    found = lookup.transaction(view, request.transaction)
    # A walking transaction must take its locks back before it is undone. The leader does that.
    phase = found.phase if found.phase in (Phase.COMPLETING, Phase.WALKING) else Phase.UNDOING
    cause = found.cause or {
        "peer": "",
        "step": "abort",
        "error": "an administrator aborted it",
        "hint": "",
        "kind": "failed",
    }
    aborted = msgspec.structs.replace(
        found, phase=phase, giving_up=True, cause={} if phase is Phase.COMPLETING else cause
    )
    return Plan(
        changes=(plan.put(view, model.TRANSACTIONS + found.id, aborted),),
        result={"transaction": found.id},
    )


COMMAND = Command(
    name="transaction-abort",
    request=TransactionAbort,
    role="operator",
    plan=plan_abort,
    route=Route("POST", "/v1/transactions/{transaction}/abort", 202, "transaction"),
    summary="Stop waiting for a command's peers, release its locks and leave any undo work to "
    "each peer.",
    audited=("transaction",),
)
