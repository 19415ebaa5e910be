"""The names, arguments and replies of the built-in queries that lower layers send.

Peers of different versions exchange these, so only ever add fields, and make them optional. A reply
about bricks maps each brick's id to its facts, or to {"error": reason}.
"""

from typing import Annotated, Any, Literal, NotRequired, TypedDict

import msgspec

from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.monitoring.clients import client_reports, throughput
from gd2raft.queries.kind import QueryKind

Details = dict[str, Any]
"""What a brick's process reports, with the keys that its version of GlusterFS uses."""


class Nothing(TypedDict):
    pass


# The bricks' processes


class StatusWanted(TypedDict):
    of: str


class ProfileWanted(TypedDict):
    """The suffix `-peek` leaves the current interval running."""

    option: str


TopWanted = TypedDict(
    "TopWanted",
    {
        "of": str,
        "count": int,
        "block-bytes": NotRequired[int],
        "blocks": NotRequired[int],
        "bricks": NotRequired[list[str]],
    },
)
"""For `read-perf` and `write-perf`, the optional fields describe a measurement on those bricks."""


class History(TypedDict, total=False):
    """Each slot is its number and the fields of a throughput.Load."""

    slots: list[tuple[int, tuple[float, ...]]]
    error: str


BRICK_STATUS = QueryKind("brick-status", StatusWanted, dict[str, Details])
PROFILE = QueryKind("profile", ProfileWanted, dict[str, Details])
TOP = QueryKind("top", TopWanted, dict[str, Details])
HISTORY = QueryKind(throughput.ASK, Nothing, dict[str, History])


# Self-heal


class EntryCount(TypedDict, total=False):
    """The number of changes that other copies may be missing, and whether a crash has cut one off."""

    entries: int
    interrupted: bool
    error: str


class Crawls(TypedDict, total=False):
    crawls: list[dict[str, str]]
    error: str


class HealWanted(TypedDict):
    """`type` is "index" or "full". `sets` has the numbers of the subvolumes by healing peer."""

    type: str
    sets: dict[str, list[int]]


class HealLaunched(TypedDict, total=False):
    output: dict[str, str]


class MarksWanted(TypedDict):
    """`set` is the number of a subvolume.

    `gfids` selects the fragments, and defaults to the root and the first entries of the index.
    `bricks` gives the ids of the bricks to look for on the peer's disks, and defaults to its own.
    Queries with the same `search` id read successive pages of the index.
    """

    set: int
    gfids: NotRequired[list[str]]
    bricks: NotRequired[list[str]]
    search: NotRequired[str]


class ListingWanted(TypedDict):
    """`of` is "" for all entries, "info-summary" or "split-brain-info".

    With `to_end`, glfsheal has no deadline for as long as it makes progress.
    """

    of: str
    to_end: NotRequired[bool]


class PendingEntry(TypedDict):
    path: str
    state: Literal["heal-pending", "split-brain", "possibly-healing"]


PendingOnBrick = TypedDict(
    "PendingOnBrick",
    {
        "brick": str,
        "connected": bool,
        "status": str,
        "entries": list[PendingEntry],
        "total-entries": NotRequired[int | None],
        "heal-pending": NotRequired[int | None],
        "split-brain": NotRequired[int | None],
        "possibly-healing": NotRequired[int | None],
    },
)


class HealListing(TypedDict):
    """`late` means that glfsheal timed out, so only the bricks that it reached are listed.

    The last of them has no status if it was still being examined.
    """

    bricks: list[PendingOnBrick]
    late: NotRequired[bool]


class GlfshealArguments(TypedDict):
    words: list[str]
    to_end: NotRequired[bool]


class GlfshealResult(TypedDict):
    done: bool
    message: str


class FileWanted(TypedDict):
    """`file` is a path in the volume, or gfid:ID."""

    file: str


HEAL_COUNT = QueryKind("heal-count", Nothing, dict[str, EntryCount])
HEAL_STATISTICS = QueryKind("heal-statistics", Nothing, dict[str, Crawls])
HEAL_LAUNCH = QueryKind("heal-launch", HealWanted, HealLaunched)
HEAL_MARKS = QueryKind("heal-marks", MarksWanted, dict[str, Marks])
HEAL_INFO = QueryKind("heal-info", ListingWanted, HealListing)
HEAL_SETTLE = QueryKind("heal-settle", GlfshealArguments, GlfshealResult)
MODIFIED = QueryKind("modified", FileWanted, dict[str, int])


# Services, statedumps, locks and logs


class Service(TypedDict):
    name: str
    online: bool
    pid: int
    port: NotRequired[int]


class Services(TypedDict):
    """`inherited` means that the peer was taken over from glusterd, which runs them on all peers."""

    services: list[Service]
    inherited: NotRequired[bool]


class DumpWanted(TypedDict):
    """`what` lists any of bricks, shd and quotad. `sections` selects parts of the state."""

    what: list[str]
    sections: NotRequired[list[str]]


class Dump(TypedDict):
    key: str
    pid: int


class Dumps(TypedDict):
    dumps: list[Dump]
    folder: str


class DumpedClient(msgspec.Struct, frozen=True):
    host: str
    pid: Annotated[int, msgspec.Meta(gt=0, lt=1 << 31)]


class ClientsNotified(TypedDict):
    """`asked` is the number of the host's connections that received the request."""

    asked: int


class LocksWanted(TypedDict):
    """`key` is the extended attribute that encodes the command."""

    path: str
    key: str


class LocksCleared(TypedDict, total=False):
    lines: list[str]
    missing: bool


class BricksWanted(TypedDict):
    bricks: list[str]


class Rotation(TypedDict, total=False):
    """`kept` is the new name of the former log."""

    log: str
    kept: str
    error: str


class ProcessSharing(TypedDict):
    shared: bool


PROCESS_SHARING = QueryKind("process-sharing", Nothing, ProcessSharing)
SERVICES = QueryKind("services", Nothing, Services)
STATEDUMP = QueryKind("statedump", DumpWanted, Dumps)
CLIENT_REPORT = QueryKind("client-report", client_reports.Wanted, client_reports.Report)
CLIENT_STATEDUMP = QueryKind("client-statedump", DumpedClient, ClientsNotified)
CLEAR_LOCKS = QueryKind("clear-locks", LocksWanted, LocksCleared)
ROTATE_LOGS = QueryKind("rotate-logs", BricksWanted, dict[str, Rotation])
