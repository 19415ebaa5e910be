"""The key layout of the store, and a view that reads the state as typed records (records.py).

Values are JSON. `load` decodes a record and `dump(record, old)` encodes one. `dump` preserves the
fields of the old value that this daemon does not know, because a pool can run several versions at
once. This module knows nothing about callers or commands.

Keys:
    cluster                     Cluster
    peers/ID                    Peer;               guard key: peers
    volumes/NAME                Volume;             guard key: volumes
    bricks/PEER-ID/PATH         BrickClaim;         guard key: bricks/PEER-ID
    options/global              GlobalOptions
    options/groups/NAME         OptionGroup
    locks/NAME                  Lock
    jobs/ID                     volumes.jobs.Job
    job-results/ID/PEER-ID      volumes.jobs.Progress
    txn/ID                      transactions.phases.Transaction
    results/KEY                 transactions.phases.Remembered (Idempotency-Key)
    leftovers/PEER-ID/TXN-ID    transactions.phases.Leftover; guard key: leftovers/PEER-ID
    quota/VOLUME/XX             features.quota.records.QuotaLimits; guard key: quota
    heketi/...                  storage.heketi (used only by the heketi endpoints)
    devices/ID                  storage.devices.Device; guard key: devices
    space/DEVICE-ID/BRICK-ID    storage.devices.Space; guard key: space/DEVICE-ID
    copies/PEER-ID/ID           storage.disk_copies.DiskCopy; guard key: copies/PEER-ID
    events/KEY                  events.Event
    features/NAME/...           the records of a feature (keyspace.py); guard key: features/NAME

Every change under a prefix also writes the prefix's guard key. A commit can therefore require that
nothing under the prefix has changed by checking one key.
"""

import contextlib
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Protocol

import msgspec

from gd2raft.core import addresses
from gd2raft.core.addresses import host_of as host_of
from gd2raft.core.kv import Versioned
from gd2raft.core.paths import upwards
from gd2raft.core.records import FIRST_FEATURE_LEVEL as FIRST_FEATURE_LEVEL
from gd2raft.core.records import FIRST_OP_VERSION as FIRST_OP_VERSION
from gd2raft.core.records import Brick as Brick
from gd2raft.core.records import BrickClaim as BrickClaim
from gd2raft.core.records import BrickType as BrickType
from gd2raft.core.records import Cluster as Cluster
from gd2raft.core.records import GeneratedSecret as GeneratedSecret
from gd2raft.core.records import GlobalOptions as GlobalOptions
from gd2raft.core.records import Lock as Lock
from gd2raft.core.records import OptionGroup as OptionGroup
from gd2raft.core.records import Peer as Peer
from gd2raft.core.records import Record as Record
from gd2raft.core.records import Secret as Secret
from gd2raft.core.records import Sizing as Sizing
from gd2raft.core.records import Subvolume as Subvolume
from gd2raft.core.records import SubvolumeType as SubvolumeType
from gd2raft.core.records import ThinArbiter as ThinArbiter
from gd2raft.core.records import Volume as Volume
from gd2raft.core.records import VolumeState as VolumeState
from gd2raft.core.records import VolumeType as VolumeType
from gd2raft.core.unknown_fields import with_unknown_keys
from gd2raft.core.volumes.peer_bricks import NO_BRICKS, BrickIndex
from gd2raft.core.volumes.peer_bricks import PeerBricks as PeerBricks

OP_VERSION = 100000
"""The op-version of GlusterFS 10, which this daemon's volfiles target."""

OP_VERSION_MIN = 100000
"""The lowest op-version of a pool that this daemon can join."""

CLUSTER = "cluster"
PEERS = "peers/"
VOLUMES = "volumes/"
VOLUMES_GUARD = "volumes"
"""Exists once the first volume is created, and is written with every change to a volume."""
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
COPIES = "copies/"
EVENTS = "events/"
AUDIT = "audit/"
FEATURES = "features/"
SNAPSHOTS = f"{FEATURES}snapshot/volumes/"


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
    """Return the guard key to write when `key` changes, or None if its prefix has no guard."""
    if key.startswith(PEERS):
        return "peers"
    if key.startswith(VOLUMES):
        return VOLUMES_GUARD
    if key.startswith(QUOTAS):
        return "quota"
    if key.startswith(DEVICES):
        return "devices"
    if key.startswith((BRICKS, LEFTOVERS, SPACES, COPIES, FEATURES)) and key.count("/") >= 2:
        return "/".join(key.split("/", 2)[:2])
    return None


class BadRecord(ValueError):
    """A stored value cannot be decoded. The message names the key and the problem."""


def prepare_decoding(base: type[msgspec.Struct] = Record) -> None:
    """Analyse all record types now, so that their first `load` is fast."""
    for type_ in base.__subclasses__():
        # A type from another package may be invalid. `load` reports that when the type is used.
        with contextlib.suppress(NameError, TypeError):
            msgspec.json.Decoder(type_)
        prepare_decoding(type_)


