"""Records the bricks that have gone back in time, for example with a restored machine.

Self-heal has no marks for the writes that such a brick has lost. Its peer detects the rollback
(generations.py), keeps the brick offline and stores the proof here, where health and every decision
about copies can see it. The record also describes the files that refills have set aside.

Daemons up to 0.8.0 compared files instead, and their records name a file that differs. Such a
record applies until the brick is refilled or trusted.

Keys:
    health/copies/PEER-ID    RestoredCopies, written by that peer
"""

import shlex
from collections.abc import Iterator
from typing import Literal

from gd2raft.core import model
from gd2raft.core.copies.entries import readable
from gd2raft.core.findings import brick_name
from gd2raft.core.restored_bricks.generations import Rollback
from gd2raft.core.wording import duration

RESTORED_COPIES = "health/copies/"


class Comparison(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The comparison of a rolled-back brick with its set, which is under way unless it `has_stopped`.

    contents: Names and attributes are equal, and all bytes are being read.
    position, entries: Where this pass continues, and how many entries it has compared.
    differs: A path that differs, as Latin-1 text.
    obstacle: Why the brick cannot be compared at the moment.
    """

    contents: bool = False
    position: str = ""
    entries: int = 0
    differs: str = ""
    obstacle: str = ""

    @property
    def has_stopped(self) -> bool:
        return bool(self.differs or self.obstacle)


class OldFiles(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """What refills have set aside on a brick. `examples` has the first paths, as users see them."""

    volume: str = ""
    files: int = 0
    size: int = 0
    examples: tuple[str, ...] = ()


class RestoredCopy(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A brick that was rolled back in `epoch`. `other` is the id of a newer brick, if one is known.

    A record without `rollback` comes from an older daemon. That brick has yet to be compared, or its
    file `path` differs from that on `other`. `path` is Latin-1 text, as in a listing.
    """

    volume: str
    path: str = ""
    other: str = ""
    epoch: int = 0
    rollback: Rollback | None = None
    comparison: Comparison | None = None

    @property
    def is_being_compared(self) -> bool:
        return self.comparison is not None and not self.comparison.has_stopped

    @property
    def is_outdated(self) -> bool:
        """Whether another copy may have data that this brick lacks."""
        return self.rollback is None or self.rollback.held


class RestoredCopies(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """One peer's restored bricks and old files by brick id. Only daemons up to 0.8.0 use `token`."""

    token: str = ""
    bricks: dict[str, RestoredCopy] = {}
    old_files: dict[str, OldFiles] = {}


def key_of(peer_id: str) -> str:
    return RESTORED_COPIES + peer_id


def stored(view: model.View, peer_id: str) -> RestoredCopies:
    return model.read(view.reader, key_of(peer_id), RestoredCopies) or RestoredCopies()


def find(view: model.View, brick: model.Brick) -> RestoredCopy | None:
    record = view.record(key_of(brick.peer_id), RestoredCopies)
    restored = record.bricks.get(brick.id) if record is not None else None
    return restored if restored is not None and restored.epoch == brick.epoch else None


def of_volume(view: model.View, volume: model.Volume) -> Iterator[tuple[model.Brick, RestoredCopy]]:
    """Yield the bricks that do not count as complete copies."""
    if volume.kind != "distribute":
        for brick in volume.bricks():
            if (found := find(view, brick)) and found.is_outdated:
                yield brick, found


def volumes(view: model.View) -> list[model.Volume]:
    """Return the volumes that a record names, in order."""
    records = model.read_all(view.reader, RESTORED_COPIES, RestoredCopies)
    names = {restored.volume for record in records for restored in record.bricks.values()}
    return list(filter(None, map(view.volume, sorted(names))))


def old_files(view: model.View) -> Iterator[tuple[model.Volume, model.Brick, OldFiles]]:
    for record in model.read_all(view.reader, RESTORED_COPIES, RestoredCopies):
        for brick_id, files in record.old_files.items():
            if (volume := view.volume(files.volume)) is not None:
                yield from ((volume, b, files) for b in volume.bricks() if b.id == brick_id)


def with_stamp_of(view: model.View, owner: model.Brick) -> Iterator[str]:
    """Yield the ids of the bricks at whose place a peer has recorded the stamp of `owner`."""
    for record in model.read_all(view.reader, RESTORED_COPIES, RestoredCopies):
        for brick_id, restored in record.bricks.items():
            if restored.rollback is not None and restored.rollback.owner == owner.id:
                yield brick_id


def held_bricks(view: model.View) -> dict[str, str]:
    """Return by brick id why each brick that is kept offline is so."""
    held = {}
    for volume in volumes(view):
        for brick in volume.bricks():
            restored = find(view, brick)
            if restored is None or not is_held(view, volume, restored):
                continue
            owner = restored.rollback.owner if restored.rollback else ""
            why = describe_owner(view, volume, owner) if owner else verdict(restored)
            held[brick.id] = f"it {why}"
    return held


def verdict(restored: RestoredCopy) -> str:
    return "may hold a stale copy" if restored.is_being_compared else "holds a stale copy"


def is_held(view: model.View, volume: model.Volume, restored: RestoredCopy) -> bool:
    """Return whether the brick must stay offline."""
    if restored.rollback is not None:
        return restored.rollback.held
    return any(b.id == restored.other and find(view, b) is None for b in volume.bricks())


def command(
    view: model.View,
    volume: model.Volume,
    brick: model.Brick,
    action: Literal["refill", "trust", "purge"],
) -> str:
    """Return the command line that refills or trusts a brick, or deletes its old files."""
    name = brick_name(view, brick)
    return shlex.join(("gd2", "volume", "reset-brick", volume.name, name, action))


def describe(view: model.View, volume: model.Volume, restored: RestoredCopy) -> str:
    """Return the words that follow the brick's name in a sentence."""
    other = next((brick for brick in volume.bricks() if brick.id == restored.other), None)
    if (rollback := restored.rollback) is not None:
        if rollback.owner:
            return describe_owner(view, volume, rollback.owner)
        return _describe_rollback(rollback, brick_name(view, other) if other else "", restored)
    if other is None:
        return "was not compared with the other copies after a crash or a restore"
    path, name = restored.path.encode("latin-1").decode(errors="replace"), brick_name(view, other)
    if find(view, other):
        return f"or brick {name} holds a stale copy ({path!r} differs, and either may be older)"
    return f"holds a stale copy ({path!r} differs from brick {name})"


def describe_owner(view: model.View, volume: model.Volume, owner: str) -> str:
    """Return those words for a brick whose directory has the stamp of the brick `owner`."""
    for brick in volume.bricks():
        if brick.id == owner:
            return f"has the directory of brick {brick_name(view, brick)}"
    return "has the directory of a former brick"


def _describe_rollback(rollback: Rollback, newer: str, restored: RestoredCopy) -> str:
    lost_s = rollback.lacks.at - rollback.since
    span = f" by {duration(lost_s)}" if rollback.since and lost_s >= 1 else ""
    what = "has been emptied" if rollback.empty else f"was rolled back{span}"
    if not rollback.held:
        return f"{what}, and no other brick has the writes that it lost"
    why = f"brick {newer} is newer" if newer else "another copy may be newer"
    if restored.comparison is not None and restored.comparison.differs:
        why += f"; {readable(restored.comparison.differs)!r} differs"
    return f"{verdict(restored)} and is kept offline (it {what}, and {why})"
