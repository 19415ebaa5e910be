"""The requests that a brick's worker answers, and its replies."""

import msgspec

from gd2raft.core.copies.entries import Entry
from gd2raft.sunrpc.brick_access import Lock, Login

CHANGED = "the file was renamed or replaced while it was being examined"
BATCH_BYTES_MAX = 256 << 10


class Setup(msgspec.Struct, frozen=True, kw_only=True):
    """The brick that a worker serves. `login` and `pid` describe its process, if it has one.

    `granular` means that self-heal heals only those names of a directory that it has on record.
    `usual_hashes` means that no option changes the hash of a name, and `trusts_layouts` that the
    volume has several sets and uses `cluster.lookup-optimize`.
    """

    path: str
    dispersed: bool = False
    login: Login | None = None
    pid: int = 0
    usage_version: int = 0
    granular: bool = False
    usual_hashes: bool = True
    trusts_layouts: bool = False


class Request(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """A request with `locked` fails as busy unless the worker has held its locks without a break."""

    locked: bool = False


class ListPage(Request, frozen=True, kw_only=True):
    """Returns the Page of `top` and its contents that follows the path `after`.

    Files that have changed after the time `changed_since` are listed as recent, unless it is 0.
    With `names_only`, it lists the names directly in `top`, and reads none of their files. Only
    the names in the root have a type.
    """

    top: str = "/"
    after: str = ""
    deep: bool = False
    changed_since: float = 0.0
    names_only: bool = False


class Page(msgspec.Struct, frozen=True, kw_only=True):
    """`more` means that further entries follow. `errors` describes what could not be read.

    `recent` has the positions of the recent files in `entries`. `ahead_path` is the file whose
    change time lies furthest in the future, if any does, and `ahead_s` says how far.
    """

    entries: list[Entry] = []
    more: bool = False
    fraction: float = 0.0
    bytes_read: int = 0
    errors: list[str] = []
    recent: list[int] = []
    ahead_s: float = 0.0
    ahead_path: str = ""


class LookAt(Request, frozen=True, kw_only=True):
    """Returns a Look for each path, or with `gfid` for that file, whatever its name is."""

    paths: list[str]
    deep: bool = False
    gfid: str = ""


class Digest(Request, frozen=True, kw_only=True):
    """Returns the Digests of consecutive ranges."""

    gfid: str
    path: str
    offset: int
    count: int = 1


class Digests(msgspec.Struct, frozen=True):
    """`hole_end` is where the hole ends that follows the ranges, or 0 if that is unknown."""

    values: list[str]
    bytes_read: int
    hole_end: int = 0


class Cut(Request, frozen=True, kw_only=True):
    """Cuts a range at `ends`, and returns a Piece for each part that the file has whole."""

    gfid: str
    path: str
    offset: int
    ends: list[int]


class Sum(Request, frozen=True, kw_only=True):
    """Continues the SHA-256 of a whole file, and returns a Summed. Repeat it until that is done."""

    gfid: str
    path: str
    restart: bool


class Read(Request, frozen=True, kw_only=True):
    """Returns the bytes of one range of a file that has no gfid."""

    path: str
    offset: int


class Describe(Request, frozen=True, kw_only=True):
    """Returns the Attributes of a copy."""

    gfid: str
    path: str


class Attributes(msgspec.Struct, frozen=True, kw_only=True):
    """What another brick needs to make a copy of a file, apart from its data."""

    mode: int
    uid: int
    gid: int
    size: int = 0
    device: int = 0
    times_ns: tuple[int, int] = (0, 0)
    link_target: bytes = b""
    extended: dict[str, bytes] = {}


class Resolve(Request, frozen=True, kw_only=True):
    """Returns a Resolved for each of the gfids that the brick has."""

    gfids: list[str]


class Resolved(msgspec.Struct, frozen=True):
    """`path` is empty if it is unknown. A file that is not `named` exists only in .glusterfs.

    entries: The names that GlusterFS has recorded, each as its directory's gfid, a slash and a name.
    deleting: While a client is to remove the file's shards, when their directory last changed.
    """

    named: bool
    path: str = ""
    entries: tuple[str, ...] = ()
    is_file: bool = False
    deleting: int = 0


class ListNameless(Request, frozen=True, kw_only=True):
    """Returns the Nameless among self-heal's entries, or with `everything` among all files."""

    after: str = ""
    everything: bool = False


class Nameless(msgspec.Struct, frozen=True):
    """`after` continues the search, and is empty at the end."""

    gfids: list[str]
    after: str = ""
    examined: int = 0


class Count(Request, frozen=True, kw_only=True):
    """Returns by how much quota's counts of a directory are wrong, or "". `correct` corrects them."""

    path: str
    correct: bool = False


class Acquire(Request, frozen=True, kw_only=True):
    lock: Lock


class AcquireFree(Request, frozen=True, kw_only=True):
    """Takes those locks that nobody holds, and returns the others."""

    locks: list[Lock]


class Batch(Request, frozen=True, kw_only=True):
    """Returns a Reply for each of the first requests. The others have not been carried out."""

    requests: list[msgspec.Raw]


class Release(Request, frozen=True, kw_only=True):
    pass


class Mark(Request, frozen=True, kw_only=True):
    """Adds to the counters of self-heal through the brick process."""

    gfid: str
    deltas: dict[str, list[int]]


class Change(Request, frozen=True, kw_only=True):
    """Changes the brick's disk (see changes.py), and returns the other names of a removed file.

    kept: The directory for what it replaces. `last` and `owner` are recorded there.
    inode: What `path` must lead to, or 0 if it must not exist.
    stale: Whether a new copy waits for self-heal, instead of being complete.
    wanted: Whether other bricks have a removed file under another name, so that its data stays.
    expendable: Whether a shard may be deleted if the brick has no room to keep it.
    """

    action: str
    kept: str
    path: str = ""
    gfid: str = ""
    inode: int = 0
    offset: int = 0
    last: bool = False
    owner: str = ""
    stale: bool = False
    wanted: bool = False
    expendable: bool = False
    attributes: Attributes | None = None


AnyRequest = (
    ListPage
    | LookAt
    | Digest
    | Cut
    | Sum
    | Read
    | Describe
    | Resolve
    | ListNameless
    | Count
    | Acquire
    | AcquireFree
    | Batch
    | Release
    | Mark
    | Change
)


class Reply(msgspec.Struct, frozen=True, omit_defaults=True):
    """`busy` means that the request may succeed later, and `offline` that the brick is down."""

    value: msgspec.Raw = msgspec.Raw(b"null")
    error: str = ""
    busy: bool = False
    offline: bool = False


class Busy(Exception):
    """A lock was not granted or was lost, or a client is using the file."""


class Impossible(Exception):
    """The request cannot be carried out. The text says why."""
