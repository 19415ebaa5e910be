"""The phases of a transaction, and the stored records that let another leader continue it.

The state machine that moves through the phases is in core/transactions/transaction.py.
"""

import enum
import functools
import zlib
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple
lazy import lzma

import msgspec

from gd2raft.core import model
from gd2raft.core.guards.consent import OPEN_FILES_HEADER, Consent
from gd2raft.core.hooks import Hook
from gd2raft.core.kv import VALUE_BYTES_MAX, Versioned
from gd2raft.core.plan import Plan

RESULTS_KEPT = 1000
"""How many results are kept for repeated Idempotency-Keys and for initiators whose leader died."""


PLAN_BYTES_PLAIN = 32 * 1024
PACKED_BYTES_MAX = VALUE_BYTES_MAX - 64 * 1024
"""Leaves room for what an undo adds to the record. A transaction without room could never end."""
XZ_PREFIX = "/Td6WFoA"
"""The magic number of xz in base64."""


class Phase(enum.Enum):
    PREPARING = "preparing"
    UNDOING = "undoing"
    STUCK = "stuck"
    COMPLETING = "completing"
    WALKING = "walking"


class Move(NamedTuple):
    """A transition that one commit makes.

    None means that the transaction has no record, because it has not begun or has ended.
    """

    old: Phase | None
    new: Phase | None
    why: str


MOVES = (
    Move(None, None, "the plan has no steps, so one commit is enough"),
    Move(None, Phase.PREPARING, "take the locks and claims, then run the `before` steps"),
    Move(
        None,
        Phase.COMPLETING,
        "the plan has no `before` steps, so one commit takes the locks and makes the changes",
    ),
    Move(
        Phase.PREPARING,
        Phase.COMPLETING,
        "all `before` steps succeeded, so make the changes, which are never undone",
    ),
    Move(Phase.PREPARING, None, "all `before` steps succeeded and there are no `after` steps"),
    Move(
        Phase.PREPARING,
        Phase.UNDOING,
        "a step failed, the leader changed, or an administrator aborted the transaction",
    ),
    Move(
        Phase.UNDOING,
        Phase.UNDOING,
        "an administrator aborted the transaction, so undos that fail are left to their peers",
    ),
    Move(
        Phase.UNDOING,
        Phase.STUCK,
        "an undo failed on a reachable peer, so locks and claims stay until an administrator acts",
    ),
    Move(
        Phase.UNDOING,
        None,
        "every step is undone, or recorded in a Leftover because its peer or disk is unavailable",
    ),
    Move(Phase.PREPARING, None, "a step failed and there is nothing to undo"),
    Move(Phase.PREPARING, Phase.WALKING, "a step's walk takes long, so unlock the volumes"),
    Move(Phase.WALKING, Phase.WALKING, "an administrator aborted the transaction"),
    Move(
        Phase.WALKING,
        Phase.PREPARING,
        "the walks have ended, so plan again, take the locks and repeat the `before` steps",
    ),
    Move(
        Phase.WALKING,
        Phase.UNDOING,
        "a walk failed, or the command was aborted or is now refused, so take the locks for the undo",
    ),
    Move(Phase.STUCK, Phase.UNDOING, "an administrator resumed or aborted the transaction"),
    Move(
        Phase.COMPLETING,
        Phase.COMPLETING,
        "an administrator aborted the wait for the `after` steps",
    ),
    Move(Phase.COMPLETING, None, "the `after` steps have finished, so release the locks"),
)
"""Every possible transition."""

POSSIBLE = frozenset((m.old, m.new) for m in MOVES)


class Replay(msgspec.Struct, frozen=True, kw_only=True):
    """What is needed to plan a command again. `ids` holds those that its first plan drew."""

    request: bytes
    resolved: dict[str, tuple[str, ...]]
    ids: tuple[str, ...]
    accepted: tuple[str, ...] = ()
    consent: str = "ask"  # Release 1.4 stores and requires this instead of `accepted`.

    @property
    def tokens(self) -> Consent:
        return OPEN_FILES_HEADER[self.consent].union(self.accepted)