def load[R: Record](key: str, value: bytes, type_: type[R]) -> R:
    try:
        return msgspec.json.decode(value, type=type_)
    except msgspec.MsgspecError as error:
        raise BadRecord(
            f"the stored record {key!r} is not a valid {type_.__name__}: {error}; check that all "
            "peers run the same gd2raft version, and report a bug if they do (see `gd2 support-bundle --help`)"
        ) from error


def dump(record: Record, old: bytes | None = None) -> bytes:
    """Encode a record as JSON, preserving unknown fields of the `old` value at every depth.

    >>> dump(Cluster(id="c"), b'{"id": "c", "later": 1}')
    b'{"id":"c","later":1}'
    """
    # In the common case the old value has no fields that this daemon does not know.
    if old is None or _encode(known := load("", old, type(record))) == old:
        return _encode(record)
    return _encode(with_unknown_keys(record, old, known))


_encode = msgspec.json.Encoder(order="sorted").encode


class Reader(Protocol):
    """Read-only access to the state."""

    def get(self, key: str) -> Versioned | None: ...

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]: ...


def read[R: Record](reader: Reader, key: str, type_: type[R]) -> R | None:
    """Return the record stored under `key`, or None. Raise BadRecord if it is invalid."""
    item = reader.get(key)
    return None if item is None else load(key, item.value, type_)


def read_all[R: Record](reader: Reader, prefix: str, type_: type[R]) -> list[R]:
    """Return the records under `prefix` in key order. Raise BadRecord if one is invalid."""
    return [load(key, item.value, type_) for key, item in reader.list(prefix)]


ChangedKeys = Callable[[str, int], Collection[str] | None]
"""Returns the keys under a prefix that changed after a revision, or None if they are unknown."""

Cache = dict[str, tuple[int, Any]]
"""Maps a key to the revision at which it was decoded and the decoded value."""


