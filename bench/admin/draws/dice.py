"""The choices that all draws make, and the form of a draw."""

import itertools
import random
from collections.abc import Callable, Iterable
from typing import NamedTuple

from bench.admin import placeholders
from bench.admin.events import SERVERS, Event, server_name
from bench.admin.servers import BTRFS_BRICKS, has_snapshots
from bench.admin.state import State, is_started
from bench.integrity.disks import BRICKS
from gd2raft.core import model

SAME_VOLUME = 0.6
"""Features meet only on one volume, so the next command often concerns the last one's."""
VOLUMES_MAX, VOLUME_NAMES = 4, 7


class Unfit(Exception):
    """The pool has nothing to which the command could apply."""


class Dice:
    def __init__(self, seed: int, state: State) -> None:
        self.random = random.Random(seed)
        self.state = state
        self._numbers = itertools.count(1)
        self._last_volume = ""

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def maybe(self, words: str, probability: float = 0.5) -> str:
        return words if self.chance(probability) else ""

    def choose[T](self, things: Iterable[T]) -> T:
        if not (listed := list(things)):
            raise Unfit
        return self.random.choice(listed)

    def one_of[T](self, *things: T) -> T:
        return self.choose(things)

    def number(self) -> int:
        return next(self._numbers)

    # Volumes

    def volume(self, fits: Callable[[model.Volume], object] = lambda _: True) -> model.Volume:
        fitting = [volume for volume in self.state.volumes() if fits(volume)]
        same = [volume for volume in fitting if volume.name == self._last_volume]
        chosen = self.choose(same if same and self.chance(SAME_VOLUME) else fitting)
        self._last_volume = chosen.name
        return chosen

    def started(self, fits: Callable[[model.Volume], object] = lambda _: True) -> model.Volume:
        return self.volume(lambda volume: is_started(volume) and fits(volume))

    def new_volume(self) -> str:
        """Return a free name. There are few, so that a deleted volume's name is soon used again."""
        used = {volume.name for volume in self.state.volumes()}
        if len(used) >= VOLUMES_MAX:
            raise Unfit
        names = (f"v{number}" for number in range(1, VOLUME_NAMES + 1))
        self._last_volume = self.choose(name for name in names if name not in used)
        return self._last_volume

    # Bricks and servers

    def position(self, volume: model.Volume) -> int:
        return self.random.randrange(len(list(volume.bricks())))

    def brick(self, volume: model.Volume) -> str:
        return placeholders.brick(volume.name, self.position(volume))

    def new_brick(self, server: str, disk: str) -> str:
        directory = f"{server}:{disk}/b{self.number()}"
        return f"{directory}/brick" if disk == BTRFS_BRICKS else directory

    def new_set(self, width: int, disk: str) -> list[str]:
        """Return bricks on different peers, as far as there are enough."""
        servers = [peer.name for peer in self.state.peers() if not peer.drain]
        self.random.shuffle(servers)
        return [self.new_brick(name, disk) for name in (servers * width)[:width]]

    def peer(self) -> str:
        return self.choose(self.state.peers()).name

    def spare_server(self) -> str:
        members = self.state.members()
        return server_name(self.choose(at for at in range(SERVERS) if at not in members))


def disk_of(volume: model.Volume) -> str:
    """Return the disk on which further bricks in directories keep the volume's snapshots possible."""
    return BTRFS_BRICKS if has_snapshots(next(volume.bricks())) else BRICKS


class Draw(NamedTuple):
    """`commands` are the names of all the commands that `invent` can return."""

    commands: tuple[str, ...]
    weight: float
    invent: Callable[[Dice], list[Event]]


class Draws(list[Draw]):
    def add(
        self, *commands: str, weight: float = 1.0
    ) -> Callable[[Callable[[Dice], list[Event]]], Callable[[Dice], list[Event]]]:
        def register(invent: Callable[[Dice], list[Event]]) -> Callable[[Dice], list[Event]]:
            self.append(Draw(commands, weight, invent))
            return invent

        return register
