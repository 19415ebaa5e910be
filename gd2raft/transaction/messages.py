"""The messages between the initiator and the leader, and between the leader and step runners."""

from typing import Any, Protocol

import msgspec

from gd2raft.core.guards.consent import Consent, unattended
from gd2raft.core.guards.harms import Kind
from gd2raft.core.kv import Expect
from gd2raft.core.plan import CommandError, Conflict, Plan, Refused
from gd2raft.core.transactions.phases import StepOutcome, StepProblem

NO_PLAN = "none"
"""The `effects` of an initiator that expects the leader to refuse the command."""


class Checks(msgspec.Struct, frozen=True, array_like=True):
    """What the initiator's rules have seen, and what its caller has accepted.

    `effects` is the digest of the plan that was checked (commands/plan_effects.py). `consent` is
    for the files that clients open while the steps run. `accepted` holds the kinds of the harms
    that were found and accepted, for the event.
    """

    effects: str
    consent: tuple[str, ...] = ()
    accepted: tuple[str, ...] = ()


OF_RELEASE_1_4 = Checks("", tuple(unattended([Kind.OPEN_FILES])))
"""An initiator of release 1.4 has judged the open files itself, and forwards no consent at all."""


class Unchecked(Conflict):
    """The leader's plan has other effects than the one that was checked. Nothing was changed."""

    code = "unchecked"


class CommandCall(msgspec.Struct, frozen=True, array_like=True):
    """A command that is sent to the leader.

    `id` makes it run exactly once. A repeated call gets the same result.
    """

    id: str
    command: str
    request: bytes  # JSON of the request
    initiator: str
    request_id: str
    user: str
    timeout_s: float
    digest: str = ""
    expect: tuple[Expect, ...] = ()  # If-Match: keys that must still be at these revisions
    resolved: dict[str, tuple[str, ...]] = {}  # Addresses of the request's names (model.View)
    checks: Checks = OF_RELEASE_1_4
    address: str = ""  # Where the user's request came from


class Done(msgspec.Struct, frozen=True, array_like=True):
    """The result of a successful command. `revision` is the first one that has the change."""

    revision: int
    result: dict[str, Any]
    warnings: tuple[str, ...] = ()


class StepCall(msgspec.Struct, frozen=True, array_like=True):
    """A step for a peer to run.

    The peer runs it only if its own state has reached `revision` and shows the transaction in the
    right phase.
    """

    transaction: str
    revision: int
    kind: str
    arguments: bytes  # JSON
    undo: bool
    request_id: str
    timeout_s: float


class RunStep(Protocol):
    """Runs a step locally or by RPC. It never raises, and reports failures as a StepProblem."""

    async def __call__(self, peer_id: str, call: StepCall) -> StepOutcome: ...


class CheckClients(Protocol):
    """Returns warnings about the open files that a plan endangers, or raises CommandError.

    `is_final` means that the plan's steps have run, and that its commit comes next.
    """

    async def __call__(self, plan: Plan, consent: Consent, *, is_final: bool) -> list[str]: ...


def as_problem(error: CommandError) -> StepProblem:
    """Return the cause with which the leader itself has a begun transaction undone."""
    refused = isinstance(error, Refused)
    return StepProblem(peer_id="", step="", error=error.message, hint=error.hint, refused=refused)


class NotLeader(CommandError):
    """The peer is not the leader, or no longer is. It did not start the command."""

    http = 503
    code = "not-leader"
