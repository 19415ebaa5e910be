"""The replicated state machine: an ordered key-value map with revisions.

Its behaviour must stay the same in every release. The only way to change the map is an atomic
`Commit` (expect, put, delete). Replicas that apply the same operations in the same order hold the
same items, revisions and sessions, whatever their version. `apply` depends only on the state and
the operation. It knows nothing about the meaning of keys, the time or the caller.

Sessions make each operation apply exactly once. An operation without a commit opens a session, and
later operations carry the session and a sequence number. A repeated sequence number returns the
stored answer and changes nothing. With `acked`, the client reports the sequence number up to which
it needs no more answers, so a session stores answers only for operations in flight.

If there are too many sessions, the least recently used one is dropped and its operations are
refused. The outcome of its unanswered operations is then reported as unknown.
"""

from bisect import bisect_left, insort
from collections.abc import Sequence
from typing import Literal

import msgspec

KEY_BYTES_MAX = 8 * 1024
VALUE_BYTES_MAX = 256 * 1024
COMMIT_ITEMS_MAX = 8192
COMMIT_BYTES_MAX = 1024 * 1024
SESSIONS_MAX = 4096
ANSWERS_PER_SESSION_MAX = 4096

# The structs below use gc=False. They hold only immutable values and cannot be part of a cycle, so
# the garbage collector need not track them.

ABSENT = 0
"""The value of `Expect.modified` that requires the key not to exist."""


