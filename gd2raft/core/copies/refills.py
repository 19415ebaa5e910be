"""The progress of self-heal on the new bricks of a volume, as the feature `refill` measures it."""

from collections.abc import Iterator

from gd2raft.core import model

PROGRESS = f"{model.FEATURES}refill/progress/"
"""With a volume's name, the key of its `Refills`."""


class Refill(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """One new brick. `brick`, `peer_id` and `epoch` tell it from earlier bricks in its place.

    from_empty: The brick lacked most data at first, unlike one that has returned with its files.
    copies_whole: The remaining data is mostly missing rather than outdated.
    earlier: Up to two times with the fraction that was done then, which give the recent speed.
    """

    brick: str
    peer_id: str
    epoch: int
    files: int = 0
    files_done: int = 0
    size: int = 0
    size_done: int = 0
    fraction: float = 0.0
    estimated: bool = False
    from_empty: bool = False
    copies_whole: bool = False
    finished: bool = False
    earlier: tuple[tuple[float, float], ...] = ()


class Refills(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    bricks: tuple[Refill, ...] = ()

    def of(self, brick: model.Brick) -> Refill | None:
        wanted = brick.id, brick.peer_id, brick.epoch
        return next((r for r in self.bricks if (r.brick, r.peer_id, r.epoch) == wanted), None)


def stored(view: model.View, volume: str) -> Refills:
    return model.read(view.reader, PROGRESS + volume, Refills) or Refills()


def running(view: model.View, volume: model.Volume) -> Iterator[tuple[int, model.Brick, Refill]]:
    """Yield each brick that is being filled, after the number of its set."""
    found = stored(view, volume.name)
    for number, subvol in enumerate(volume.subvols if found.bricks else ()):
        for brick in subvol.bricks:
            if (refill := found.of(brick)) and not refill.finished:
                yield number, brick, refill
