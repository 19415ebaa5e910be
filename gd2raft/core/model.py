"""The keys that the records (records.py) live under, and the state read as records.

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
    txn/ID                      core.phases.Transaction
    results/KEY                 core.phases.Remembered (Idempotency-Key)
    leftovers/PEER-ID/TXN-ID    core.phases.Leftover; guard key: leftovers/PEER-ID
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
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, Protocol, TypeVar

import msgspec

from gd2raft.core import addresses
from gd2raft.core.addresses import host_of as host_of
from gd2raft.core.kept import with_unknown_keys
from gd2raft.core.kv import Versioned
from gd2raft.core.paths import upwards
from gd2raft.core.records import FIRST_FEATURE_LEVEL as FIRST_FEATURE_LEVEL
from gd2raft.core.records import FIRST_OP_VERSION as FIRST_OP_VERSION
from gd2raft.core.records import Brick as Brick
from gd2raft.core.records import BrickClaim as BrickClaim
from gd2raft.core.records import BrickType as BrickType
from gd2raft.core.records import Cluster as Cluster
from gd2raft.core.records import GlobalOptions as GlobalOptions
from gd2raft.core.records import Lock as Lock
from gd2raft.core.records import OptionGroup as OptionGroup
from gd2raft.core.records import Peer as Peer
from gd2raft.core.records import Record as Record
from gd2raft.core.records import Sizing as Sizing
from gd2raft.core.records import Subvolume as Subvolume
from gd2raft.core.records import SubvolumeType as SubvolumeType
from gd2raft.core.records import ThinArbiter as ThinArbiter
from gd2raft.core.records import Volume as Volume
from gd2raft.core.records import VolumeState as VolumeState
from gd2raft.core.records import VolumeType as VolumeType

OP_VERSION = 100000
"""The op-version of GlusterFS 10, what this daemon's volfiles are made for."""

OP_VERSION_MIN = 100000
"""The oldest pool that this daemon can join."""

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


class PeerBricks(NamedTuple):
    """`claims`: of every brick on a peer, by path.

    `volumes`: names of the volumes that they belong to. `leaving`: paths of those that their volume
    is without already.
    """

    claims: Mapping[str, BrickClaim]
    volumes: frozenset[str]
    leaving: tuple[str, ...]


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
        return volume.with_bricks(lambda b: msgspec.structs.replace(b, host=self.brick_host(b)))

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
