"""The records behind the heketi endpoints: asynchronous operations and heketi-only settings.

An Operation is what a client polls at /queue/ID. It is stored in the replicated state, so that any
peer can answer and another peer can finish it if its `driver` dies. Each of its commands has an
idempotency key derived from the operation's id (rest/heketi/work.py), so a repeated command takes
effect only once.

Keys:
    heketi/settings         Settings
    heketi/operations/ID    Operation
"""

import enum
import re
import uuid
from typing import Any

from gd2raft.core import model
from gd2raft.core.model import Record

SETTINGS = "heketi/settings"
OPERATIONS = "heketi/operations/"
STORAGE = "heketi.storage"
"""The key in a peer's metadata for the host name that its heketi topology gives to clients."""
KEPT_S = 3600.0
"""How long the outcome of an operation remains available."""
KEPT_MAX = 1000
"""The most outcomes that are kept. The oldest are deleted first."""
ERROR_CHARS_MAX = 4000


class Outcome(enum.Enum):
    PENDING = "pending"
    DONE = "done"
    FAILED = "failed"


class Mode(enum.Enum):
    """In read-only mode, the heketi endpoints can change only the mode. /v1 is not affected."""

    NORMAL = "normal"
    READ_ONLY = "read-only"


class Settings(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The heketi settings. `file` and `block` are the flags of heketi's cluster."""

    file: bool = True
    block: bool = False
    mode: Mode = Mode.NORMAL


class Operation(Record, frozen=True, kw_only=True, omit_defaults=True):
    """An asynchronous heketi operation.

    `kind` names an operation in rest/heketi/operations.py, and `request` holds its arguments.
    `driver` is the id of the peer that runs it. `location` is the URL path of what it created, if
    anything. `error` explains a failure. Times are in epoch seconds by the driver's clock.
    """

    id: str
    kind: str
    request: dict[str, Any]
    driver: str
    started: float
    outcome: Outcome = Outcome.PENDING
    location: str = ""
    error: str = ""
    ended: float = 0.0


def operation_key(operation_id: str) -> str:
    return f"{OPERATIONS}{operation_id}"


def operation(view: model.View, operation_id: str) -> Operation | None:
    return model.read(view.reader, operation_key(operation_id), Operation)


def operations(view: model.View) -> list[Operation]:
    """Return all operations, sorted by id."""
    return model.read_all(view.reader, OPERATIONS, Operation)


def settings(view: model.View) -> Settings:
    return model.read(view.reader, SETTINGS, Settings) or Settings()


def outlived(found: list[Operation], now: float) -> list[Operation]:
    """Return the finished operations that should be deleted.

    >>> old = Operation(id="a", kind="k", request={}, driver="p", started=0.0, outcome=Outcome.DONE, ended=1.0)
    >>> [o.id for o in outlived([old], now=10.0)], [o.id for o in outlived([old], now=1.0 + KEPT_S)]
    ([], ['a'])
    """
    ended = sorted((o for o in found if o.outcome is not Outcome.PENDING), key=lambda o: o.ended)
    beyond = max(0, len(ended) - KEPT_MAX)
    return [o for i, o in enumerate(ended) if i < beyond or now - o.ended >= KEPT_S]


def uuid_of(identity: str) -> str:
    """Convert a heketi id to a UUID, or return "" if it is malformed.

    >>> uuid_of("8F1274b3fe824b68abd1f5ce10f68c2b"), uuid_of("8f12")
    ('8f1274b3-fe82-4b68-abd1-f5ce10f68c2b', '')
    """
    if not re.fullmatch(r"[A-Fa-f0-9]{32}", identity):
        return ""
    return str(uuid.UUID(identity))


def zones(names: dict[str, str]) -> dict[str, int]:
    """Convert each peer's zone to a heketi zone, which is a number from 1.

    `names` maps each peer's id to its zone, or to the id itself if it has none. Numeric zones keep
    their number. The others are sorted by name and numbered above the highest numeric zone.

    >>> zones({"a": "2", "b": "rack-b", "c": "rack-a", "d": "rack-a"})
    {'a': 2, 'b': 4, 'c': 3, 'd': 3}
    """
    numbers = {name: int(name) for name in names.values() if re.fullmatch(r"[1-9][0-9]{0,8}", name)}
    highest = max(numbers.values(), default=0)
    others = {
        name: highest + i for i, name in enumerate(sorted(set(names.values()) - numbers.keys()), 1)
    }
    return {peer: numbers.get(name) or others[name] for peer, name in names.items()}
