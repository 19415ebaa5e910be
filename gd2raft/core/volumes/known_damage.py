"""Tells the rating of copies (rating.py) about damage that self-heal has no record of.

Features can add sources of such damage.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_LINKS_BROKEN
from gd2raft.core.plan import Refused


class Damage(NamedTuple):
    """The brick with the id `brick` may lack a file or its right data.

    `why` follows the brick's name in a sentence, and `do` is a clause that says how to repair it.
    `spreads` means that the brick serves wrong data without an error, so that self-heal could copy
    that data. `holders` are the ids of bricks that have the only copy of a file, even as arbiters.
    """

    brick: str
    why: str
    do: str
    spreads: bool = False
    holders: tuple[str, ...] = ()


class DamageSource(NamedTuple):
    find: Callable[[model.View, model.Volume], Iterable[Damage]]
    """Returns the damage of a volume's bricks. It is a pure function of the state."""
    doubts: Callable[[model.View, model.Volume], bool] | None = None
    """Returns whether self-heal could rebuild fragments that the source would verify first."""


def _broken_links(view: model.View, volume: model.Volume) -> Iterator[Damage]:
    why = "has damaged files, which have lost their hard links in .glusterfs"
    do = f"run `gd2 volume repair {volume.name} --wait`"
    for brick in volume.bricks():
        for condition in conditions.of_brick(view, brick):
            if condition.code == BRICK_LINKS_BROKEN.name:
                yield Damage(brick.id, why, do, spreads=brick.type is not model.BrickType.ARBITER)


_SOURCES = [DamageSource(_broken_links)]


def register(sources: Iterable[DamageSource]) -> None:
    """Add the sources while the daemon starts."""
    _SOURCES.extend(source for source in sources if source not in _SOURCES)


def doubts_fragments(view: model.View, volume: model.Volume) -> bool:
    """Return whether the daemon must not start a pass of self-heal on a dispersed volume."""
    return volume.kind == "disperse" and any(s.doubts and s.doubts(view, volume) for s in _SOURCES)


def could_spread(view: model.View, volume: model.Volume, subvol: model.Subvolume) -> bool:
    """Return whether self-heal could copy known damage in a set if it had to guess its source."""
    damage = of_volume(view, volume)
    return any(damage[brick.id].spreads for brick in subvol.bricks if brick.id in damage)


def of_volume(view: model.View, volume: model.Volume) -> dict[str, Damage]:
    """Return the damage by brick id. A distribute volume has no other copies to protect."""
    found: dict[str, Damage] = {}
    for source in _SOURCES if volume.kind != "distribute" else ():
        for damage in source.find(view, volume):
            first = found.get(damage.brick, damage)
            holders = tuple(dict.fromkeys((*first.holders, *damage.holders)))
            spreads = first.spreads or damage.spreads
            found[damage.brick] = first._replace(spreads=spreads, holders=holders)
    return found


def check_migration(
    view: model.View, volume: model.Volume, read: Iterable[model.Brick], can_accept: bool
) -> None:
    """Raise Refused for known damage, because a migration reads any one copy and deletes all."""
    found = of_volume(view, volume)
    if (brick := next((brick for brick in read if brick.id in found), None)) is None:
        return
    damage = found[brick.id]
    hint = (
        f"{damage.do}, and then repeat this command. The migration could keep a damaged copy and "
        "delete the good ones"
    )
    if can_accept:
        hint += ". To accept that, repeat the command using `gd2` and add accept-loss"
    raise Refused(
        f"the files of volume {volume.name} cannot be migrated safely, because brick "
        f"{brick_name(view, brick)} {damage.why}",
        hint=hint,
        code="copies-damaged",
    )
