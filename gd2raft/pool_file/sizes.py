"""Compares the `size` and the `tags` of an existing volume with those in the file."""

from collections.abc import Iterator

from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_move import VolumeMove
from gd2raft.commands.volume_resize import CannotGrowInPlace, VolumeResize, resized
from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Invalid, Unreachable
from gd2raft.core.storage import device_choice, volume_moves
from gd2raft.core.storage.placement import BRICK_BYTES_MIN, NoSpace
from gd2raft.core.wording import counted
from gd2raft.pool_file import bricks
from gd2raft.pool_file.parsing import format_size

AT = ("size",)
Tags = dict[str, str] | None
"""None means that the file leaves the tags out."""


def growth(view: View, volume: model.Volume, size: int, tags: Tags) -> Iterator[Action]:
    """Resize the volume if its devices have room, and otherwise add sets."""
    name, more = volume.name, size - volume.capacity
    if not volume.capacity:
        message = f"volume {name} was created from bricks, so its size cannot be set"
        raise Invalid(message, at=AT, hint="list its bricks instead, as `gd2 spec` does")
    if more < 0:
        present = format_size(volume.capacity)
        raise Unreachable(
            f"volume {name} has {present}, and a brick cannot be made smaller",
            at=AT,
            hint=f"write `size: {present}` in the file. To shrink the volume by whole sets "
            "instead, replace size with the bricks to keep",
        )
    if not more:
        return
    obstacle = _obstacle_to_resize(view, volume, size)
    if obstacle and (_differ(volume, tags) or volume_moves.order_of(view, volume)):
        raise Unreachable(
            f"volume {name} cannot grow on its present devices, and has yet to move to the new ones",
            at=AT,
            hint=f"apply the file again after `gd2 volume move {name} status --wait`",
        )
    if obstacle and more >= BRICK_BYTES_MIN:
        arguments = ("volume", "add-brick", name, "size", format_size(more))
        note = f"the volume cannot be resized ({obstacle}), so it gets new sets; {bricks.GROWN}"
        yield Action(VolumeExpand(volume=name, size=more), arguments, AT, note=note)
        return
    request = VolumeResize(volume=name, size=size)
    yield Action(request, ("volume", "resize", name, format_size(size)), AT)


def _obstacle_to_resize(view: View, volume: model.Volume, size: int) -> str:
    try:
        resized(view, volume, size)
    except (NoSpace, CannotGrowInPlace) as error:
        return error.message
    return ""


def _differ(volume: model.Volume, tags: Tags) -> bool:
    return tags is not None and tags != device_choice.tags_of(volume)


def move(view: View, volume: model.Volume, tags: Tags) -> Iterator[Action]:
    if tags is None or not _differ(volume, tags):
        return
    name = volume.name
    count = len(volume_moves.bricks_to_move(view, device_choice.with_tags(volume, tags)))
    follow = f"the bricks move in the background; follow them with `gd2 volume move {name} status`"
    yield Action(
        VolumeMove(volume=name, tags=tags),
        ("volume", "move", name, "tags", device_choice.shown_tags(tags)),
        ("tags",),
        destructive=f"replaces {counted(count, 'brick')} of volume {name}" if count else "",
        note=follow if count else "",
    )
