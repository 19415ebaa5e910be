"""The cluster's configuration as typed records, and the keys they live under.

Values are JSON. A record is read with `load`, written with `dump(record, old)`, which keeps the
keys of the old value that this version of the daemon doesn't know (versions live together). It must
not know who asks or what a command is.

Keys:
    cluster                     Cluster
    peers/ID                    Peer;               guard key: peers
    volumes/NAME                Volume;             guard key: volumes
    bricks/PEER-ID/PATH         BrickClaim;         guard key: bricks/PEER-ID
    options/global              GlobalOptions
    options/groups/NAME         OptionGroup
    locks/NAME                  Lock
    jobs/ID                     core.jobs.Job
    job-results/ID/PEER-ID      core.jobs.Progress
    txn/ID                      core.transaction.Transaction
    results/KEY                 core.transaction.Remembered (Idempotency-Key)
    leftovers/PEER-ID/TXN-ID    core.transaction.Leftover; guard key: leftovers/PEER-ID
    quota/VOLUME/XX             core.quotas.QuotaLimits; guard key: quota
    heketi/...                  core.heketi (what only heketi's endpoints need)
    devices/ID                  core.devices.Device; guard key: devices
    space/DEVICE-ID/BRICK-ID    core.devices.Space; guard key: space/DEVICE-ID
    events/KEY                  core.events.Event
A guard key is touched by every change under its prefix, so that "nothing under this prefix changed"
can be expected.
"""

from __future__ import annotations

import contextlib
import enum
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Literal, NamedTuple, Protocol, TypeVar

import msgspec

from gd2raft.core import addresses
from gd2raft.core.addresses import host_of as host_of
from gd2raft.core.kept import with_unknown_keys
from gd2raft.core.kv import Versioned
from gd2raft.core.paths import upwards
from gd2raft.core.shared import shared

OP_VERSION = 100000
"""The op-version of GlusterFS 10, what this daemon's volfiles are made for."""

OP_VERSION_MIN = 100000
"""The oldest pool that this daemon can join."""

FIRST_OP_VERSION = 100000
"""What records leave out.

It stays for ever, whatever OP_VERSION becomes: on disk, nothing means this.
"""

FIRST_FEATURE_LEVEL = 1
"""Of pools and daemons that don't say one (core.features): those of release 0.1.0."""


class VolumeState(enum.Enum):
    CREATED = "Created"
    STARTED = "Started"
    STOPPED = "Stopped"


VolumeType = Literal["distribute", "replicate", "disperse"]


class SubvolumeType(enum.Enum):
    DISTRIBUTE = "distribute"
    REPLICATE = "replicate"
    DISPERSE = "disperse"


class BrickType(enum.Enum):
    BRICK = "Brick"
    ARBITER = "Arbiter"


