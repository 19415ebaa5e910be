"""Decides how a transaction continues once its walks have ended (core/transactions/walks.py).

Its volumes were unlocked, perhaps for days, so neither its plan nor its checks can be trusted.
"""

from gd2raft.core.plan import CommandError
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.phases import Transaction
from gd2raft.core.transactions.transaction import Instruction, TransactionMachine, steps_of
from gd2raft.membership import Membership
from gd2raft.transaction.messages import CheckClients as CheckClients
from gd2raft.transaction.messages import as_problem
from gd2raft.transaction.planner import Planner

PASSING = ("peer-offline", "no-server-quorum", "in-maintenance")
"""A reboot of a peer causes these refusals, so the command waits and keeps its result."""


def is_due(membership: Membership, record: Transaction) -> bool:
    own = walks.of_transaction(membership.store, record.id)
    return record.giving_up or any(w.problem for w in own) or all(w.ended for w in own)


async def wake(
    membership: Membership,
    planner: Planner,
    check_clients: CheckClients | None,
    old: TransactionMachine,
    revision: int,
) -> tuple[TransactionMachine, Instruction] | None:
    """Return the machine that continues and its first instruction, or None to wait for a peer."""
    record, replay = old.record, old.record.replay
    problems = [w.problem for w in walks.of_transaction(membership.store, record.id) if w.problem]
    if problems or record.giving_up:
        return old, old.undo_after_walks(revision, problems)
    try:
        machine = planner.again(record, replay) if replay else old
        needed = {step.peer_id for step in steps_of(machine.plan.before) if step.must}
        if not needed <= membership.online():
            return None
        risks = (
            await check_clients(machine.plan, replay.tokens, is_final=False)
            if replay and check_clients
            else ()
        )
    except CommandError as error:
        if error.code in PASSING:
            return None
        return old, old.undo_after_walks(revision, [as_problem(error)])
    return machine, machine.repeat_after_walks(revision, risks)