class Versioned(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A value with the revisions at which its key was created and last modified."""

    value: bytes
    created: int
    modified: int


class Expect(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Requires that `key` was last modified at this revision, or does not exist if it is ABSENT."""

    key: str
    modified: int


class Put(msgspec.Struct, frozen=True, array_like=True, gc=False):
    key: str
    value: bytes


class Commit(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """An atomic change. If every expectation holds, all deletes and puts happen at one revision.

    A commit must not change a key twice.
    """

    expect: tuple[Expect, ...] = ()
    put: tuple[Put, ...] = ()
    delete: tuple[str, ...] = ()


class Operation(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The payload of a log entry.

    An operation without a `commit` opens the session. One without a `session` is not deduplicated.
    """

    session: str = ""
    sequence: int = 0
    acked: int = 0
    commit: Commit | None = None


Outcome = Literal["done", "conflict", "no-session", "forgotten"]


class Result(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The result of an operation, which is the same on every replica.

    done: The change was made at `revision`.
    conflict: Nothing changed. `moved` lists the keys whose expectation failed.
    no-session: The session was never opened or has been dropped.
    forgotten: The answer for this sequence number is no longer stored.
    """

    outcome: Outcome
    revision: int
    moved: tuple[str, ...] = ()


class Event(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A change to one key. `value` is None if the key was deleted."""

    revision: int
    key: str
    value: bytes | None


class Session(msgspec.Struct):
    """The answers that a session's client may still request.

    `used` is the value of the apply counter at the session's last operation.
    """

    used: int
    acked: int = 0
    answers: dict[int, Result] = {}


class TooLarge(ValueError):
    """A commit exceeds the limits. This is raised before it is proposed, never by `apply`."""


def check_limits(commit: Commit) -> None:
    """Raise TooLarge if the commit exceeds a limit, or ValueError if it changes a key twice."""
    items = len(commit.expect) + len(commit.put) + len(commit.delete)
    if items > COMMIT_ITEMS_MAX:
        raise TooLarge(
            f"the change is too large to store: its commit has {items} items, but the limit is "
            f"{COMMIT_ITEMS_MAX}; split the request into smaller ones"
        )
    size = 0
    for put in commit.put:
        if len(put.value) > VALUE_BYTES_MAX:
            raise TooLarge(
                f"the change is too large to store: the record {put.key!r} has {len(put.value)} "
                f"bytes, but the limit is {VALUE_BYTES_MAX}; use fewer or shorter values"
            )
        size += len(put.value)
    for key in (*[p.key for p in commit.put], *commit.delete, *[e.key for e in commit.expect]):
        length = len(key.encode())
        if not 0 < length <= KEY_BYTES_MAX:
            raise TooLarge(
                f"cannot store a record, because its name has {length} bytes and must have 1 to "
                f"{KEY_BYTES_MAX}; use a shorter name or path"
            )
        size += length
    if size > COMMIT_BYTES_MAX:
        raise TooLarge(
            f"the change is too large to store: the commit has {size} bytes, but the limit is "
            f"{COMMIT_BYTES_MAX}; split the request into smaller ones"
        )
    changed = [p.key for p in commit.put] + list(commit.delete)
    if len(set(changed)) != len(changed):
        raise ValueError("internal error: a commit changes a key twice")


def past(prefix: str) -> str:
    """Return the smallest string that is greater than every string starting with `prefix`.

    `prefix` must not be empty or end with the highest code point.

    >>> past("volumes/")
    'volumes0'
    """
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


FEW_KEYS = 8
"""Up to this many added or removed keys are applied one by one, without sorting the whole index."""

_Keys = list[str]  # Inside the classes, `list` is the name of a method.
_Events = list[Event]


class Items:
    """An ordered map from keys to versioned values. The caller assigns the revisions.

    The sorted index is updated lazily, because most peers apply many changes and rarely list keys.
    A listing therefore changes the index, and is not safe in a second thread (see store/listing.py).
    """

    def __init__(self, items: dict[str, Versioned] | None = None) -> None:
        self.by_key: dict[str, Versioned] = dict(items or {})
        self._keys = sorted(self.by_key)
        self._came: dict[str, None] = {}  # Added keys that are not yet in _keys.
        self._went: set[str] = set()  # Removed keys that are still in _keys.

    def get(self, key: str) -> Versioned | None:
        return self.by_key.get(key)

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        """Return up to `limit` items under `prefix` in key order, starting after the key `after`."""
        keys, by_key = self._sorted_keys(), self.by_key
        start = bisect_left(keys, after + "\0" if after >= prefix else prefix)
        stop = bisect_left(keys, past(prefix), start) if prefix else len(keys)
        if limit is not None:
            stop = min(stop, start + limit)
        return [(key, by_key[key]) for key in keys[start:stop]]

    def put(self, key: str, item: Versioned) -> None:
        if key not in self.by_key:
            if key in self._went:
                self._went.remove(key)
            else:
                self._came[key] = None
        self.by_key[key] = item

    def remove(self, key: str) -> bool:
        """Remove a key and return whether it existed."""
        if self.by_key.pop(key, None) is None:
            return False
        if key in self._came:
            del self._came[key]
        else:
            self._went.add(key)
        return True

    def copy(self) -> Items:
        """Return a copy whose index is sorted, so that reading it is safe in several threads."""
        copy = Items()
        copy.by_key = self.by_key.copy()
        copy._keys = self._sorted_keys().copy()
        return copy

    def _sorted_keys(self) -> _Keys:
        keys, came, went = self._keys, self._came, self._went
        if not came and not went:
            return keys
        if len(came) + len(went) > FEW_KEYS:
            if went:
                keys[:] = [key for key in keys if key not in went]
            keys += came
            keys.sort()  # This is fast because the list is almost sorted.
        else:
            for key in went:
                del keys[bisect_left(keys, key)]
            for key in came:
                insort(keys, key)
        came.clear()
        went.clear()
        return keys

    def __len__(self) -> int:
        return len(self.by_key)

    def check(self) -> None:
        assert self._sorted_keys() == sorted(self.by_key), (
            "internal error: the store's key index differs from its items"
        )


class KeyValueState:
    """The state machine.

    >>> state = KeyValueState()
    >>> result, events = state.apply(Operation(commit=Commit(put=(Put("a", b"1"),))))
    >>> result.revision, state.get("a").value
    (1, b'1')
    """

    def __init__(self) -> None:
        self.revision = 0
        self._items = Items()
        self._sessions: dict[str, Session] = {}
        self._applied = 0  # The number of applied operations, used as the clock for session expiry.

    # reading

    @property
    def items(self) -> Items:
        return self._items

    def get(self, key: str) -> Versioned | None:
        return self._items.by_key.get(key)

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        """Return up to `limit` items under `prefix` in key order, starting after the key `after`."""
        return self._items.list(prefix, after=after, limit=limit)

    def __len__(self) -> int:
        return len(self._items)

    # changing

    def apply(self, operation: Operation) -> tuple[Result, Sequence[Event]]:
        """Apply one committed operation. Never raises for any decodable operation."""
        events: _Events = []
        return self.apply_into(events, operation), events

    def apply_into(self, events: _Events, operation: Operation) -> Result:
        """Apply one committed operation and append its changes to `events`.

        Every peer runs this for every change, so it avoids unnecessary function calls.
        """
        self._applied = applied = self._applied + 1
        name, commit = operation.session, operation.commit
        if not name:
            return (
                self._commit(commit, events)
                if commit is not None
                else Result("done", self.revision)
            )
        session = self._sessions.get(name)
        if commit is None:
            if session is None:
                self._open(name)
            return Result("done", self.revision)
        if session is None:
            return Result("no-session", self.revision)
        session.used = applied
        answers, acked, sequence = session.answers, operation.acked, operation.sequence
        if (remembered := answers.get(sequence)) is not None:
            return remembered
        if sequence <= session.acked:
            return Result("forgotten", self.revision)
        if len(answers) == 1 and acked in answers:  # The client sends one operation at a time.
            answers.clear()
            session.acked = acked
        elif acked == session.acked + 1 and len(answers) < ANSWERS_PER_SESSION_MAX:
            answers.pop(acked, None)  # The client sends one new operation for each answer.
            session.acked = acked
        elif acked > session.acked or len(answers) >= ANSWERS_PER_SESSION_MAX:
            self._forget_answers(session, acked)
        result = self._commit(commit, events)
        if sequence > acked:  # Otherwise the client has declared that it needs no answer.
            answers[sequence] = result
        return result

    def _open(self, name: str) -> None:
        if len(self._sessions) >= SESSIONS_MAX:
            del self._sessions[min(self._sessions, key=lambda n: self._sessions[n].used)]
        self._sessions[name] = Session(used=self._applied, answers={})

    @staticmethod
    def _forget_answers(session: Session, acked: int) -> None:
        if acked > session.acked:
            # Iterate over the acknowledged range or the stored answers, whichever is shorter.
            few = acked - session.acked <= len(session.answers)
            for sequence in (
                range(session.acked + 1, acked + 1)
                if few
                else [s for s in session.answers if s <= acked]
            ):
                session.answers.pop(sequence, None)
            session.acked = acked
        while len(session.answers) >= ANSWERS_PER_SESSION_MAX:
            oldest = min(session.answers)
            del session.answers[oldest]
            session.acked = max(session.acked, oldest)

    def _commit(self, commit: Commit, events: _Events) -> Result:
        items, by_key = self._items, self._items.by_key
        known = by_key.get
        for expected in commit.expect:
            item = known(expected.key)
            if (ABSENT if item is None else item.modified) != expected.modified:
                return Result("conflict", self.revision, self._moved(commit.expect))
        self.revision = revision = self.revision + 1
        for key in commit.delete:
            if items.remove(key):
                events.append(Event(revision, key, None))
        for put in commit.put:
            key, value = put.key, put.value
            if (old := known(key)) is None:
                items.put(key, Versioned(value, revision, revision))
            else:
                by_key[key] = Versioned(value, old.created, revision)
            events.append(Event(revision, key, value))
        return Result("done", revision)

    def _moved(self, expect: Sequence[Expect]) -> tuple[str, ...]:
        """Return the keys whose expectation fails."""
        known = self.get
        return tuple(
            [
                e.key
                for e in expect
                if (item.modified if (item := known(e.key)) is not None else ABSENT) != e.modified
            ]
        )

    # snapshots

    def freeze(self) -> Frozen:
        """Return a consistent copy of the state that later changes do not affect.

        Values are immutable, so a cheap shallow copy is enough.
        """
        sessions = [
            (name, s.used, s.acked, list(s.answers.items())) for name, s in self._sessions.items()
        ]
        return Frozen(self.revision, self._applied, dict(self._items.by_key), sessions)

    @classmethod
    def thaw(cls, frozen: Frozen) -> KeyValueState:
        state = cls()
        state.revision, state._applied = frozen.revision, frozen.applied
        state._items = Items(frozen.items)
        state._sessions = {
            name: Session(used, acked, dict(answers))
            for name, used, acked, answers in frozen.sessions
        }
        state.check()
        return state

    def check(self) -> None:
        """Assert that the index matches the items, revisions are ordered and sessions fit limits."""
        self._items.check()
        for key, item in self._items.by_key.items():
            assert 0 < item.created <= item.modified <= self.revision, (
                f"internal error: revisions of {key!r} out of order: {item}"
            )
        assert len(self._sessions) <= SESSIONS_MAX, (
            "internal error: the store has too many sessions"
        )
        for name, session in self._sessions.items():
            assert len(session.answers) <= ANSWERS_PER_SESSION_MAX, (
                f"internal error: store session {name!r} remembers too many answers"
            )


class Frozen(msgspec.Struct, frozen=True, array_like=True):
    """The whole state as data, for a log snapshot."""

    revision: int
    applied: int
    items: dict[str, Versioned]
    sessions: list[tuple[str, int, int, list[tuple[int, Result]]]]
