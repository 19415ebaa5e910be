"""The stored progress of walks over bricks, and the rules for other commands meanwhile.

A step whose work grows with the number of files stores a Walk if it cannot finish soon
(steps/walking.py). Its transaction then releases the locks of its volumes, and a controller on the
step's peer continues the walk. When all walks have ended, the leader plans the command again, takes
the locks and repeats the checks (transaction/after_walks.py).
"""

import hashlib

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import Conflict, OutcomeUnknown, Plan, Step
from gd2raft.core.transactions.phases import StepProblem, Transaction

WALKS = "walks/"
SAVE_S = 3.0
"""The interval at which a walk stores its progress."""


class Walk(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """One walk over the brick `path`.

    purpose: A noun that names the walk for the user, such as "comparison".
    transaction, step: The command that waits for the walk. A quota crawl has none.
    position: Where the walk continues. Only the code of its step understands this text.
    waiting: Why the walk cannot continue at the moment.
    problem: Why the command must fail.
    """

    volume: str
    peer_id: str
    path: str
    purpose: str
    started: float
    transaction: str = ""
    step: Step | None = None
    position: str = ""
    entries: int = 0
    waiting: str = ""
    ended: bool = False
    problem: StepProblem | None = None

    @property
    def key(self) -> str:
        name = "\0".join((self.transaction, self.purpose, self.path))
        return f"{WALKS}{self.peer_id}/{hashlib.sha256(name.encode()).hexdigest()[:32]}"

    def is_orphan(self, reader: model.Reader) -> bool:
        if self.transaction:
            return reader.get(model.TRANSACTIONS + self.transaction) is None
        return reader.get(model.brick_key(self.peer_id, self.path)) is None

    def describe(self, view: model.View) -> str:
        """Put the count first, because a terminal cuts off the end of a progress line."""
        brick = f"{view.host(self.peer_id)}:{self.path}"
        offline = {each.name for each in conditions.stored(view, conditions.POOL).found}
        waiting = "its peer is offline" if self.peer_id in offline else self.waiting
        state = "finished" if self.ended else waiting and f"paused: {waiting}"
        text = f"{self.entries:,} entries visited in the {self.purpose} of brick {brick}"
        return f"{text} ({state})" if state else text


def current(reader: model.Reader) -> list[Walk]:
    return [walk for walk in model.read_all(reader, WALKS, Walk) if not walk.is_orphan(reader)]


def of_transaction(reader: model.Reader, identity: str) -> list[Walk]:
    return [walk for walk in current(reader) if walk.transaction == identity]


def command_at(reader: model.Reader, brick: model.Brick) -> str:
    """Return the id of the transaction that waits for a walk of this brick, or ""."""
    own = (w for w in current(reader) if (w.peer_id, w.path) == (brick.peer_id, brick.path))
    return max((walk.transaction for walk in own), default="")


def advice(identity: str) -> str:
    return (
        f"the command is still running; follow it with `gd2 transaction show {identity}`, or "
        f"give it up with `gd2 transaction abort {identity}`"
    )


def unfinished(view: model.View, record: Transaction, revision: int = 0) -> OutcomeUnknown:
    """Return the answer for a caller who cannot wait for the end of a command's walks."""
    running = (walk for walk in of_transaction(view.reader, record.id) if not walk.ended)
    progress = next((walk.describe(view) for walk in running), "its last checks are pending")
    return OutcomeUnknown(
        f"{record.command} has not finished yet: {progress}",
        hint=advice(record.id),
        fields={"transaction": record.id, "progress": progress},
        revision=revision,
    )


def is_unfinished(error: plan.CommandError) -> bool:
    return isinstance(error, OutcomeUnknown) and "progress" in error.fields


def respected(view: model.View, planned: Plan, identity: str) -> Plan:
    """Make a plan discard the walks of other commands that it outdates. Raises Conflict.

    A walk is deleted in the commit that changes its set, so not even a change that a further command
    reverts can leave a stale result. The walk then begins again, unless its command is now refused.
    """
    others = [walk for walk in current(view.reader) if walk.transaction != identity]
    for walk in others:
        if _competes(view, planned, walk):
            raise Conflict(
                f"another command has not finished yet: {walk.describe(view)}",
                hint=advice(walk.transaction),
                code="locked",
                fields={"transaction": walk.transaction},
            )
    outdated = (plan.delete(walk.key) for walk in others if _outdates(view, planned, walk))
    return msgspec.structs.replace(planned, changes=(*planned.changes, *outdated))


def _competes(view: model.View, planned: Plan, walk: Walk) -> bool:
    """Return whether the plan repeats the walk, or uses a peer that may not stay in the pool."""
    steps = [step for barrier in planned.before for step in barrier if step.peer_id == walk.peer_id]
    owner = steps and model.read(view.reader, model.TRANSACTIONS + walk.transaction, Transaction)
    if not owner:
        return False
    joins = model.peer_key(walk.peer_id) in (claim.key for claim in owner.decoded_plan().claims)
    same = walk.step and (walk.step.kind, walk.step.arguments)
    return any((step.kind, step.arguments) == same or (joins and step.must) for step in steps)


def _outdates(view: model.View, planned: Plan, walk: Walk) -> bool:
    key, volume = model.volume_key(walk.volume), view.volume(walk.volume)
    return volume is not None and any(
        change.record is None
        or _basis(msgspec.convert(change.record, model.Volume), walk) != _basis(volume, walk)
        for change in (*planned.changes, *planned.last)
        if change.key == key
    )


def _basis(volume: model.Volume, walk: Walk) -> object:
    """Return what a walk relies on. A peer that replaces another does not own its bricks yet."""
    peers = [walk.peer_id] if walk.peer_id in volume.peer_ids() else volume.peer_ids()
    bricks = {b.id for b in volume.bricks() if b.path == walk.path and b.peer_id in peers}
    sets = [each.bricks for each in volume.subvols if any(b.id in bricks for b in each.bricks)]
    # This option decides which of the marked differences self-heal will repair.
    return volume.state, sets, volume.options.get("cluster.granular-entry-heal")
