"""The typed records that describe the pool, its peers and its volumes.

model.py defines where they are stored and how they are read. The rest of the daemon refers to them
through that module, as in `model.Volume`.
"""

import enum
from collections.abc import Callable, Iterator
from typing import Annotated, Literal

import msgspec

from gd2raft.core.shared import shared

FIRST_OP_VERSION = 100000
"""The op-version of a record that does not store one.

Stored data depends on this value, so it must never change, even when OP_VERSION does.
"""

FIRST_FEATURE_LEVEL = 1
"""The feature level of pools and daemons that do not report one, which is that of release 0.1.0."""

Secret = Annotated[str, "secret"]
"""A field that an export without secrets leaves empty."""

GeneratedSecret = Annotated[str, "generated secret"]
"""A random UUID or hex string. An export without secrets replaces it with another one, so that the
restored record stays usable. Fields that were equal remain equal.
"""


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
    """The base class of stored records. Fields may only be added, and must have a default.

    The records of which a pool has thousands use gc=False. They cannot be part of a cycle, and a
    collection that visits them all would stop the event loop.
    """


class Cluster(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The settings of the pool.

    `voters` is the desired number of voters, or 0 to derive it from the pool's size. A voter is
    replaced after it has been offline for `replace_after_s`. `upgrade` controls `feature_level`
    (core/pool/feature_levels.py). The level rises automatically after a delay ("auto"), stays as it
    is ("hold"), or rises as soon as all peers support the next one ("finish").

    `restored_at` is the revision of the export or the log from which this pool was made, or 0.
    `raised_from` is the level before the first upgrade that release 1.4.0 or later finished, or 0.
    `defaults` holds the defaults of pool options that were stored when the pool was created
    (core/pool/new_pool.py). Unlike options that were set, they remain after a reset.
    `had_old_hash` means that a peer has had the old name hash of ARM (core/options/name_search.py).
    `clients` is the pool's list of clients. Unless the pool is `closed`, the list also has `*`
    (core/security/client_lists.py).
    """

    id: str
    op_version: int = FIRST_OP_VERSION
    voters: int = 0
    replace_after_s: int = 60
    feature_level: int = FIRST_FEATURE_LEVEL
    upgrade: Literal["auto", "hold", "finish"] = "auto"
    restored_at: int = 0
    raised_from: int = 0
    defaults: dict[str, str] = {}
    had_old_hash: bool = False
    clients: tuple[str, ...] = ()
    closed: bool = False


class Maintenance(Record, frozen=True, kw_only=True, omit_defaults=True):
    """Planned work on a peer. `since` is when it began, in epoch seconds.

    keep_bricks: Only the daemon will be stopped, so bricks and services keep running.
    healing: The work is over. The peer is back in service, and the record stays until its bricks
        are healed.
    """

    since: float
    keep_bricks: bool = False
    healing: bool = False


class Drain(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The order to move all bricks off a peer. Times are in epoch seconds.

    since, ordered: When the order was first given, and when it was last repeated.
    bricks: How many bricks the peer had at first.
    accept: The volumes whose working bricks may move despite warnings, such as open files.
    former_state: The peer's state before the drain, which a cancellation restores.
    was_offline, dead: Whether the peer was offline at the latest order, and the ids of the bricks
        that it had reported as dead then. Only those bricks move without regard to open files.
    directories: The places of the peer's bricks in directories, each as a volume's name and the
        brick's index. A place stays listed until its brick has moved and the new one is full.
    to: The id of the peer that gets the bricks in directories at the same paths, or "".
    mount_points: The mount points of that peer that are accepted for any brick.
    """

    since: float
    ordered: float
    bricks: int = 0
    accept: tuple[str, ...] = ()
    former_state: Literal["online", "offline", "failed"] = "online"
    was_offline: bool = False
    dead: tuple[str, ...] = ()
    directories: tuple[tuple[str, int], ...] = ()
    to: str = ""
    mount_points: tuple[str, ...] = ()


class Peer(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """A machine that runs the daemon. It is identified by its UUID, and its addresses may change.

    addresses: HOST:PORT of the peer RPC. The first address is the one in use.
    client_addresses: HOST:PORT of REST and the GlusterFS RPC.
    hostname: The name by which the peer was probed, or to which it has moved. Clients receive it as
        remote-host, unless a brick was created with another of the peer's names (Brick.host).
    former: Previous host names, most recent first. Bricks may still be running under them.
    other_names: Additional names given by administrators.
    probed_as: Known names and addresses that `gluster peer probe` was given. `gluster` lists them.
    own_names: The names and addresses that the machine reports for itself.
    state, tags: These apply to all of the peer's devices, in addition to each device's own.
    tls_key: The digest of the public key that proves its membership (peers/membership/standing.py). It is
        empty for a daemon that predates TLS.
    drain: Only with this record do bricks move off a `failed` peer. Earlier releases stored that
        state without moving anything, and an upgrade must not start moves.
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
    steps: tuple[str, ...] = ()  # The daemon's step names and its version (feature_levels.marks).
    hooks: tuple[str, ...] = ()  # The operations that have hook scripts, such as start/pre.
    former: tuple[str, ...] = ()
    other_names: tuple[str, ...] = ()
    own_names: tuple[str, ...] = ()
    state: Literal["online", "offline", "failed"] = "online"
    tags: dict[str, str] = {}
    tls_key: str = ""
    maintenance: Maintenance | None = None
    probed_as: tuple[str, ...] = ()
    drain: Drain | None = None

    @property
    def named_zone(self) -> str:
        """The zone that the peer was given, or "" if the peer is a zone of its own."""
        return "" if self.zone == self.id else self.zone

    @property
    def in_maintenance(self) -> bool:
        """Whether the peer is out of service on purpose, so that it may go offline at any time."""
        return self.maintenance is not None and not self.maintenance.healing

    @property
    def bricks_suspended(self) -> bool:
        """Whether maintenance keeps the peer's bricks and services stopped."""
        return self.maintenance is not None and not (
            self.maintenance.healing or self.maintenance.keep_bricks
        )

    def __post_init__(self) -> None:
        """Share equal tuples between records to save memory, since most peers have the same."""
        for name in ("steps", "hooks"):
            msgspec.structs.force_setattr(self, name, shared(getattr(self, name)))


class Brick(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """A directory on a peer that stores part of a volume.

    index: The number in <volume>-client-<index>. It never changes.
    reset: The process stays stopped until reset-brick commit, so that the disk can be serviced.
    device, size: The id of the device that holds the brick, and the brick's size in bytes. `device`
        is empty if the user chose the directory.
    host: The peer name with which the brick was created, or "" for the peer's own host name.
    tls: Overrides the volume's options while it switches TLS (core/security/volume_tls.py).
    epoch: Rises when a command replaces the brick's contents (core/restored_bricks/generations.py).
    valid_from: Generations of earlier epochs are void, because the set was restored since.
    alias: The name under which the brick is served if not its path (commands/brick_aliases.py).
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
    epoch: int = 0
    valid_from: int = 0
    alias: str = ""

    @property
    def served_as(self) -> str:
        """Return the brick's name in volfiles, in the port map and in brick operations."""
        return self.alias or self.path


class Sizing(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """The placement rules of a volume that was created by size. Later bricks follow them too.

    See core.storage.placement.PlacementRequest.
    """

    snapshot_factor: float = 1.0
    strict_zones: bool = False
    average_file_bytes: int = 0
    brick_bytes_max: int = 0
    provisioner: str = ""
    device_tags: dict[str, str] = {}
    gid: int = 0  # The group that owns the brick directories and may write to them. 0 is root.


class ThinArbiter(Record, frozen=True, kw_only=True, omit_defaults=True):
    host: str
    path: str
    peer_id: str = ""


class Subvolume(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    type: SubvolumeType
    bricks: tuple[Brick, ...]
    replica_count: int = 0
    arbiter_count: int = 0
    disperse_count: int = 0
    redundancy_count: int = 0
    thin_arbiter: ThinArbiter | None = None

    @property
    def data_count(self) -> int:
        """Return how many bricks hold one full copy of a file. It exceeds 1 only if dispersed."""
        return max(1, self.disperse_count - self.redundancy_count)


class Volume(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """A volume with its bricks and options.

    options: The options that the user set, plus those stored when the volume was created.
    username, password: The credentials of trusted clients.
    joining: The future subvolumes while bricks are being added. The new bricks are already running,
        but clients do not know of them yet.
    job: The id of the volume's latest job (core/volumes/jobs.py).
    capacity, sizing: The requested size in bytes and the placement rules. `capacity` is 0 if the
        user chose the bricks.
    origin: For a clone, the volume name that its bricks use for each other (see `pending_name`).
    tls: The pool's certificate authority that signs the certificates of the volume's bricks and
        services. It is empty if the administrator provides the files.
    option_order: For a volume that was taken over, the order in which glusterd listed its options.
    """

    id: str
    name: str
    state: VolumeState
    username: GeneratedSecret
    password: GeneratedSecret
    subvols: tuple[Subvolume, ...]
    transport: str = "tcp"
    options: dict[str, str] = {}
    metadata: dict[str, str] = {}
    quota_version: int = 0
    # The number of starts. `start force` also increments it, which makes peers retry failed bricks.
    starts: int = 0
    joining: tuple[Subvolume, ...] = ()
    job: str = ""
    capacity: int = 0
    sizing: Sizing | None = None
    origin: str = ""
    tls: GeneratedSecret = ""
    # The revision of the latest rotation of the pool's secret that preceded the current password.
    rekeyed: int = 0
    # The number of password changes while the volume was started. Each one restarts its services.
    rekeys: int = 0
    # The values of client.ssl and server.ssl in use, if `options` has others for the next start.
    running_tls: dict[str, str] = {}
    option_order: tuple[str, ...] = ()
    # Client access lists that were removed since the start, but that running bricks may still have.
    lifted: tuple[str, ...] = ()
    # The volume has grown from one set, and its new sets may lack directories (second_set.py).
    spreading_top: bool = False
    # Clients lock what they change, although the volume has no redundancy (careful_migration.py).
    client_locks: bool = False
    # An option has changed the hashes of existing names (name_search.py).
    rehashed: bool = False
    # The number of new graphs that clients were given to refresh their layouts (stale_layouts.py).
    graph_number: int = 0
    # The volume was created with the defaults of core/options/protections.py, or upgraded to them.
    safe_defaults: bool = False

    def pending_name(self, brick: Brick) -> str:
        """Return the NAME in trusted.afr.NAME, where other copies record this brick's pending
        heals.

        A clone's files carry these attributes from before the cloning, so a clone keeps using the
        names of its original volume.
        """
        return f"{self.origin or self.name}-client-{brick.index}"

    def with_joining(self) -> Volume:
        """Return the volume as its bricks see it, including the bricks that are being added."""
        return msgspec.structs.replace(self, subvols=self.joining) if self.joining else self

    def bricks(self) -> Iterator[Brick]:
        for subvol in self.subvols:
            yield from subvol.bricks

    def subvol_of(self, brick: Brick) -> Subvolume:
        """Return the subvolume that contains this brick of the volume."""
        return next(s for s in self.subvols if any(b.id == brick.id for b in s.bricks))

    def with_bricks(self, changed: Callable[[Brick], Brick]) -> Volume:
        """Return a copy of the volume with `changed` applied to each brick."""
        subvols = tuple(
            msgspec.structs.replace(subvol, bricks=tuple(map(changed, subvol.bricks)))
            for subvol in self.subvols
        )
        return msgspec.structs.replace(self, subvols=subvols)

    @property
    def set_size(self) -> int:
        """Return the number of bricks per replica or disperse set, or 1 for a distribute volume."""
        return 1 if self.kind == "distribute" else len(self.subvols[0].bricks)

    @property
    def brick_index_next(self) -> int:
        """Return the index for the next new brick, which is one above the highest in use.

        The index of a removed brick can be reused, as has been observed with glusterd.
        """
        return 1 + max(b.index for b in self.with_joining().bricks())

    def peer_ids(self) -> tuple[str, ...]:
        """Return the ids of the peers that have bricks of this volume, in brick order."""
        return tuple(dict.fromkeys(b.peer_id for b in self.bricks()))

    @property
    def kind(self) -> VolumeType:
        return self.subvols[0].type.value

    @property
    def replicas(self) -> int:
        """Return the number of bricks in a replica set, or 0 for other volume types."""
        return self.subvols[0].replica_count

    @property
    def type_name(self) -> str:
        """Return the GlusterD2 name of the type, such as Distribute or Dist-Replicate."""
        kind = self.subvols[0].type.value.capitalize()
        return kind if kind == "Distribute" or len(self.subvols) == 1 else f"Dist-{kind}"


class BrickClaim(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """Reserves a path on a peer for one brick.

    `fsid` identifies the file system (from statvfs) and is used for shared-brick-count. `inode` is
    the inode of the directory. Both are 0 while unknown. `leaving` means that the brick has been
    removed from its volume, but its process keeps running until the clients have disconnected.

    `btrfs` is the UUID of the file system if it is btrfs, where each subvolume has its own `fsid`.
    `emptied_at` is when the brick last entered an existing volume without any files, or 0.
    `alias` repeats that of the brick, so that a peer can look it up without reading its volumes.
    `mount_dir` is the brick's path below its mount point. Every glusterd needs it for snapshots, so
    it is kept current for as long as a takeover can be undone.
    """

    volume: str
    brick: str
    fsid: int = 0
    inode: int = 0
    leaving: bool = False
    btrfs: str = ""
    emptied_at: float = 0.0
    alias: str = ""
    mount_dir: str = ""

    @property
    def file_system(self) -> int | str:
        """Return a value that is equal for bricks that share their free space, or 0 if unknown."""
        return self.btrfs or self.fsid


class GlobalOptions(Record, frozen=True, kw_only=True, omit_defaults=True):
    options: dict[str, str] = {}


class OptionGroup(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A set of options, defined by an administrator, that can be applied to a volume together."""

    options: dict[str, str]
    description: str = ""


class Lock(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A lock that a transaction holds from begin to end.

    `since` is in epoch seconds, by the clock of the peer that took the lock.
    """

    transaction: str
    owner: str
    command: str
    since: float
