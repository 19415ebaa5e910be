"""brick.prepare: turn a directory into a brick. The undo restores its previous state.

Before anything is changed, the previous state is saved as a note in undo/ in the daemon's state
directory. An undo can then restore it, even after a crash or under another leader.
"""

import contextlib
import os
import time
import uuid

import msgspec

from gd2raft.brick import pending_marks
from gd2raft.commands.step_kinds import PREPARE_BRICK, PrepareBrick
from gd2raft.core import model
from gd2raft.core.storage import devices
from gd2raft.core.volumes.brick_layout import INDICES
from gd2raft.core.volumes.peer_bricks import BrickIndex
from gd2raft.devices import durable_names
from gd2raft.devices.snapshots import btrfs
from gd2raft.steps import brick_contents, brick_identity, brick_paths, brick_use, notes
from gd2raft.steps.brick_paths import VOLUME_ID, explained
from gd2raft.steps.step import Facts, StepCode, StepContext
from gd2raft.steps.threads import in_thread

GROUP_MODE = 0o2775
"""The mode of a brick directory that belongs to a group, as in heketi.

The group may write to the directory, and new files inherit the group.
"""
OWN_DIRECTORIES = (INDICES, ".glusterfs")
"""The directories that a new brick starts with, innermost first."""


class Note(msgspec.Struct, frozen=True):
    """The state of a brick directory before the step.

    `made` means that the step creates the directory. `mark` is its previous volume-id in hex, or
    "". `missing` lists the subdirectories that did not exist. `mount` is the mount point of its
    file system, or "" if that is irrelevant. `gets_attribute` means that the step sets ext4's
    attribute D.
    """

    path: str
    made: bool
    mark: str
    missing: tuple[str, ...] = ()
    mount: str = ""
    gets_attribute: bool = False


class Known(msgspec.Struct, frozen=True):
    """Facts from the pool's state that the checks need.

    `bricks` and `devices` hold this peer's bricks and its devices' paths. `elsewhere` lists other
    peers' bricks with overlapping paths. `fresh` means that the volume is still being created, and
    `joining` that the directory is being added to an existing volume. `heals` is false for a volume
    without redundancy.
    """

    bricks: BrickIndex
    elsewhere: list[brick_use.Elsewhere]
    fresh: bool
    devices: list[str] = []
    joining: bool = False
    reset: bool = False
    heals: bool = True


async def do(context: StepContext, arguments: PrepareBrick) -> Facts:
    # An untouched directory is no other peer's brick, which saves a look at every peer.
    untouched = await in_thread(brick_paths.untouched, arguments.path)
    view = context.view()
    volume = view.volume(arguments.volume)
    fresh = volume is None or volume.id != arguments.volume_id
    in_use = {(b.peer_id, b.path) for b in volume.bricks()} if volume else set()
    known = Known(
        bricks=view.brick_index(context.peer_id),
        elsewhere=[] if untouched else brick_use.elsewhere(view, context.peer_id, arguments.path),
        fresh=fresh,
        joining=not (fresh or arguments.keep or (context.peer_id, arguments.path) in in_use),
        reset=not arguments.keep and (context.peer_id, arguments.path) in in_use,
        heals=volume is None or volume.kind != "distribute",
        devices=[device.path for device in devices.of_peer(view, context.peer_id)],
    )
    # peer replace and adopt-brick give a brick a new place, and have checked its stamp there.
    is_in_place = (context.peer_id, arguments.path) in in_use
    is_checked = arguments.keep and not (is_in_place and arguments.empty)
    if volume is not None and not (untouched or is_checked):
        await brick_identity.check_not_another_brick(context, volume, arguments.path)
    facts = await in_thread(_prepare, context, arguments, known)
    if arguments.empty and known.joining and _heals_copies(volume):
        await in_thread(_mark_new_copy, arguments.path)
    if not fresh and known.heals and await in_thread(brick_contents.is_blank, arguments.path):
        return {**facts, "emptied_at": time.time()}
    return facts


def _heals_copies(volume: model.Volume | None) -> bool:
    """Return whether the replicate xlator will fill an empty brick that joins the volume."""
    started = volume is not None and volume.state is model.VolumeState.STARTED
    return started and volume is not None and volume.kind != "disperse"


def _mark_new_copy(path: str) -> None:
    with explained(path):
        if not brick_contents.user_entry(path):
            pending_marks.mark_empty(path)


async def undo(context: StepContext, arguments: PrepareBrick) -> Facts:
    await in_thread(_restore, context, arguments)
    return {}


def _prepare(context: StepContext, arguments: PrepareBrick, known: Known) -> Facts:
    with brick_use.alone_in(os.path.dirname(arguments.path)):
        return _check_and_mark(context, arguments, known)