class View:
    """Reads the state as typed records.

    Decoded records are cached by key and revision. Several views may share one cache. The cache is
    cleared when it reaches `CACHE_MAX` entries.
    """

    CACHE_MAX = 50_000
    FEW_BRICKS = 64
    """Up to this many bricks of a peer are simply listed again after a change."""

    def __init__(
        self,
        reader: Reader,
        cache: Cache | None = None,
        *,
        here: str = "",
        resolved: Mapping[str, Sequence[str]] | None = None,
        changed_keys: ChangedKeys = lambda _prefix, _revision: None,
    ) -> None:
        """Create a view of `reader`.

        `here` is the id of the peer that "localhost" refers to. `resolved` maps host names to the
        addresses that this peer found for them.
        """
        self.reader = reader
        self._cache = {} if cache is None else cache
        self.changed_keys = changed_keys
        self.here = here
        self.resolved = resolved or {}

    @property
    def cache(self) -> Cache:
        """The decoded records, which another view of the same state can share."""
        return self._cache

    def cluster(self) -> Cluster | None:
        return self.record(CLUSTER, Cluster)

    def peer(self, peer_id: str) -> Peer | None:
        return self.record(peer_key(peer_id), Peer)

    def peers(self) -> list[Peer]:
        return self.records(PEERS, Peer)

    def volume(self, name: str) -> Volume | None:
        return self.record(volume_key(name), Volume)

    def volumes(self) -> list[Volume]:
        return self.records(VOLUMES, Volume)

    def snapshot_names(self, volume: str) -> list[str]:
        """Return the names of a volume's snapshots, which released fields of a volume show."""
        return [key.rpartition("/")[2] for key, _ in self.reader.list(f"{SNAPSHOTS}{volume}/")]

    def brick_claims(self, peer_id: str) -> Mapping[str, BrickClaim]:
        """Return the claims of all bricks on the peer, by path."""
        return self.bricks_of(peer_id).claims

    def bricks_of(self, peer_id: str) -> PeerBricks:
        return self.brick_index(peer_id).bricks

    def brick_index(self, peer_id: str) -> BrickIndex:
        """Return the index of the bricks on a peer.

        The result is cached until one of the peer's claims changes, because a peer may have
        thousands of bricks and this is called on every change.
        """
        prefix = brick_prefix(peer_id)
        guard = self.reader.get(prefix[:-1])
        cached = self._cache.get(prefix)
        if (
            guard is not None
            and cached is not None
            and cached[0] == guard.modified
            and isinstance(cached[1], BrickIndex)
        ):
            return cached[1]
        found = self._updated_bricks(prefix, *cached) if cached and guard else None
        if found is None:
            found = NO_BRICKS.with_claims(
                {
                    key[len(prefix) :]: load(key, item.value, BrickClaim)
                    for key, item in self.reader.list(prefix)
                }
            )
        if guard is not None:
            self._cache[prefix] = (guard.modified, found)
        return found

    def _updated_bricks(self, prefix: str, revision: int, old: BrickIndex) -> BrickIndex | None:
        """Apply the changes after `revision` to `old`, or return None if a full listing is needed."""
        known = old.bricks.claims
        keys = self.changed_keys(prefix, revision) if len(known) > self.FEW_BRICKS else None
        if not keys:
            return None
        return old.with_claims({key[len(prefix) :]: self.record(key, BrickClaim) for key in keys})

    def bricks_near(self, peer_id: str, path: str) -> list[tuple[str, BrickClaim]]:
        """Return the path and claim of each brick on the peer that is at, above or below `path`.

        Paths are compared as strings.
        """
        keys = [brick_key(peer_id, above) for above in upwards(path)]
        # With get(), a plan would record one expectation for each parent directory. With list(),
        # a single guard key covers them all.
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
        record = self.record(GLOBAL_OPTIONS, GlobalOptions)
        return record.options if record else {}

    def lock(self, name: str) -> Lock | None:
        return self.record(lock_key(name), Lock)

    def host(self, peer_id: str) -> str:
        """Return the peer's host name, or its id if it is not in the pool."""
        peer = self.peer(peer_id)
        return peer.hostname if peer else peer_id

    def brick_host(self, brick: Brick) -> str:
        """Return the host name that clients use to reach the brick."""
        return self.advertised_host(brick.peer_id, brick.host)

    def as_advertised(self, volume: Volume) -> Volume:
        """Return the volume with each brick's host set to the name that clients use."""
        return volume.with_bricks(lambda b: msgspec.structs.replace(b, host=self.brick_host(b)))

    def advertised_host(self, peer_id: str, chosen: str) -> str:
        """Return the host name that clients use for a brick created with the name `chosen`.

        `peer_id` is empty if the host is not a peer of this pool.
        """
        peer = self.peer(peer_id) if peer_id else None
        return addresses.advertised_host(peer, chosen) if peer else chosen or peer_id

    def find_peer(self, text: str) -> Peer | None:
        """Return the peer that `text` identifies, or None unless exactly one peer matches.

        `text` is an id, or any spelling of a host name or address, with or without a port.
        """
        found = self.find_peers(text)
        return found[0] if len(found) == 1 else None

    def find_peers(self, text: str) -> list[Peer]:
        """Return all peers that `text` could identify."""
        if (peer := self.peer(text)) is not None:
            return [peer]
        index = self._peer_index()
        found = index.find(text)
        if len(found) == 1:
            return found
        # The name matches no peer or several, so use the addresses that it resolves to.
        looked_up = self.resolved.get(addresses.canonical(host_of(text)), ())
        places = {p.id: p for ip in looked_up for p in index.find(ip) or self._local(ip)}
        return list(places.values()) or found or self._local(text)

    def _local(self, host: str) -> list[Peer]:
        """Return the peer `here` if `host` is a loopback address.

        This does not apply if the peer's own name is a loopback address, because peers that share
        a machine are distinguished by such addresses.
        """
        here = self.peer(self.here) if host and addresses.is_loopback(host) else None
        return [here] if here is not None and not addresses.is_loopback(here.hostname) else []

    def _peer_index(self) -> addresses.PeerIndex:
        """Return the index of peer names, which is cached until a peer's record changes."""
        return self.index(PEERS, lambda: addresses.PeerIndex(self.peers()))

    def index[T](self, prefix: str, build: Callable[[], T]) -> T:
        """Return the one index of the records under a prefix, which is cached until they change."""
        key = prefix.rstrip("/")
        guard = self.reader.get(key)
        cached = self._cache.get(key)
        if guard is not None and cached is not None and cached[0] == guard.modified:
            index: T = cached[1]
            return index
        index = build()
        if guard is not None:
            self._cache[key] = (guard.modified, index)
        return index

    def find_owner(self, text: str) -> Peer | None:
        """Return the peer that `text` identifies as the host of an existing brick.

        If no peer currently has that name, former names also match, as do names that only the
        peer's bricks still use.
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

    def record[R: Record](self, key: str, type_: type[R]) -> R | None:
        """Like `read`, but cached, for a record that is read again and again."""
        item = self.reader.get(key)
        return None if item is None else self._decoded(key, item, type_)

    def records[R: Record](self, prefix: str, type_: type[R]) -> list[R]:
        """Like `read_all`, but cached."""
        return [self._decoded(key, item, type_) for key, item in self.reader.list(prefix)]

    def _decoded[R: Record](self, key: str, item: Versioned, type_: type[R]) -> R:
        cached = self._cache.get(key)
        if cached is not None and cached[0] == item.modified and isinstance(cached[1], type_):
            return cached[1]
        record = load(key, item.value, type_)
        if len(self._cache) >= self.CACHE_MAX:
            self._cache.clear()
        self._cache[key] = (item.modified, record)
        return record
