"""Plans: what a command will do, expressed as steps and changes. Also the errors of commands.

Each command module in gd2raft/commands defines a request type, a pure function
`plan(view, request, ids) -> Plan` and a COMMAND. A plan refers to a step by its StepKind object,
never by a bare string. The steps are implemented in gd2raft/steps. This module executes nothing.

core/transactions/transaction.py carries out a plan in five stages:

1. One commit takes the locks and the claims.
2. The `before` steps run. They can be undone.
3. One commit makes the changes.
4. The `after` steps bring the peers in line with the new state.
5. One commit releases the locks.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.guards.harms import Concern
from gd2raft.core.hooks import Hook
from gd2raft.core.kv import ABSENT, Commit, Expect, Put, Versioned
from gd2raft.core.users import Role, Scope
from gd2raft.core.volumes.peer_bricks import BrickIndex

LOCK_WAIT_S = 5.0
"""How long a command waits for a held lock before it is refused (409), as GlusterD2 does."""
REGAIN_QUORUM = (
    "bring the offline voters back (or etcd, if the pool is stored there). `gd2 cluster status` "
    "lists them. If they are off and cannot come back soon, run `gd2 cluster recover begin` on this peer to "
    "continue without them"
)


class CommandError(Exception):
    """The base class of all errors that a command can end with.

    `http` is the status of the REST response, and `code` is a stable identifier for programs.
    `revision` is the first revision that contains the command's outcome. It is 0 if the command
    never began or the revision is unknown.
    """

    http = 500
    code = "failed"

    def __init__(
        self,
        message: str,
        *,
        hint: str = "",
        code: str = "",
        http: int = 0,
        fields: Mapping[str, Any] | None = None,
        revision: int = 0,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint
        self.fields = dict(fields or {})
        self.revision = revision
        self.code = code or type(self).code
        self.http = http or type(self).http


class Refused(CommandError):
    """The request is invalid or the state forbids it. Nothing was changed."""

    http = 400
    code = "refused"


class NotFound(Refused):
    http = 404
    code = "not-found"


class Conflict(Refused):
    http = 409
    code = "conflict"


class Failed(CommandError):
    """A step failed on a peer. `fields` contains peer-id, step and error.

    The status is 400 instead of 500 if the step found that a precondition does not hold.
    """

    http = 500
    code = "step-failed"


class Moved(Refused):
    """The object has changed since the revision that the client gave in If-Match."""

    http = 412
    code = "changed-since"


class Unavailable(CommandError):
    """Nothing was proposed or changed, so the client can retry.

    `code` is no-quorum or no-leader.
    """

    http = 503
    code = "no-quorum"
    retry_after_s = 2


class OutcomeUnknown(CommandError):
    """The change was proposed and may or may not be committed.

    To learn the outcome, repeat the request with the same Idempotency-Key.
    """

    http = 504
    code = "outcome-unknown"


class BadExtension(ValueError):
    """An extension from another package is unusable, so the daemon does not start.

    The message names the package's entry point and the problem.
    """


class Arguments(msgspec.Struct, frozen=True, kw_only=True):
    """The base class of step arguments, which must be small and serializable as JSON."""


class StepKind[A: Arguments](msgspec.Struct, frozen=True):
    """Describes one kind of step.

    Only an `undoable` step may run before the changes are committed. `timeout_s` limits one run on
    the peer. A `traceless` step only reads, so it needs no undo and an offline peer cannot delay
    the rollback. A step that runs only `once` is not repeated after a later step's walk of a brick.

    `missed` and `left` are messages for the user. `missed` describes the peer's state while the
    step has not been done, and `left` while it has not been undone. In both, `{name}` is replaced
    with the step's argument of that name.
    """

    name: str
    arguments: type[A]
    undoable: bool = False
    timeout_s: float = 60.0
    traceless: bool = False
    missed: str = ""
    left: str = ""
    once: bool = False

    def at(self, peer_id: str, arguments: A, *, must: bool = True) -> Step:
        return Step(self.name, peer_id, msgspec.to_builtins(arguments), must)


class Step(msgspec.Struct, frozen=True, array_like=True):
    """A step to run on a peer.

    If `must` is False, an unreachable peer is skipped and catches up later.
    """

    kind: str
    peer_id: str
    arguments: dict[str, Any]
    must: bool = True


Barrier = tuple[Step, ...]
"""Steps that may run concurrently. The next barrier starts when all of them have finished."""


class Change(msgspec.Struct, frozen=True, array_like=True):
    """Stores `record` (a JSON object) under `key`, or deletes the key if `record` is None.

    `facts_from` is the index of a `before` step, counted across all barriers. The facts that this
    step returns are merged into the record.
    """

    key: str
    record: dict[str, Any] | None = None
    facts_from: int = -1


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """The locks, steps and changes of one command. The module docstring gives their order.

    `result` identifies the command's subject for the response, such as {"volume": "v1"}. `last`
    holds changes for the final commit, after the `after` steps. For example, clients learn of new
    bricks only once those bricks are running. `hook` selects the hook scripts that run before and
    after the command. `event` adds data that the request does not contain to the command's event.
    Its entry `previous` describes the values that the command replaces, for the audit trail.
    `concerns` holds the remarks and harms that follow from the command's own arguments.
    """

    locks: tuple[str, ...] = ()
    claims: tuple[Change, ...] = ()
    before: tuple[Barrier, ...] = ()
    changes: tuple[Change, ...] = ()
    after: tuple[Barrier, ...] = ()
    last: tuple[Change, ...] = ()
    result: dict[str, Any] = {}
    hook: Hook | None = None
    event: dict[str, str] = {}
    concerns: tuple[Concern, ...] = ()

    def check(self) -> None:
        """Assert the invariants of a plan. The engine and the tests call this on every plan."""
        count = sum(len(b) for b in self.before)
        assert all(c.facts_from < count for c in self.changes), (
            "internal error: a change uses facts from a step that does not exist"
        )
        assert self.after or not self.last, (
            "internal error: a plan with `last` changes needs `after` steps"
        )
        assert all(c.facts_from == -1 for c in self.last), (
            "internal error: a plan's `last` change cannot use facts from a step"
        )
        assert not self.claims or self.locks, (
            "internal error: a plan has claims without a lock, so they could be left behind"
        )
        assert len({c.key for c in self.changes}) == len(self.changes), (
            "internal error: a plan changes a key twice"
        )
        for claim in self.claims:
            assert claim.record is not None and claim.facts_from == -1, (
                "internal error: a plan's claim must be a plain put that uses no facts from a step"
            )


class Ids(msgspec.Struct, frozen=True):
    """Supplies randomness and time to a plan, so that planning stays pure.

    `uuid()` returns a new id. `now` is the initiator's clock in epoch seconds.
    """

    uuid: Callable[[], str]
    now: float


class Route(msgspec.Struct, frozen=True):
    """The REST endpoint of a command.

    Each `{field}` in the path is a field of the request. The other fields come from the JSON body.
    `internal` lists the request fields that the daemon fills in and clients must not send.

    `reply` selects the response body: "volume" (VolumeInfo), "peer", "peers", "job", "options" (the
    global options), "voters", "transaction", "device", "user" (a user and its new secret) or
    "none". With status 201, a Location header points to the new object.
    """

    method: str
    path: str
    status: int = 200
    reply: str = "none"
    internal: tuple[str, ...] = ()


class Command[Q](msgspec.Struct, frozen=True, kw_only=True):
    """The definition of a command. Each one has its own module in gd2raft/commands.

    `role` is the role required to run it, where None means admin. For `scope`, see core/users.py.

    Every finished command is recorded as an event. `event` is its name, and defaults to the name of
    the command in upper case. `audited` lists the fields of the request that the event shows. Never
    list a field that can hold a secret. `failed_event` is the name for a run that was undone, and
    defaults to `event` followed by "_FAILED".

    `force_accepts` lists the harms that the request's `force` accepts (core/guards/consent.py).
    `reserved` says what a request does that an operator of only that volume may not, or returns "".
    """

    name: str
    request: type[Q]
    plan: Callable[[View, Any, Ids], Plan]
    route: Route
    summary: str = ""
    role: Role | None = None
    scope: Scope = ""
    event: str = ""
    failed_event: str = ""
    audited: tuple[str, ...] = ()
    force_accepts: tuple[str, ...] = ()
    reserved: Callable[[model.View, Any], str] | None = None


class Request(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, rename="kebab"
):
    """The base class of requests.

    Requests are immutable, use GlusterD2's kebab-case field names and reject unknown fields.
    """

    def check_body(self) -> None:
        """Validate the request on its own, before any lookup is made for it.

        Raise Refused if the request is invalid.
        """


class View(model.View):
    """The state as a plan reads it.

    The view records every key that is read, so that the commit can require that none has changed.
    """

    def __init__(
        self,
        reader: model.Reader,
        cache: model.Cache | None = None,
        *,
        online: frozenset[str] = frozenset(),
        options: Any = None,
        initiator: str = "",
        resolved: Mapping[str, Sequence[str]] | None = None,
        changed_keys: model.ChangedKeys = lambda _prefix, _revision: None,
    ) -> None:
        self._recorder = _Recorder(reader)
        super().__init__(self._recorder, cache, here=initiator, resolved=resolved)
        self.online = online
        """The ids of the peers that the leader sees online. This is not replicated state."""
        self.initiator = initiator
        """The id of the peer that received the request."""
        self.options = options
        """The option table (core.volumes.options.OptionTable)."""
        self._unrecorded = model.View(reader, self.cache, changed_keys=changed_keys)

    def brick_index(self, peer_id: str) -> BrickIndex:
        """Record only the guard key, which covers all claims that an update of the index reads."""
        self.reader.get(model.brick_prefix(peer_id)[:-1])
        return self._unrecorded.brick_index(peer_id)

    @property
    def glance(self) -> model.View:
        """Return a view of the same state that does not record reads, for scanning many keys.

        Values read through it may change before the commit. Read anything that the plan depends on
        again through the recording view.
        """
        return model.View(self._recorder.plain, self.cache)

    @property
    def expectations(self) -> tuple[Expect, ...]:
        return tuple(Expect(key, modified) for key, modified in self._recorder.seen.items())


class _Recorder:
    def __init__(self, reader: model.Reader) -> None:
        self.plain = reader
        self.seen: dict[str, int] = {}

    def get(self, key: str) -> Versioned | None:
        item = self.plain.get(key)
        self.seen.setdefault(key, item.modified if item else ABSENT)
        return item

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        guard = model.guard_of(prefix + "x")
        assert guard is not None, (
            f"internal error: key prefix {prefix!r} has no guard key, so a plan cannot list it"
        )
        self.get(guard)
        return self.plain.list(prefix, after=after, limit=limit)


def make_commit(
    reader: model.Reader, expect: tuple[Expect, ...], changes: tuple[Change, ...]
) -> Commit:
    """Build a commit that makes the changes and writes their guard keys."""
    puts: dict[str, bytes] = {}
    deletes: list[str] = []
    for change in changes:
        if change.record is None:
            deletes.append(change.key)
        else:
            puts[change.key] = msgspec.json.encode(change.record, order="deterministic")
        if (guard := model.guard_of(change.key)) is not None:
            puts[guard] = b"1"
    return Commit(
        expect,
        tuple(Put(k, v) for k, v in puts.items()),
        tuple(k for k in deletes if reader.get(k) is not None),
    )


def put(view: model.View, key: str, record: model.Record, *, facts_from: int = -1) -> Change:
    """Return a change that writes `record`, preserving unknown fields of the stored value."""
    old = view.reader.get(key)
    return Change(
        key, msgspec.json.decode(model.dump(record, old.value if old else None)), facts_from
    )


def delete(key: str) -> Change:
    return Change(key)