class Transaction(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The record under txn/ID, with everything the next leader needs to finish or undo a command.

    A small plan is stored in `plan`. A large one is stored in `packed` as JSON, compressed with
    zlib and encoded in base64, because a plan for a thousand bricks would exceed the size of a
    value. If that is not enough it is compressed with xz, which finds ids that recur far apart.

    `undone` lists the `before` steps that have been undone or never began, by their index across
    all barriers. `giving_up` means that an administrator aborted the transaction, so an undo that
    fails is left to its peer.
    """

    id: str
    command: str
    phase: Phase
    initiator: str
    started: float
    plan: dict[str, Any] = {}
    packed: str = ""
    request_id: str = ""
    user: str = ""
    digest: str = ""  # The digest of the request, for Idempotency-Key.
    undone: tuple[int, ...] = ()
    cause: dict[str, str] = {}  # The reason for the undo, in the same format as a problem.
    giving_up: bool = False
    problems: tuple[dict[str, str], ...] = ()  # See details_of().
    about: dict[str, str] = {}  # What the command changes, for its event.
    address: str = ""  # Where the request came from, for the audit trail.
    previous: str = ""  # The values that the command replaces, for the audit trail.
    reached: int = 0  # The number of `before` barriers that had begun when it waited for a walk.
    released: tuple[str, ...] = ()  # The locks that it has given up while it is walking.
    replay: Replay | None = None  # Set if it has ever given up a lock.

    @property
    def is_wide(self) -> bool:
        """Whether the plan is compressed with xz."""
        return self.packed.startswith(XZ_PREFIX)

    def decoded_plan(self) -> Plan:
        if not self.packed:
            return msgspec.convert(self.plan, Plan)
        decompress = lzma.decompress if self.is_wide else zlib.decompress
        return msgspec.json.decode(decompress(b64decode(self.packed)), type=Plan)


def plan_fields(plan: Plan) -> dict[str, Any]:
    """Return the keyword arguments that store `plan` in a Transaction."""
    data = msgspec.json.encode(plan)
    if len(data) <= PLAN_BYTES_PLAIN:
        return {"plan": msgspec.to_builtins(plan)}
    if len(packed := b64encode(zlib.compress(data))) > PACKED_BYTES_MAX:
        packed = b64encode(lzma.compress(data, preset=2))
    return {"packed": packed.decode()}


class Remembered(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The record under results/ID, which stores how a command ended.

    `error` has the keys message, peer-id, step, error and hint, and is None on success. `hook`
    selects the scripts that run after the command and the peers that run them.
    """

    command: str
    revision: int = 0
    result: dict[str, Any] = {}
    warnings: tuple[str, ...] = ()
    error: dict[str, Any] | None = None
    digest: str = ""  # The request's digest. Reusing the key for another request is refused.
    hook: Hook | None = None


class Undo(msgspec.Struct, frozen=True, kw_only=True):
    """A step that a peer must undo on its own.

    `error` is the reason why the leader could not undo it. `meaning` describes the peer's state
    until the undo is done.
    """

    kind: str
    arguments: dict[str, Any]
    error: str = ""
    meaning: str = ""


class Leftover(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The record under leftovers/PEER-ID/TXN-ID: undos still pending after a transaction ended.

    The peer performs them when it can and then deletes the record.

    `held` lists the transaction's locks and its claims on this peer. Until the undos are done, the
    peer starts no step of a later transaction that holds one of them. Otherwise a late undo could
    revert that transaction's work. If all pending undos are on missing disks, `held` contains only
    what those steps `touched`, so that a dead disk does not block the rest of the volume.
    """

    transaction: str
    command: str
    since: float
    undo: tuple[Undo, ...]  # In execution order.
    held: tuple[str, ...] = ()


def held_on(plan: Plan, peer_id: str) -> tuple[str, ...]:
    """Return what the plan holds on a peer: lock names, claim keys and `touched` directories."""
    steps = (step for barrier in plan.before for step in barrier if step.peer_id == peer_id)
    claims = (claim.key for claim in plan.claims if peer_id in claim.key)
    return (*plan.locks, *claims, *touched((step.kind, step.arguments) for step in steps))


def touched(steps: Iterable[tuple[str, Mapping[str, Any]]]) -> tuple[str, ...]:
    """Return "KIND PATH" for each step, given as (kind, arguments), that works on a directory."""
    return tuple(
        f"{kind} {arguments['path']}" for kind, arguments in steps if arguments.get("path")
    )


DISK_HANGS = "state-disk-hangs"
"""The kind of problem of a peer that cannot store changes. It counts as unreachable."""
BEHIND = "state-behind"
"""The `kind` of a step that did not begin, because its transaction had not reached the peer."""
WALKING = "walking"
"""The `kind` of a step that has left the rest of its work to a walk (walks.py)."""


class StepProblem(msgspec.Struct, frozen=True, kw_only=True):
    """The failure of one step.

    `unreachable` means that the peer did not answer, so the step may or may not have run. If
    `begun` is False, it certainly did not run. `away` means that an undo needs a disk that is
    missing. Only the peer can finish that undo, once the disk is back.

    `host` and `meaning` are for the user. They give the peer's name and describe its current state.
    `meaning` is empty if the error already makes the state clear.

    `kind` and `path` are for programs. They name the cause and the directory at fault, if the step
    reports them. `refused` means that a precondition does not hold, and that nothing went wrong.
    """

    peer_id: str
    step: str
    error: str
    hint: str = ""
    unreachable: bool = False
    begun: bool = True
    away: bool = False
    host: str = ""
    meaning: str = ""
    kind: str = ""
    path: str = ""
    refused: bool = False


class StepOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one step: either facts (a small JSON object) or a problem."""

    facts: dict[str, Any] = {}
    problem: StepProblem | None = None


def details_of(problem: StepProblem) -> dict[str, str]:
    """Convert a problem to the format in which a Transaction stores it."""
    kind = "unreachable" if problem.unreachable else "failed"
    found = {
        "peer": problem.peer_id,
        "step": problem.step,
        "error": problem.error,
        "hint": problem.hint,
        "kind": kind,
    }
    if problem.refused:
        found["refused"] = "true"
    optional = {"host": problem.host, "error-kind": problem.kind, "brick-path": problem.path}
    return found | {name: value for name, value in optional.items() if value}


@functools.lru_cache(maxsize=4)
def phase_of(record: bytes) -> Phase:
    """Decode a transaction's record once for all of its steps, whose number is also its size."""
    return model.load("", record, Transaction).phase


def fence(item: Versioned | None, transaction: str, revision: int, *, undo: bool) -> str | None:
    """Return the reason why a peer must not run a step, or None if it may.

    `item` is the transaction's record in the peer's own state, and `revision` is the record's
    revision according to the leader. They differ if the leader was deposed or the step was delayed.
    """
    if item is None:
        return f"transaction {transaction} has already ended"
    if item.modified != revision:
        return (
            f"transaction {transaction} has advanced to revision {item.modified}, so the step from "
            f"revision {revision} is stale"
        )
    phase = phase_of(item.value)
    if undo and phase is not Phase.UNDOING:
        return f"cannot undo a step while the transaction is {phase.value}"
    if not undo and phase in (Phase.UNDOING, Phase.STUCK):
        return "cannot start a step because the transaction is being undone"
    if phase is Phase.WALKING:
        return "cannot start a step because the transaction has released its locks"
    return None
