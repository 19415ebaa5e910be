"""root.inherit: give the root of a new set's brick the attributes of the volume's top directory.

GlusterFS copies the owner and the mode only at some later lookup, and the ACLs never. Each brick
checks permissions itself, so users could not create the names that hash to the new set.
"""

import contextlib

import structlog
from msgspec.structs import replace

from gd2raft.brick import root_attributes
from gd2raft.brick.root_attributes import Root
from gd2raft.commands.step_kinds import INHERIT_ROOT, InheritRoot
from gd2raft.core import model
from gd2raft.core.volumes.free_space import sets_of
from gd2raft.gluster.evidence.brick_disks import ROOT, of_bricks
from gd2raft.steps import notes
from gd2raft.steps.brick_paths import explained
from gd2raft.steps.step import Facts, StepCode, StepContext
from gd2raft.steps.threads import in_thread

log = structlog.get_logger("steps")


async def do(context: StepContext, arguments: InheritRoot) -> Facts:
    volume = context.view().volume(arguments.volume)
    assert volume is not None, "the transaction holds the volume's lock"
    if root := await _top_directory(context, volume):
        await in_thread(_inherit, context, arguments, root)
    else:
        # A volume whose disks are all lost gets a new brick before it can give up the old ones.
        log.warning(
            "no brick has reported the attributes of the top directory; set its owner, mode and "
            "ACLs again through a mount",
            volume=volume.name,
        )
    return {}


async def undo(context: StepContext, arguments: InheritRoot) -> Facts:
    await in_thread(_restore, context, arguments)
    return {}


async def _top_directory(context: StepContext, volume: model.Volume) -> Root | None:
    """Ask the oldest set that answers, because sets that glusterd has added can lack the ACLs."""
    online = context.features.online()
    for bricks in sets_of(volume):
        asked = [brick for brick in bricks if brick.peer_id in online and not brick.reset]
        if found := await of_bricks(context.features, ROOT, asked, volume):
            roots = {volume.pending_name(b): found[b.id] for b in asked if b.id in found}
            return root_attributes.current(roots)
    return None


def _inherit(context: StepContext, arguments: InheritRoot, root: Root) -> None:
    with explained(arguments.path):
        former = root_attributes.read(arguments.path)
        if former != replace(root, accused=(), version=0):
            notes.write(context, _name_of(arguments), former)
            root_attributes.write(arguments.path, root)


def _restore(context: StepContext, arguments: InheritRoot) -> None:
    if former := notes.read(context, _name_of(arguments), Root):
        with explained(arguments.path), contextlib.suppress(FileNotFoundError):
            root_attributes.write(arguments.path, former)
        notes.remove(context, _name_of(arguments))


def _name_of(arguments: InheritRoot) -> str:
    return f"root\0{arguments.path}"


STEP = StepCode(INHERIT_ROOT, do, undo)
