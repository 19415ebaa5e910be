"""Builds what a finished transaction leaves behind: its result and any pending undos.

core/transactions/transaction.py decides when these are stored.
"""

from collections.abc import Iterator, Sequence
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Change, Plan, Step
from gd2raft.core.transactions.phases import (
    Leftover,
    StepProblem,
    Transaction,
    Undo,
    details_of,
    held_on,
    touched,
)

PROBLEMS_MAX = 20
"""A record lists only so many problems, because a thousand peers can fail at once."""
BRIEF_CHARS = 60

ABANDONED = StepProblem(
    peer_id="",
    step="",
    error="the command was interrupted before it was committed, and has been undone",
    # The same key would return this error again.
    hint="run the command again; REST clients must use another Idempotency-Key",
)


def error_of(
    record: Transaction, problems: Sequence[StepProblem], *, undone: bool
) -> dict[str, Any] | None:
    """Return the error for the caller, or None if the command succeeded.

    The error explains why the command was undone, or which part of its effect is missing.
    """
    if undone:
        cause = record.cause or details_of(problems[0] if problems else ABANDONED)
        message = cause["error"]
    elif grave := [p for p in problems if not p.unreachable]:
        cause = details_of(grave[0])
        message = (
            f"{record.command} is committed, but its effect isn't complete yet: {cause['error']}"
        )
    else:
        return None
    # A command that has been committed was not refused, whatever a later step has found.
    refused = undone and "refused" in cause
    return {
        "message": message,
        **({"refused": True} if refused else {}),
        "peer-id": cause["peer"],
        **({"peer": cause["host"]} if cause.get("host") else {}),
        **{name: cause[name] for name in ("step", "error", "hint")},
        **{name: cause[name] for name in ("error-kind", "brick-path") if name in cause},
    }


def leftovers(
    record: Transaction, plan: Plan, left: Sequence[tuple[Step, StepProblem]], reader: model.Reader
) -> Iterator[Change]:
    """Yield a Leftover record for each peer that must finish an undo on its own.

    A peer that has left the pool, or that leaves it with this rollback, gets no record.
    """
    claimed = {claim.key for claim in plan.claims}
    by_peer: dict[str, list[tuple[Step, StepProblem]]] = {}
    for step, problem in left:
        by_peer.setdefault(step.peer_id, []).append((step, problem))
    for number, (peer, own) in enumerate(by_peer.items()):
        if number >= PROBLEMS_MAX:  # All of these records must fit into one commit.
            own = [(step, _brief(why)) for step, why in own]
        if (key := model.peer_key(peer)) in claimed or reader.get(key) is None:
            continue
        undo = tuple(
            Undo(kind=step.kind, arguments=step.arguments, error=why.error, meaning=why.meaning)
            for step, why in own
        )
        leftover = Leftover(
            transaction=record.id,
            command=record.command,
            since=record.started,
            undo=undo,
            held=touched((u.kind, u.arguments) for u in undo)
            if all(why.away for _, why in own)
            else held_on(plan, peer),
        )
        yield Change(model.leftovers_prefix(peer) + record.id, msgspec.to_builtins(leftover))


def _brief(problem: StepProblem) -> StepProblem:
    return msgspec.structs.replace(problem, error=problem.error[:BRIEF_CHARS], meaning="")


def warnings_of(problems: Sequence[StepProblem]) -> tuple[str, ...]:
    more = len(problems) - PROBLEMS_MAX
    rest = [f"and {more} more; see `gd2 health`"] if more > 0 else []
    return (*map(describe, problems[:PROBLEMS_MAX]), *rest)


def left_behind(problem: StepProblem) -> StepProblem:
    meaning = f"{problem.meaning}; the peer will undo this automatically when it can"
    return msgspec.structs.replace(problem, meaning=meaning, unreachable=True)


def describe(problem: StepProblem) -> str:
    """Describe a problem for the user: the peer, its current state and the cause."""
    where = f"peer {problem.host or problem.peer_id}: " if problem.peer_id else ""
    return where + (f"{problem.meaning} ({problem.error})" if problem.meaning else problem.error)


def filled_in(text: str, step: Step) -> str:
    """Substitute the step's arguments into a message of its StepKind.

    Return "" if an argument is missing, which can happen if another version planned the step.
    """
    try:
        return text.format_map(step.arguments)
    except KeyError, ValueError, IndexError, AttributeError:
        return ""
