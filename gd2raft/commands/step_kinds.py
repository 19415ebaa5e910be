"""The names and arguments of the steps that the built-in commands use.

The code that runs on a peer for each step is in gd2raft/steps.
"""

from gd2raft.core.copies.copy_comparison import Member
from gd2raft.core.plan import Arguments, StepKind


class PrepareBrick(Arguments, frozen=True, kw_only=True):
    """Check a path and turn it into a brick, with its volume-id mark and .glusterfs/indices.

    `force` allows the root partition and mount points and creates the directory, as in glusterd.
    `empty` requires an empty directory regardless of the other flags, because self-heal would trust
    any files that it finds there. `keep` is an exception to that: a directory that is already
    marked as a brick of this volume is accepted as it is.

    `provisioned` means that the path is in a file system that was created for the brick, below the
    daemon's own directory. `gid` is the group that owns the directory, or 0 for none.
    """

    volume: str
    volume_id: str
    path: str
    force: bool = False
    create_folder: bool = True
    allow_root: bool = False
    allow_mount: bool = False
    reuse: bool = False
    empty: bool = False
    keep: bool = False
    provisioned: bool = False
    gid: int = 0


class CheckBrick(Arguments, frozen=True, kw_only=True):
    """Check that the brick directory still exists and has this volume's volume-id mark.

    With `forced`, a lost brick is tolerated, but a brick of another volume is not.
    """

    volume: str
    volume_id: str
    path: str
    forced: bool = False


class StartBricks(Arguments, frozen=True, kw_only=True):
    """Run this peer's bricks of a volume that is not marked as started yet. The undo stops them."""

    volume: str


class HoldBrick(Arguments, frozen=True, kw_only=True):
    """Stop a brick's process and keep it stopped until the transaction ends."""

    volume: str
    path: str


class InheritBrick(Arguments, frozen=True, kw_only=True):
    """Check that a new machine has no other directory in place of the brick with this id."""

    volume: str
    brick: str


class AdoptBrick(Arguments, frozen=True, kw_only=True):
    """Check that `path` is the directory of the brick with this id, and has its latest writes."""

    volume: str
    brick: str
    path: str
    accept_loss: bool = False


class MarkLeft(Arguments, frozen=True, kw_only=True):
    """Note in the directory `path`, if it is a copy of the brick with this id, that it was left."""

    volume: str
    brick: str
    path: str


class SetAside(Arguments, frozen=True, kw_only=True):
    """Move the files of a stopped brick to the directory `name` in .glusterfs/stale."""

    volume: str
    path: str
    name: str


class MarkPendingHeal(Arguments, frozen=True, kw_only=True):
    """Mark the other copies so that self-heal fills the brick `<volume>-client-<index>`.

    `path` is the new, empty directory on this peer. `others` holds the client indices of the other
    bricks in the set, of which at least `others_min` must be online.
    """

    volume: str
    path: str
    index: int
    subvolume: str
    others: list[int]
    others_min: int
    replicate: bool


class KeepHealing(Arguments, frozen=True, kw_only=True):
    """Keep triggering self-heal on this peer until nothing is pending. The step does not wait."""

    volume: str


class FollowVolume(Arguments, frozen=True, kw_only=True):
    """Bring this peer's processes and clients in line with the committed state of the volume.

    The step fails while a process that it waits for is not running. `bricks` holds the paths of the
    bricks to wait for, on any peer, and None means all bricks. This keeps a command from failing
    because an unrelated brick was already down. A job's process is always waited for.
    """

    volume: str
    bricks: list[str] | None = None


class InvitePeer(Arguments, frozen=True, kw_only=True):
    """Ask the daemon at `address` to join this pool. The undo withdraws the invitation."""

    address: str
    peer_id: str


class DismissPeer(Arguments, frozen=True, kw_only=True):
    """Notify a peer that it is no longer a member of the pool."""

    address: str
    peer_id: str


class BrickPassword(Arguments, frozen=True, kw_only=True):
    """Check that no mount on a peer needs the volume's current password to use this brick."""

    volume: str
    path: str


class BrickOnline(Arguments, frozen=True, kw_only=True):
    """Check that the brick's process is running and has signed in.

    With `healed`, also check that no other copy is waiting to be healed from this brick.
    """

    volume: str
    path: str
    healed: bool = False


