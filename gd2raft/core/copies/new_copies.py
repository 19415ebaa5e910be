"""Records which bricks are new in their sets, and which of those have been compared with the others.

Self-heal copies only what is marked, so a new brick without marks can still lack files. It counts as
full only after the comparison in features/check/new_brick_comparison.py. The comparisons have a key
of their own, because the plans of commands depend on `Filling`, and would conflict with their progress.
"""

from gd2raft.core import model
from gd2raft.core.options import own_options

FILLING = f"{model.FEATURES}check/filling/"
"""With a volume's name, the key of its `Filling`."""
COMPARISONS = f"{model.FEATURES}check/comparisons/"
"""With a volume's name, the key of its `Comparisons`."""
AWAIT_COMPARISON = "user.await-comparison"
NOT_COMPARED = "is new, and has not been compared with the other bricks yet"
"""This follows the brick's name in a sentence."""


class Filling(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`bricks` has the client indices of the bricks that have not finished their first heal."""

    volume: str
    bricks: tuple[int, ...]


class Comparison(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The comparison of one new brick. The first three fields tell it from earlier bricks.

    after, files: The last path up to which the brick lacks nothing, and the entries until there.
    walked: Whether that holds for all paths.
    disputed: The gfids of the entries about which only a check can decide.
    obstacle: Why the comparison cannot continue at the moment.
    """

    brick: str
    peer_id: str
    epoch: int
    after: str = ""
    files: int = 0
    walked: bool = False
    disputed: tuple[str, ...] = ()
    obstacle: str = ""

    @property
    def has_passed(self) -> bool:
        return self.walked and not self.disputed

    def is_about(self, brick: model.Brick) -> bool:
        return (self.brick, self.peer_id, self.epoch) == (brick.id, brick.peer_id, brick.epoch)


class Comparisons(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    bricks: tuple[Comparison, ...] = ()


def unfilled(view: model.View, volume: str) -> tuple[int, ...]:
    filling = model.read(view.reader, FILLING + volume, Filling)
    return filling.bricks if filling else ()


def comparisons(view: model.View, volume: str) -> tuple[Comparison, ...]:
    record = model.read(view.reader, COMPARISONS + volume, Comparisons)
    return record.bricks if record else ()


def comparison_of(view: model.View, volume: str, brick: model.Brick) -> Comparison:
    """Return the stored comparison of a brick, or one that has not begun."""
    for comparison in comparisons(view, volume):
        if comparison.is_about(brick):
            return comparison
    return Comparison(brick=brick.id, peer_id=brick.peer_id, epoch=brick.epoch)


def uncompared(view: model.View, volume: model.Volume) -> list[model.Brick]:
    """Return the new bricks whose comparison has not passed."""
    indices = unfilled(view, volume.name)
    if not indices or volume.kind == "distribute":
        return []
    found = []
    for brick in volume.bricks():
        if brick.index in indices and not comparison_of(view, volume.name, brick).has_passed:
            found.append(brick)
    return found


def compared(view: model.View, volume: model.Volume) -> frozenset[int]:
    """Return the indices of the new bricks whose comparison has passed."""
    bricks = (brick for brick in volume.bricks() if brick.index in unfilled(view, volume.name))
    return frozenset(b.index for b in bricks if comparison_of(view, volume.name, b).has_passed)


def awaited_by_commands(view: model.View, volume: model.Volume) -> list[model.Brick]:
    """Return the bricks on which a typed command must not rely. A misspelled value protects."""
    is_waived = not own_options.is_on(volume.options, AWAIT_COMPARISON)
    return [] if is_waived else uncompared(view, volume)
