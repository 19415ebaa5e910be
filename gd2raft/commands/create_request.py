"""The request of `volume create`, which the layout and sizing modules also read."""

from typing import Annotated

from gd2raft.core.plan import Request
from gd2raft.core.transactions.requests import ADDED, FOUND


class BrickRequest(Request, frozen=True, kw_only=True):
    """`peerid` is the id, name or address of a peer."""

    peerid: str
    path: str
    type: str = ""


class SubvolRequest(Request, frozen=True, kw_only=True):
    type: str
    bricks: list[BrickRequest]
    replica: int = 0
    arbiter: int = 0
    disperse_count: int = 0
    disperse_data: int = 0
    disperse_redundancy: int = 0


class VolumeCreate(Request, frozen=True, kw_only=True):
    """Exactly one of `subvols`, `bricks` and `size` must be set.

    `subvols` is GlusterD2's form. `bricks` holds PEER:/path entries in glusterd's order. `bricks`
    and `size` are combined with the counts, such as `replica`.

    With `size` (in bytes), bricks are placed on devices (see commands/sizing.py). `distribute` is
    the number of sets, and 0 means as few as the brick size limit allows. The bricks of a set are
    placed in different zones where possible, and `subvolume_zones_overlap` false makes that
    mandatory. `snapshot` reserves `snapshot_reserve_factor` times the space. `device_tags`
    restricts placement to devices with these tags.

    A volume starts with the options that glusterd would give it. `glusterd_defaults` matters only
    to a leader of release 1.0, which otherwise adds short TCP timeouts. `group` names an option
    group, which is applied before `options`.

    `owner` is UID:GID of the volume's root directory. `allow` is the volume's own list of clients,
    in place of the pool's. `snapshot_schedule` has the number of snapshots to keep by period, such
    as {"daily": 7}. With a schedule and without `snapshot`, bricks on LVM reserve 1.5 times
    the space.

    Only the heketi endpoints can set `identity`, the UUID for the volume, and `gid`, the group that
    may write to its root.
    """

    name: str
    transport: str = "tcp"
    subvols: list[SubvolRequest] = []
    bricks: list[str] = []
    replica: int = 0
    arbiter: int = 0
    thin_arbiter: int = 0
    disperse: int = 0
    disperse_data: int = 0
    disperse_redundancy: int = 0
    force: bool = False
    metadata: dict[str, str] = {}
    flags: dict[str, bool] = {}
    options: dict[str, str] = {}
    allow_advanced_options: bool = False
    allow_experimental_options: bool = False
    allow_deprecated_options: bool = False
    size: int = 0
    max_brick_size: int = 0
    distribute: int = 0
    average_file_size: int = 0
    snapshot: bool = False
    snapshot_reserve_factor: float = 1.0
    limit_peers: list[str] = []
    limit_zones: list[str] = []
    exclude_peers: list[str] = []
    exclude_zones: list[str] = []
    subvolume_zones_overlap: bool | None = None
    provisioner: str = ""
    device_tags: dict[str, str] = {}
    identity: str = ""
    gid: int = 0
    glusterd_defaults: Annotated[bool, ADDED] = False
    group: Annotated[str, ADDED] = ""
    has_shards: Annotated[bool, ADDED, FOUND] = False  # Reused bricks hold sharded files.
    owner: Annotated[str, ADDED] = ""
    allow: Annotated[list[str], ADDED] = []
    snapshot_schedule: Annotated[dict[str, int], ADDED] = {}