class CompareBricks(Arguments, frozen=True, kw_only=True):
    """Check that the bricks of a set differ only where self-heal has recorded a difference.

    `remedy` is the advice if they do not. With `fill_blank`, the bricks that have files are marked
    as heal sources for the bricks that have none.
    """

    volume: str
    members: list[Member]
    remedy: str
    fill_blank: bool = False

    @property
    def path(self) -> str:
        return next(member.path for member in self.members if member.returning)


class BrickRedundant(Arguments, frozen=True, kw_only=True):
    """Check that removing the bricks `leaving` (ids) from set number `subvolume` loses no data."""

    volume: str
    subvolume: int
    leaving: list[str]


class BrickRecoverable(BrickRedundant, frozen=True, kw_only=True):
    """Like BrickRedundant, but also pass if the replacement peer `successor` has those bricks."""

    successor: str


class BrickSpare(Arguments, frozen=True, kw_only=True):
    """Check that clients can do without this brick (an id) while its successor is filled.

    `can_wait` selects the stricter rule of `availability.awaited_by_move`.
    """

    volume: str
    brick: str
    can_wait: bool = False


class BrickEmptied(Arguments, frozen=True, kw_only=True):
    """Check that no files remain on a brick after its data was migrated."""

    volume: str
    path: str


class ClaimDirectories(Arguments, frozen=True, kw_only=True):
    """Mark a brick as the source of its directories' attributes, before a second set is added."""

    volume: str
    path: str


class InheritRoot(Arguments, frozen=True, kw_only=True):
    """Give a new brick's root the owner, the mode and the attributes of the volume's top directory."""

    volume: str
    path: str


class MarkReplica(Arguments, frozen=True, kw_only=True):
    """Mark the good copy at `path` as the heal source for new, empty copies.

    `clients` names the new copies (see Volume.pending_name). With `lasting`, the undo keeps the
    mark, because it may have existed before. A needless mark only causes one extra comparison.
    """

    volume: str
    path: str
    clients: list[str]
    lasting: bool = False


class MarkReplaced(MarkReplica, frozen=True, kw_only=True):
    """Like MarkReplica, but skipped if peer `successor` has the brick with changes others lack."""

    successor: str


class LeaveBrick(Arguments, frozen=True, kw_only=True):
    """Let clients disconnect from a brick that has left its volume, then stop its process."""

    volume: str
    path: str


class StopJob(Arguments, frozen=True, kw_only=True):
    """Wait until the process of a cancelled job has exited."""

    volume: str
    job: str


class SetUpDevice(Arguments, frozen=True, kw_only=True):
    """Set up a disk (lvm) or directory (loop) as a device. The undo restores its previous state.

    `size` applies to a loop device, and 0 means all free space. The step reports the facts size,
    extent and mounts (see core.storage.devices.Device).
    """

    provisioner: str
    device: str
    path: str
    size: int = 0


class MeasureDevice(Arguments, frozen=True, kw_only=True):
    """Measure a device and report the result as the fact `size`.

    `asked` is the size that was requested when the device was added, and 0 means all of it. The
    step fails if the device is smaller than the `held` bytes that are allocated to bricks.
    """

    provisioner: str
    device: str
    path: str
    asked: int = 0
    held: int = 0


class FindDevice(Arguments, frozen=True, kw_only=True):
    """Check that this peer has the disk of another peer's device, and report the fact `mounts`.

    With `may_be_lost`, a missing disk yields the facts of a lost device instead of a failure.
    """

    provisioner: str
    device: str
    path: str
    may_be_lost: bool = False


class DropDevice(Arguments, frozen=True, kw_only=True):
    """Remove everything that gd2raft created on a device that has left the pool."""

    provisioner: str
    device: str
    path: str


class MakeStorage(Arguments, frozen=True, kw_only=True):
    """Create and mount the file system of a new brick. The undo removes it completely.

    `brick` is the brick id in hex. For the sizes, see core.storage.devices.Space.
    """

    provisioner: str
    device: str
    device_path: str
    brick: str
    mount: str
    size: int
    pool: int
    metadata: int = 0
    arbiter: bool = False


class GrowStorage(Arguments, frozen=True, kw_only=True):
    """Give bricks of a volume the sizes in their allocation records, whose keys are `spaces`."""

    volume: str
    spaces: list[str]


