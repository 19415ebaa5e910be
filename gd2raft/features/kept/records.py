"""The stored records of kept copies. The copies themselves are recorded only on their bricks.

Keys, below features/kept/:
    usage/PEER-ID       Usage, written by that peer while its bricks hold kept copies
    restores/VOLUME     Restore, the latest one
"""

from gd2raft.core import model
from gd2raft.core.keyspace import KeySpace
from gd2raft.features.check import records as checks

USAGE = f"{model.FEATURES}kept/usage/"
RESTORES = f"{model.FEATURES}kept/restores/"


BrickKey = tuple[str, str, int]


def key_of(brick: model.Brick) -> BrickKey:
    """Return a value that changes when a brick is moved or emptied."""
    return brick.id, brick.path, brick.epoch


class BrickUsage(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The bytes that a brick's kept copies take, and how many of its items are last copies."""

    volume: str
    brick: str
    path: str
    epoch: int = 0
    size: int = 0
    last: int = 0

    @property
    def key(self) -> BrickKey:
        return self.brick, self.path, self.epoch


class Usage(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    bricks: tuple[BrickUsage, ...] = ()


class Restore(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The restore of one item, which `peer_id` carries out.

    to, source: The path and the brick id that the user chose, if any.
    done, size: The bytes that have been processed, and an estimate of their total.
    restored: The path that the item has received.
    notes: The ways in which the result may differ from what the repair replaced.
    """

    volume: str
    id: str
    peer_id: str
    item: str
    path: str
    to: str = ""
    source: str = ""
    started: float = 0.0
    ended: float = 0.0
    done: int = 0
    size: int = 0
    restored: str = ""
    notes: tuple[str, ...] = ()
    error: str = ""


KEY_SPACES = (KeySpace(USAGE, Usage), KeySpace(RESTORES, Restore))


def usage_of(view: model.View, peer_id: str) -> Usage:
    return model.read(view.reader, USAGE + peer_id, Usage) or Usage()


def all_usage(view: model.View) -> list[tuple[str, BrickUsage]]:
    """Return the usage of every brick that holds kept copies, each with the id of its peer."""
    peers = (key.removeprefix(USAGE) for key, _ in view.reader.list(USAGE))
    return [(peer, usage) for peer in peers for usage in usage_of(view, peer).bricks]


def restore_of(view: model.View, volume: str) -> Restore | None:
    return model.read(view.reader, RESTORES + volume, Restore)


def item_being_restored(view: model.View, volume: str) -> str:
    restore = restore_of(view, volume)
    return restore.item if restore and not restore.ended else ""


def running_repair(view: model.View, volume: str) -> str:
    """Return the name of the directory into which a repair of the volume is writing, or ""."""
    run = checks.run_of(view, volume)
    return run.kept_directory if run and run.is_running and run.progress.action == "repair" else ""
