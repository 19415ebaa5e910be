"""The records that say which bricks are damaged. damaged_bricks.py and inherited.py explain them."""

from gd2raft.core import model

INHERITED = f"{model.FEATURES}check/inherited/"
"""With a volume's name, the key of its Inherited record."""


class Contents(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """Identifies what a brick holds. A brick keeps its id when it is emptied, and passes its index
    on when it is replaced.
    """

    id: str
    index: int
    emptied_at: float = 0.0


class CutShort(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The check with the id `run` has ended at its limit of problems."""

    run: str
    deep: bool = False


class SetDamage(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The problems that concern the data or the existence of files in one set.

    members: The bricks of the set when the problems were found.
    damaged: The ids of those that may lack a file or its right data.
    spreading, holders: The ids of the bricks that core/volumes/known_damage.py describes.
    path: The first of the files.
    cut_short: Marks an entry without members, which says that any brick may have further damage.
    """

    members: tuple[Contents, ...]
    damaged: tuple[str, ...]
    spreading: tuple[str, ...] = ()
    holders: tuple[str, ...] = ()
    problems: int = 0
    path: str = ""
    cut_short: CutShort | None = None


class DamageSummary(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """Covers the first `problems` problems of the run with the id `run`.

    An older daemon preserves the summary without updating it, even when it stores another run.
    """

    run: str = ""
    problems: int = 0
    sets: tuple[SetDamage, ...] = ()


class InheritedDamage(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    brick: str
    epoch: int = 0
    spreads: bool = False


class Inherited(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The bricks that a restore or a clone has filled from copies with known damage."""

    volume: str
    bricks: tuple[InheritedDamage, ...]