class FreeStorage(Arguments, frozen=True, kw_only=True):
    """Release the storage of bricks that were removed from their volumes.

    `spaces` holds the keys of the allocation records, which the peer deletes afterwards.
    """

    spaces: list[str]


class RunHooks(Arguments, frozen=True, kw_only=True):
    """Run the administrator's "pre" hook scripts for an operation.

    A script that fails or hangs does not affect the command.
    """

    operation: str
    volume: str
    options: list[str] = []


PREPARE_BRICK = StepKind(
    "brick.prepare",
    PrepareBrick,
    undoable=True,
    timeout_s=30,
    left="directory {path} is still marked as a brick of volume {volume}",
)
CHECK_BRICK = StepKind(
    "brick.check",
    CheckBrick,
    undoable=True,
    timeout_s=30,
    traceless=True,
    missed="brick {path} was not checked beforehand",
)
START_BRICKS = StepKind(
    "bricks.start",
    StartBricks,
    undoable=True,
    timeout_s=40,
    missed="its bricks of volume {volume} may not be running yet",
    left="its bricks of volume {volume} may still be running",
)
HOLD_BRICK = StepKind(
    "brick.hold",
    HoldBrick,
    undoable=True,
    timeout_s=40,
    missed="the process of brick {path} was not stopped beforehand",
    left="brick {path} may still be prevented from starting",
)
RESUME_BRICK = StepKind(
    "brick.resume",
    HoldBrick,
    timeout_s=40,
    missed="brick {path} was not started; start it with `gd2 volume start {volume} force`",
)
SET_ASIDE = StepKind(
    "brick.set-aside",
    SetAside,
    undoable=True,
    timeout_s=60,
    left="the files of brick {path} may still be in its directory .glusterfs/stale/{name}",
)
PURGE_OLD_FILES = StepKind(
    "brick.purge",
    HoldBrick,
    timeout_s=40,
    missed="the old files of brick {path} were not deleted; repeat the command",
)
BRICK_CURRENT = StepKind("brick.current", HoldBrick, undoable=True, timeout_s=40, traceless=True)
INHERIT_BRICK = StepKind("brick.inherit", InheritBrick, undoable=True, timeout_s=40, traceless=True)
ADOPT_BRICK = StepKind("brick.adopt", AdoptBrick, undoable=True, timeout_s=40, traceless=True)
BRICK_VACATED = StepKind("brick.vacated", HoldBrick, undoable=True, timeout_s=20, traceless=True)
MARK_LEFT = StepKind(
    "brick.mark-left",
    MarkLeft,
    timeout_s=20,
    missed="a copy of the brick at {path} may be taken for the current one, so move it away",
)
RELEASE_STORAGE = StepKind(
    "storage.release",
    HoldBrick,
    undoable=True,
    timeout_s=40,
    left="brick {path} may stay unmounted until its daemon restarts",
)
MARK_PENDING_HEAL = StepKind(
    # This is the wire name. In AFR, a copy with a pending mark "blames" another copy.
    "brick.blame",
    MarkPendingHeal,
    undoable=True,
    timeout_s=60,
    missed="self-heal may overlook its new brick of volume {volume}; run `gd2 volume heal {volume} "
    "full`",
    left="a brick of volume {volume} may still be marked as needing a full heal",
)
KEEP_HEALING = StepKind(
    "volume.heal",
    KeepHealing,
    timeout_s=10,
    missed="self-heal of volume {volume} was not triggered on that peer; it runs automatically "
    "every ten minutes",
)
FOLLOW_VOLUME = StepKind(
    "volume.follow",
    FollowVolume,
    timeout_s=40,
    missed="some of its processes and clients have not applied the change to volume {volume} "
    "yet; its daemon applies the change as soon as it can",
)
INVITE_PEER = StepKind(
    "peer.invite",
    InvitePeer,
    undoable=True,
    timeout_s=20,
    left="{address} may still consider itself a member of the pool",
)
ADMIT_PEER = StepKind(
    "peer.admit",
    InvitePeer,
    undoable=True,
    timeout_s=45,
    once=True,
    left="{address} may still consider itself a member of the pool",
)
WELCOME_PEER = StepKind(
    "peer.welcome",
    InvitePeer,
    timeout_s=30,
    missed="{address} has not confirmed that it has received the pool's configuration yet; it keeps "
    "trying to catch up",
)
DISMISS_PEER = StepKind(
    "peer.dismiss",
    DismissPeer,
    timeout_s=10,
    missed="{address} was not notified that it left the pool; it finds out when it next contacts "
    "a peer",
)
BRICK_ONLINE = StepKind("brick.online", BrickOnline, undoable=True, timeout_s=15, traceless=True)
BRICK_PASSWORD = StepKind(
    "brick.password", BrickPassword, undoable=True, timeout_s=15, traceless=True
)
BRICK_REDUNDANT = StepKind(
    "brick.redundant", BrickRedundant, undoable=True, timeout_s=110, traceless=True
)
BRICK_RECOVERABLE = StepKind(
    "brick.recoverable", BrickRecoverable, undoable=True, timeout_s=110, traceless=True
)
BRICK_SPARE = StepKind("brick.spare", BrickSpare, undoable=True, traceless=True)
COMPARE_BRICKS = StepKind(
    "brick.compare",
    CompareBricks,
    undoable=True,
    timeout_s=3600,
    left="directories that were meant for volume {volume} may still be marked as needing self-heal",
)
BRICK_EMPTIED = StepKind(
    "brick.emptied", BrickEmptied, undoable=True, timeout_s=6 * 3600, traceless=True
)
CLAIM_DIRECTORIES = StepKind(
    "directories.claim",
    ClaimDirectories,
    undoable=True,
    timeout_s=3600,
    traceless=True,
    missed="the directories of brick {path} were not prepared for a second set; check their modes "
    "and owners after the rebalance",
)
INHERIT_ROOT = StepKind(
    "root.inherit",
    InheritRoot,
    undoable=True,
    left="directory {path} may still have the owner, the mode and the ACLs of volume {volume}",
)
MARK_REPLICA = StepKind(
    "replica.mark",
    MarkReplica,
    undoable=True,
    timeout_s=30,
    left="brick {path} may still list its other copies as needing a full heal",
)
MARK_REPLACED = StepKind(
    "replica.mark-replaced", MarkReplaced, undoable=True, timeout_s=60, left=MARK_REPLICA.left
)
FILL_REPLICA = StepKind(
    "replica.fill",
    MarkReplica,
    timeout_s=50,
    missed="healing of the new copies of brick {path} has not started yet; self-heal runs "
    "automatically every ten minutes",
)
LEAVE_BRICK = StepKind(
    "brick.leave",
    LeaveBrick,
    timeout_s=40,
    missed="brick {path} was removed from volume {volume} but may still be running; its daemon "
    "stops it as soon as it can",
)
STOP_JOB = StepKind(
    "job.stop",
    StopJob,
    timeout_s=40,
    missed="the rebalance or remove-brick process of volume {volume} may still be running; its "
    "daemon stops it as soon as it can",
)
RUN_HOOKS = StepKind(
    "hooks.run",
    RunHooks,
    undoable=True,
    timeout_s=60,
    traceless=True,
    missed="the pre-{operation} hook scripts were not run on that peer",
)
SET_UP_DEVICE = StepKind(
    "device.setup",
    SetUpDevice,
    undoable=True,
    timeout_s=60,
    left="{path} may still be set up as a device",
)
MEASURE_DEVICE = StepKind(
    "device.measure", MeasureDevice, undoable=True, timeout_s=60, traceless=True
)
FIND_DEVICE = StepKind("device.find", FindDevice, undoable=True, timeout_s=60, traceless=True)
DROP_DEVICE = StepKind(
    "device.drop",
    DropDevice,
    timeout_s=60,
    missed="gd2raft's data on device {path} may not have been removed",
)
MAKE_STORAGE = StepKind(
    "storage.make",
    MakeStorage,
    undoable=True,
    timeout_s=60,
    left="storage for a brick on {device_path} may still be allocated",
)
GROW_STORAGE = StepKind(
    "storage.grow",
    GrowStorage,
    timeout_s=60,
    missed="the bricks of volume {volume} on that peer have not grown yet; its daemon enlarges "
    "them as soon as it can",
)
FREE_STORAGE = StepKind(
    "storage.free",
    FreeStorage,
    timeout_s=60,
    missed="the space of the removed bricks has not been freed yet; its daemon frees it as soon "
    "as it can",
)
