"""Keeps a move from filling its target.

Other movers and clients write to the same set, so a figure from before the copy proves nothing. A
move looks again after each part, and gives up if the rest no longer fits. That needs no reservation,
and so it also works for sparse files and on file systems that cannot reserve space.
"""

from gd2raft.core.volumes.free_space import MIN_FREE, RESERVE, reserved
from gd2raft.migration.connection import BrickSet, Postponed
from gd2raft.migration.messages import WorkerConfig
from gd2raft.sunrpc.brick_files import Space

TOO_FULL = f"its new set would have less free space than {MIN_FREE[0]} or {RESERVE[0]}"


def fits(config: WorkerConfig, space: Space, size_bytes: int) -> bool:
    """Return whether a set with this space can take so much more."""
    min_free_bytes = reserved(space.total_bytes, config.options.get(*MIN_FREE))
    left_bytes = space.free_bytes - size_bytes
    # A brick lets a migration write into its reserve, and then refuses the writes of clients. It
    # subtracts the reserve from the free space that it reports, and reports 0 once it is reached.
    return left_bytes > 0 and left_bytes >= min_free_bytes


class SpaceWatch:
    """Follows one copy, which is expected to take `used_bytes` on the target."""

    def __init__(self, config: WorkerConfig, target: BrickSet, used_bytes: int) -> None:
        self._config = config
        self._target = target
        self._remaining_bytes = used_bytes

    def check_after(self, written_bytes: int) -> None:
        """Raise Postponed unless the rest fits. Undoing the move then frees what it has taken."""
        self._remaining_bytes = max(0, self._remaining_bytes - written_bytes)
        if not fits(self._config, self._target.space(), self._remaining_bytes):
            raise Postponed(TOO_FULL)
