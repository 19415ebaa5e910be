"""What the pool stores of itself, its peers and its volumes, as typed records.

It must not know where they are kept or how they are read: that is model.py, by which the rest of
the daemon names them (`model.Volume`).
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterator
from typing import Literal

import msgspec

from gd2raft.core.shared import shared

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

    def with_bricks(self, changed: Callable[[Brick], Brick]) -> Volume:
        """With what `changed` makes of each brick."""
        subvols = tuple(
            msgspec.structs.replace(subvol, bricks=tuple(map(changed, subvol.bricks)))
            for subvol in self.subvols
        )
        return msgspec.structs.replace(self, subvols=subvols)

    @property
    def set_size(self) -> int:
        """How many bricks belong together: 1 in a distribute volume."""
        return 1 if self.kind == "distribute" else len(self.subvols[0].bricks)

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