def _check_and_mark(context: StepContext, arguments: PrepareBrick, known: Known) -> Facts:
    path = arguments.path
    ours = uuid.UUID(arguments.volume_id).bytes
    first_run = notes.read(context, _name_of(arguments), Note) is None
    empty = arguments.empty and first_run
    # A directory that left this volume still has its mark, but not its current data.
    joining = known.joining and first_run and not arguments.provisioned
    if arguments.keep and os.path.isdir(path) and brick_paths.volume_id_of(path) == ours:
        empty = False
    if empty:
        # Without self-heal, what GlusterFS left on an emptied brick cannot bring files back.
        is_wiped = known.reset and not known.heals and not brick_paths.mark_of(path)
        if not is_wiped or brick_contents.user_entry(path):
            brick_contents.check_empty(path, strict=not arguments.force, reset=known.reset)
    elif joining:
        brick_contents.check_no_former_files(path)
    brick_paths.check_place(
        path,
        () if arguments.provisioned else (context.localstatedir, context.rundir),
        brick_paths.suspects(path, known.bricks),
    )
    if not arguments.provisioned:
        brick_paths.check_no_state(path)
        brick_paths.check_no_device(path, known.devices)
    if empty or joining or brick_paths.volume_id_of(path) != ours:
        if not (arguments.reuse or arguments.force):
            # Check this first. Force also overrides the checks below, so the user must see this
            # error before being advised to use force.
            brick_paths.check_free(path)
        made = brick_paths.check_directory(
            path,
            create=arguments.create_folder,
            allow_root=arguments.allow_root,
            allow_mount=arguments.allow_mount,
        )
        # Avoid a needless scan of all processes, which is slow on a large machine.
        if not brick_paths.untouched(path):
            brick_use.check_unserved(path, context.running_bricks())
        brick_use.check_not_elsewhere(path, known.elsewhere)
        mark = brick_paths.volume_id_of(path)
        # Provisioned storage is removed by the undo of its own step.
        mount = "" if arguments.provisioned else brick_paths.mount_of(path)
        notes.write(
            context,
            _name_of(arguments),
            Note(
                path,
                made,
                mark.hex() if mark else "",
                _missing(path),
                mount,
                _needs_attribute(path),
            ),
        )
        with explained(path):
            brick_contents.forget_history(path)
    elif known.fresh and first_run:
        raise brick_use.same_directory(path)
    with explained(path):
        return _mark(path, ours, arguments.gid)


def _needs_attribute(path: str) -> bool:
    """Return whether ext4's attribute D would protect the whole brick, and is still missing."""
    with explained(path):
        disk = durable_names.disk_of(path)
        if not disk.loses_names or disk.fstype not in durable_names.WITH_ATTRIBUTE:
            return False
        is_unused = not os.path.exists(path) or durable_names.is_unused(path)
    return is_unused and not durable_names.has_attribute(path)


def _missing(path: str) -> tuple[str, ...]:
    return tuple(
        directory
        for directory in OWN_DIRECTORIES
        if not os.path.lexists(os.path.join(path, directory))
    )


def _mark(path: str, volume_id: bytes, gid: int) -> Facts:
    with contextlib.suppress(FileExistsError):
        os.mkdir(path, 0o755)
    brick_paths.check_xattrs(path)
    brick_paths.check_block_size(path)
    if gid:
        os.chown(path, -1, gid)
        os.chmod(path, GROUP_MODE)
    os.setxattr(path, VOLUME_ID, volume_id)
    if _needs_attribute(path):
        durable_names.set_attribute(path, on=True)
    brick_contents.make_indices(path)
    facts = {"fsid": os.statvfs(path).f_fsid, "inode": os.stat(path).st_ino}
    return {**facts, "btrfs": disk} if (disk := btrfs.uuid_of(path)) else facts


def _restore(context: StepContext, arguments: PrepareBrick) -> None:
    note = notes.read(context, _name_of(arguments), Note)
    if note is None:
        return
    with explained(note.path):
        if brick_paths.volume_id_of(note.path) == uuid.UUID(arguments.volume_id).bytes:
            _unmark(note)
        else:
            _not_ours(note)
    notes.remove(context, _name_of(arguments))


def _not_ours(note: Note) -> None:
    """Undo the step for a directory that does not have this volume's mark.

    The directory may be gone, may never have been marked, or may have another volume's mark by now.
    Its disk may also be unmounted, in which case it could still have our mark.
    """
    if note.mount:
        brick_paths.check_there(note.path, note.mount)
    if note.made:
        # A crash occurred between mkdir and the mark. rmdir never removes a non-empty directory.
        with contextlib.suppress(OSError):
            os.rmdir(note.path)


def _unmark(note: Note) -> None:
    if not brick_contents.user_entry(note.path):
        pending_marks.unmark_empty(note.path)
    if note.mark:
        os.setxattr(note.path, VOLUME_ID, bytes.fromhex(note.mark))
    else:
        os.removexattr(note.path, VOLUME_ID)
    if note.gets_attribute:
        durable_names.set_attribute(note.path, on=False)
    for directory in (*note.missing, *(("",) if note.made else ())):
        with contextlib.suppress(OSError):  # Keep a directory that contains data.
            os.rmdir(os.path.join(note.path, directory).rstrip("/"))


def _name_of(arguments: PrepareBrick) -> str:
    return f"{arguments.volume_id}\0{arguments.path}"


STEP = StepCode(PREPARE_BRICK, do, undo)
