"""The REST representation of transactions.

Lists include unfinished transactions and finished ones that left steps to undo. The outcome of any
other transaction is available by id. Plans are never shown, because they contain the records to be
written, including secrets.
"""

from collections.abc import Mapping
from typing import Any, Literal

from gd2raft.core import model
from gd2raft.core.plan import NotFound
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.phases import Leftover, Phase, Remembered, Transaction
from gd2raft.rest.schemas import Shape

PhaseName = Literal["preparing", "undoing", "stuck", "completing", "done", "failed"]


class LeftUndone(Shape, frozen=True, kw_only=True):
    """A step that its peer still has to undo.

    `error` explains why it could not be undone immediately. `host` is the peer's name. `meaning`
    describes the effect on that peer until the step is undone.
    """

    peer: str
    step: str
    error: str
    host: str = ""
    meaning: str = ""


class WalkInfo(Shape, frozen=True, kw_only=True):
    """A walk over the brick `path` of `peer`. `progress` describes it in a sentence."""

    peer: str
    path: str
    entries: int
    ended: bool
    progress: str


class TransactionInfo(Shape, frozen=True, kw_only=True):
    """The execution of a command.

    While it runs, `phase` is `preparing`, `undoing`, `stuck` or `completing`. `stuck` means that an
    undo failed, and `problems` gives the place and the reason. When it has finished, `phase` is
    `done` or `failed` (undone).

    `started` is in seconds since the epoch by the initiator's clock, or 0 if it is no longer known.
    `error` explains why the command failed or is being undone. `giving-up` is true if an
    administrator has aborted it. `left-undone` lists the steps that peers still have to undo.
    `walks` lists the walks over bricks for which a `preparing` command waits.

    `undecided` is true for a `preparing` command that waits for the voters' disks to store it. It
    either takes effect or disappears without having changed anything.
    """

    id: str
    command: str
    phase: PhaseName
    initiator: str = ""
    started: float = 0.0
    request_id: str = ""
    user: str = ""
    locks: list[str] = []
    problems: list[dict[str, str]] = []
    error: str = ""
    giving_up: bool = False
    left_undone: list[LeftUndone] = []
    walks: list[WalkInfo] = []
    undecided: bool = False


def all_transactions(view: model.View, undecided: Mapping[str, str]) -> list[TransactionInfo]:
    """Return the transactions that are unfinished or left steps to undo, sorted by id."""
    left = leftovers(view)
    open_ones = [
        _unfinished(view, model.load(key, item.value, Transaction))
        for key, item in view.reader.list(model.TRANSACTIONS)
    ]
    open_ones += only_in_the_log(view, undecided)
    known = {t.id for t in open_ones}
    return sorted(
        [*open_ones, *(_ended(view, i, left) for i in left if i not in known)], key=lambda t: t.id
    )


def only_in_the_log(view: model.View, undecided: Mapping[str, str]) -> list[TransactionInfo]:
    """Return those of the undecided commands of which the state has no trace yet."""
    found = []
    for identity, command in undecided.items():
        has_begun = view.reader.get(model.TRANSACTIONS + identity) is not None
        has_ended = view.reader.get(model.RESULTS + identity) is not None
        if not has_begun and not has_ended:
            found.append(
                TransactionInfo(id=identity, command=command, phase="preparing", undecided=True)
            )
    return found


def one_transaction(view: model.View, identity: str) -> TransactionInfo:
    """Return the transaction with this id. Raises NotFound."""
    if (item := view.reader.get(model.TRANSACTIONS + identity)) is not None:
        return _unfinished(view, model.load("", item.value, Transaction))
    left = leftovers(view)
    if identity in left or view.reader.get(model.RESULTS + identity) is not None:
        return _ended(view, identity, left)
    raise NotFound(
        f"there is no transaction {identity[:100]}",
        hint="check the id; the result of a finished transaction is kept only for a limited time",
        code="transaction-not-found",
    )


def leftovers(view: model.View) -> dict[str, list[tuple[str, Leftover]]]:
    """Map each transaction id to pairs of a peer id and the steps it still has to undo."""
    found: dict[str, list[tuple[str, Leftover]]] = {}
    for key, item in view.reader.list(model.LEFTOVERS):
        if key.count("/") < 2:
            continue  # This is the guard key of a peer's leftovers.
        left = model.load(key, item.value, Leftover)
        found.setdefault(left.transaction, []).append((key.split("/")[1], left))
    return found


def _unfinished(view: model.View, transaction: Transaction) -> TransactionInfo:
    phase = transaction.phase
    return TransactionInfo(
        id=transaction.id,
        command=transaction.command,
        phase="preparing" if phase is Phase.WALKING else phase.value,
        initiator=transaction.initiator,
        started=transaction.started,
        request_id=transaction.request_id,
        user=transaction.user,
        locks=[n for n in transaction.decoded_plan().locks if n not in transaction.released],
        problems=list(transaction.problems),
        error=transaction.cause.get("error", ""),
        giving_up=transaction.giving_up,
        walks=[
            WalkInfo(
                peer=walk.peer_id,
                path=walk.path,
                entries=walk.entries,
                ended=walk.ended,
                progress=walk.describe(view),
            )
            for walk in walks.of_transaction(view.reader, transaction.id)
        ],
    )


def _ended(
    view: model.View, identity: str, left: dict[str, list[tuple[str, Leftover]]]
) -> TransactionInfo:
    item = view.reader.get(model.RESULTS + identity)
    ended = model.load("", item.value, Remembered) if item is not None else None
    mine = left.get(identity, [])
    error: dict[str, Any] = (ended.error if ended is not None else None) or {}
    return TransactionInfo(
        id=identity,
        command=ended.command if ended is not None else mine[0][1].command,
        phase="done" if ended is not None and ended.error is None else "failed",
        started=mine[0][1].since if mine else 0.0,
        error=str(error.get("error", "")),
        left_undone=[
            LeftUndone(
                peer=peer, step=u.kind, error=u.error, host=view.host(peer), meaning=u.meaning
            )
            for peer, left in mine
            for u in left.undo
        ],
    )