class Record(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Base of what is stored. Fields are only ever added, with a default."""


class Cluster(Record, frozen=True, kw_only=True, omit_defaults=True):
    """`voters`: how many peers shall vote, 0: by the size of the pool.

    A voter offline for `replace_after_s` is replaced. `feature_level`: see core.features;
    `upgrade`: whether it rises by itself, is held, or shall rise as soon as all peers follow.
    """

    id: str
    op_version: int = FIRST_OP_VERSION
    voters: int = 0
    replace_after_s: int = 60
    feature_level: int = FIRST_FEATURE_LEVEL
    upgrade: Literal["auto", "hold", "finish"] = "auto"


class Peer(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A machine running the daemon, known by its UUID; addresses may change.

    `addresses` are HOST:PORT of the peer RPC, the first one in use; `client_addresses` HOST:PORT of
    REST and GlusterFS's RPC. `hostname` is the name that the peer was probed by, or has moved to:
    what clients are told as remote-host, where a volume was not made with another of its names
    (Brick.host). `former`: those that it had before, the latest first: its bricks may still run
    under them. `other_names`: more that administrators gave it; `own_names`: names and addresses
    that its machine says it has. `state`, `tags`: of all its devices (core.devices), beside their
    own. `tls_key`: digest of its public key, which makes it a member (peers/standing.py); "" for a
    daemon that is older than TLS.
    """

    id: str
    name: str
    hostname: str
    addresses: tuple[str, ...]
    client_addresses: tuple[str, ...]
    zone: str = ""
    metadata: dict[str, str] = {}
    op_version_max: int = FIRST_OP_VERSION
    op_version_min: int = FIRST_OP_VERSION
    steps: tuple[str, ...] = ()  # that this peer's daemon has, and its version (features.marks)
    hooks: tuple[str, ...] = ()  # operations that this peer has scripts for: start/pre (core.hooks)
    former: tuple[str, ...] = ()
    other_names: tuple[str, ...] = ()
    own_names: tuple[str, ...] = ()
    state: Literal["online", "offline", "failed"] = "online"
    tags: dict[str, str] = {}
    tls_key: str = ""

    def __post_init__(self) -> None:
        """A thousand peers mostly have the same steps and hooks, and each decoded record would have
        copies of its own.
        """
        for name in ("steps", "hooks"):
            msgspec.structs.force_setattr(self, name, shared(getattr(self, name)))


class Brick(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A directory on a peer. `index` is the number in <volume>-client-<index>: it stays with the
    brick for life.

    `reset`: its process is kept away until reset-brick commit, so that its disk can be worked on.
    `device`: id of the device that it was placed on, with `size` bytes (core.devices); "" for a
    folder that somebody named. `host`: the name of its peer that the volume was made with, "" for
    the peer's own one (told_host). `tls`: while its volume changes over (core.volume_tls), what it
    speaks whatever the volume's options say.
    """

    id: str
    peer_id: str
    path: str
    index: int
    type: BrickType = BrickType.BRICK
    decommissioned: bool = False
    reset: bool = False
    device: str = ""
    size: int = 0
    host: str = ""
    tls: Literal["", "on", "off"] = ""


class Sizing(Record, frozen=True, kw_only=True, omit_defaults=True):
    """How a volume that was made by size wants its bricks placed, also those that come later
    (core.placement.Wanted).
    """

    snapshot_factor: float = 1.0
    strict_zones: bool = False
    average_file_bytes: int = 0
    brick_bytes_max: int = 0
    provisioner: str = ""
    device_tags: dict[str, str] = {}
    gid: int = 0  # of the bricks' folders, whose group may write then; 0: root's


class ThinArbiter(Record, frozen=True, kw_only=True, omit_defaults=True):
    host: str
    path: str
    peer_id: str = ""


class Subvolume(Record, frozen=True, kw_only=True, omit_defaults=True):
    type: SubvolumeType
    bricks: tuple[Brick, ...]
    replica_count: int = 0
    arbiter_count: int = 0
    disperse_count: int = 0
    redundancy_count: int = 0
    thin_arbiter: ThinArbiter | None = None

    @property
    def data_count(self) -> int:
        """How many of its bricks it takes to hold a file once: more than 1 only if dispersed."""
        return max(1, self.disperse_count - self.redundancy_count)


class Volume(Record, frozen=True, kw_only=True, omit_defaults=True):
    """`options`: as the user set them, plus those that create stores. `username`, `password`: of
    trusted clients.

    `joining`: while bricks are being added, the subvolumes that it is going to have: their bricks
    run already, clients don't know of them yet. `job`: id of its latest long work (core.jobs).
    `capacity`: bytes that it was asked to have, 0 when bricks were named; `sizing`: how they were
    placed then. `origin`: of a clone, the name that its bricks know each other by
    (Volume.pending_name); "" for its own. `tls`: which of the pool's authorities signs the
    certificates of its bricks and services; "" for files that the administrator provides.
    `option_order`: of a volume that was taken over, its options as glusterd listed them.
    """

    id: str
    name: str
    state: VolumeState
    username: str
    password: str
    subvols: tuple[Subvolume, ...]
    transport: str = "tcp"
    options: dict[str, str] = {}
    metadata: dict[str, str] = {}
    quota_version: int = 0
    # how often it was started: `start force` counts too, and makes peers retry failed bricks
    starts: int = 0
    joining: tuple[Subvolume, ...] = ()
    job: str = ""
    capacity: int = 0
    sizing: Sizing | None = None
    origin: str = ""
    tls: str = ""
    # revision of the last change of the pool's secret that its password is newer than
    rekeyed: int = 0
    # how often its password changed while it was started: its services start anew each time
    rekeys: int = 0
    # client.ssl and server.ssl as it runs, where `options` has other values for its next start
    running_tls: dict[str, str] = {}
    option_order: tuple[str, ...] = ()
    # lists of clients that were taken off it since its start, and that bricks may still have
    lifted: tuple[str, ...] = ()

    def pending_name(self, brick: Brick) -> str:
        """By which the other copies note what this brick lacks (trusted.afr.NAME). A clone's files
        bear such notes of before it was made, so it goes on with the names of the volume that it
        was made of."""
        return f"{self.origin or self.name}-client-{brick.index}"

    def with_joining(self) -> Volume:
        """The volume as its bricks have it: with those that are being added."""
        return msgspec.structs.replace(self, subvols=self.joining) if self.joining else self

    def bricks(self) -> Iterator[Brick]:
        for subvol in self.subvols:
            yield from subvol.bricks

    @property
    def brick_index_next(self) -> int:
        """For the next brick that it gets: past the highest in use.

        That of a removed brick may come again, as glusterd has it (seen).
        """
        return 1 + max(b.index for b in self.with_joining().bricks())

    def peer_ids(self) -> tuple[str, ...]:
        """The peers with bricks of this volume, in order of first brick."""
        return tuple(dict.fromkeys(b.peer_id for b in self.bricks()))

    @property
    def kind(self) -> VolumeType:
        return self.subvols[0].type.value

    @property
    def replicas(self) -> int:
        """Bricks of a replica set, 0 for other types."""
        return self.subvols[0].replica_count

    @property
    def type_name(self) -> str:
        """GlusterD2's names: Distribute, Replicate, Disperse, Dist-Replicate, Dist-Disperse."""
        kind = self.subvols[0].type.value.capitalize()
        return kind if kind == "Distribute" or len(self.subvols) == 1 else f"Dist-{kind}"


class BrickClaim(Record, frozen=True, kw_only=True, omit_defaults=True):
    """Who uses a path on a peer. `fsid`: id of its file system (statvfs), for shared-brick-count;
    `inode`: of its folder; 0 while unknown.

    `leaving`: the volume is without it already, but its process runs until the clients have left
    it.
    """

    volume: str
    brick: str
    fsid: int = 0
    inode: int = 0
    leaving: bool = False


class PeerBricks(NamedTuple):
    """`claims`: of every brick on a peer, by path.

    `volumes`: names of the volumes that they belong to. `leaving`: paths of those that their volume
    is without already.
    """

    claims: Mapping[str, BrickClaim]
    volumes: frozenset[str]
    leaving: tuple[str, ...]


class GlobalOptions(Record, frozen=True, kw_only=True, omit_defaults=True):
    options: dict[str, str] = {}


class OptionGroup(Record, frozen=True, kw_only=True, omit_defaults=True):
    """Options that a volume can be given at once, as administrators defined them."""

    options: dict[str, str]
    description: str = ""


class Lock(Record, frozen=True, kw_only=True, omit_defaults=True):
    """Held by a transaction from begin to finish.

    `since`: seconds since the epoch by the clock of the peer that took it.
    """

    transaction: str
    owner: str
    command: str
    since: float


CLUSTER = "cluster"
PEERS = "peers/"
VOLUMES = "volumes/"
VOLUMES_GUARD = "volumes"
"""Changes with each volume, and is there since the first one: see guard_of."""
BRICKS = "bricks/"
GLOBAL_OPTIONS = "options/global"
OPTION_GROUPS = "options/groups/"
LOCKS = "locks/"
TRANSACTIONS = "txn/"
RESULTS = "results/"
LEFTOVERS = "leftovers/"
QUOTAS = "quota/"
DEVICES = "devices/"
SPACES = "space/"
EVENTS = "events/"


def peer_key(peer_id: str) -> str:
    return f"{PEERS}{peer_id}"


def volume_key(name: str) -> str:
    return f"{VOLUMES}{name}"


def brick_key(peer_id: str, path: str) -> str:
    """
    >>> brick_key("p", "/b")
    'bricks/p//b'
    """
    return f"{BRICKS}{peer_id}/{path}"


def brick_prefix(peer_id: str) -> str:
    return f"{BRICKS}{peer_id}/"


def option_group_key(name: str) -> str:
    return f"{OPTION_GROUPS}{name}"


def lock_key(name: str) -> str:
    return f"{LOCKS}{name}"


def leftovers_prefix(peer_id: str) -> str:
    return f"{LEFTOVERS}{peer_id}/"


def guard_of(key: str) -> str | None:
    """The guard key that a change of `key` touches too; None when its prefix has none."""
    if key.startswith(PEERS):
        return "peers"
    if key.startswith(VOLUMES):
        return VOLUMES_GUARD
    if key.startswith(QUOTAS):
        return "quota"
    if key.startswith(DEVICES):
        return "devices"
    if key.startswith((BRICKS, LEFTOVERS, SPACES)) and key.count("/") >= 2:
        return "/".join(key.split("/", 2)[:2])
    return None


R = TypeVar("R", bound=Record)


class BadRecord(ValueError):
    """A stored value that this daemon can't read: names the key and what is wrong with it."""


def prepare_decoding(base: type[msgspec.Struct] = Record) -> None:
    """Call this before any thread may `load`. msgspec (0.22) analyses a type when it first decodes
    it, and a second thread that decodes the same type meanwhile crashes the process."""
    for type_ in base.__subclasses__():
        with contextlib.suppress(NameError, TypeError):  # another package's; `load` will say so
            msgspec.json.Decoder(type_)
        prepare_decoding(type_)


def load(key: str, value: bytes, type_: type[R]) -> R:
    try:
        return msgspec.json.decode(value, type=type_)
    except msgspec.MsgspecError as error:
        raise BadRecord(
            f"the stored record {key!r} is not a valid {type_.__name__}: {error}"
        ) from error


def dump(record: Record, old: bytes | None = None) -> bytes:
    """The record as JSON; keys of the `old` value that this daemon doesn't know are kept, at every depth.

    >>> dump(Cluster(id="c"), b'{"id": "c", "later": 1}')
    b'{"id":"c","later":1}'
    """
    # nearly always: no daemon in the pool knows more than this one
    if old is None or _encode(known := load("", old, type(record))) == old:
        return _encode(record)
    return _encode(with_unknown_keys(record, old, known))


_encode = msgspec.json.Encoder(order="sorted").encode


class Reader(Protocol):
    """What plans read the state through."""

    def get(self, key: str) -> Versioned | None: ...

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]: ...


def read(reader: Reader, key: str, type_: type[R]) -> R | None:
    """The record under this key, if there is one. Raises BadRecord."""
    item = reader.get(key)
    return None if item is None else load(key, item.value, type_)


def read_all(reader: Reader, prefix: str, type_: type[R]) -> list[R]:
    """The records under this prefix, in the order of their keys. Raises BadRecord."""
    return [load(key, item.value, type_) for key, item in reader.list(prefix)]


Cache = dict[str, tuple[int, Any]]
"""What was made of the state, by key, and the revision of what it was made of."""


class View:
    """The state as records.

    Decoding is remembered by (key, modified) in `cache`, which the owner may share between views;
    it is emptied when it grows past `CACHE_MAX`.
    """

    CACHE_MAX = 20_000

    def __init__(
        self,
        reader: Reader,
        cache: Cache | None = None,
        *,
        here: str = "",
        resolved: Mapping[str, Sequence[str]] | None = None,
    ) -> None:
        """`here`: id of the peer whose localhost is meant; `resolved`: addresses of names, as it
        has looked them up.
        """
        self.reader = reader
        self._cache = {} if cache is None else cache
        self.here = here
        self.resolved = resolved or {}

    def cluster(self) -> Cluster | None:
        return self._record(CLUSTER, Cluster)

    def peer(self, peer_id: str) -> Peer | None:
        return self._record(peer_key(peer_id), Peer)

    def peers(self) -> list[Peer]:
        return self._records(PEERS, Peer)

    def volume(self, name: str) -> Volume | None:
        return self._record(volume_key(name), Volume)

    def volumes(self) -> list[Volume]:
        return self._records(VOLUMES, Volume)

    def brick_claims(self, peer_id: str) -> Mapping[str, BrickClaim]:
        """path -> claim of every brick on the peer."""
        return self.bricks_of(peer_id).claims

    def bricks_of(self, peer_id: str) -> PeerBricks:
        """Remembered while no brick of the peer has come or gone: it may have thousands, and is
        asked for them at every change.
        """
        prefix = brick_prefix(peer_id)
        guard = self.reader.get(prefix[:-1])
        cached = self._cache.get(prefix)
        if (
            guard is not None
            and cached is not None
            and cached[0] == guard.modified
            and isinstance(cached[1], PeerBricks)
        ):
            return cached[1]
        claims = {
            key[len(prefix) :]: self._decoded(key, item, BrickClaim)
            for key, item in self.reader.list(prefix)
        }
        volumes = frozenset([claim.volume for claim in claims.values()])
        found = PeerBricks(
            claims, volumes, tuple(path for path, claim in claims.items() if claim.leaving)
        )
        if guard is not None:
            self._cache[prefix] = (guard.modified, found)
        return found

    def bricks_near(self, peer_id: str, path: str) -> list[tuple[str, BrickClaim]]:
        """Path and claim of the peer's bricks that are this folder, above it or below it, going by
        their names.
        """
        keys = [brick_key(peer_id, above) for above in upwards(path)]
        # Not get(): a plan would expect of each folder above that it stays without a brick, where
        # one guard says it for all.
        near = [
            (key, item)
            for key in keys
            for found, item in self.reader.list(key, limit=1)
            if found == key
        ]
        near += self.reader.list(brick_key(peer_id, path) + "/")
        return [
            (key[len(brick_prefix(peer_id)) :], self._decoded(key, item, BrickClaim))
            for key, item in near
        ]

    def global_options(self) -> Mapping[str, str]:
        record = self._record(GLOBAL_OPTIONS, GlobalOptions)
        return record.options if record else {}

    def lock(self, name: str) -> Lock | None:
        return self._record(lock_key(name), Lock)

    def host(self, peer_id: str) -> str:
        """The name by which others know a peer; its id when it isn't in the pool."""
        peer = self.peer(peer_id)
        return peer.hostname if peer else peer_id

    def brick_host(self, brick: Brick) -> str:
        """The host of a brick that clients are told."""
        return self.told_host(brick.peer_id, brick.host)

    def as_told(self, volume: Volume) -> Volume:
        """The volume with the host of each brick that clients are told."""
        subvols = tuple(
            msgspec.structs.replace(
                subvol,
                bricks=tuple(
                    msgspec.structs.replace(brick, host=self.brick_host(brick))
                    for brick in subvol.bricks
                ),
            )
            for subvol in volume.subvols
        )
        return msgspec.structs.replace(volume, subvols=subvols)

    def told_host(self, peer_id: str, chosen: str) -> str:
        """The same by its peer's id ("" for none of this pool) and the name that was chosen for it."""
        peer = self.peer(peer_id) if peer_id else None
        return addresses.told_host(peer, chosen) if peer else chosen or peer_id

    def find_peer(self, text: str) -> Peer | None:
        """The peer that `text` means: an id, or a name or address of the machine in any spelling,
        with or without a port. None when that isn't exactly one.
        """
        found = self.find_peers(text)
        return found[0] if len(found) == 1 else None

    def find_peers(self, text: str) -> list[Peer]:
        """All peers that `text` may mean."""
        if (peer := self.peer(text)) is not None:
            return [peer]
        index = self._peer_index()
        found = index.find(text)
        if len(found) == 1:
            return found
        # nobody is called so, or several are: then it counts whose address it stands for
        looked_up = self.resolved.get(addresses.canonical(host_of(text)), ())
        places = {p.id: p for ip in looked_up for p in index.find(ip) or self._local(ip)}
        return list(places.values()) or found or self._local(text)

    def _local(self, host: str) -> list[Peer]:
        """`here`, if this is a loopback address, and none by which peers that share a machine are
        told apart.
        """
        here = self.peer(self.here) if host and addresses.is_loopback(host) else None
        return [here] if here is not None and not addresses.is_loopback(here.hostname) else []

    def _peer_index(self) -> addresses.PeerIndex:
        """Remembered while no peer's record has changed."""
        key = PEERS.rstrip("/")
        guard = self.reader.get(key)
        cached = self._cache.get(key)
        if guard is not None and cached is not None and cached[0] == guard.modified:
            index: addresses.PeerIndex = cached[1]
            return index
        index = addresses.PeerIndex(self.peers())
        if guard is not None:
            self._cache[key] = (guard.modified, index)
        return index

    def find_owner(self, text: str) -> Peer | None:
        """The peer of a brick that is there already: also by a name that it had before it moved,
        or that only its bricks still bear, when nobody has that now.
        """
        if found := self.find_peers(text):
            return found[0] if len(found) == 1 else None
        name = addresses.canonical(text)
        had = {p.id for p in self.peers() if name in addresses.former_names(p)} or {
            brick.peer_id
            for volume in self.volumes()
            for brick in volume.bricks()
            if brick.host and addresses.canonical(brick.host) == name
        }
        return self.peer(had.pop()) if len(had) == 1 else None

    def _record(self, key: str, type_: type[R]) -> R | None:
        item = self.reader.get(key)
        return None if item is None else self._decoded(key, item, type_)

    def _records(self, prefix: str, type_: type[R]) -> list[R]:
        return [self._decoded(key, item, type_) for key, item in self.reader.list(prefix)]

    def _decoded(self, key: str, item: Versioned, type_: type[R]) -> R:
        cached = self._cache.get(key)
        if cached is not None and cached[0] == item.modified and isinstance(cached[1], type_):
            return cached[1]
        record = load(key, item.value, type_)
        if len(self._cache) >= self.CACHE_MAX:
            self._cache.clear()
        self._cache[key] = (item.modified, record)
        return record
