"""Arranges the draws in bursts, and adds overlaps, faults and global options."""

import contextlib
from collections.abc import Callable, Iterator

from bench.admin import events, faults
from bench.admin.draws import coverage, pool, servers, volumes
from bench.admin.draws.dice import Dice, Unfit
from bench.admin.events import JUDGE, SECOND_SITE, Event, Kind, server_name
from bench.admin.session import Source
from bench.admin.state import State, type_of

FIRST_VOLUMES = 3
BURST_COMMANDS = (10, 18)
DAMAGE, SERVER_FAULT = 0.35, 0.8
"""The probabilities that a burst has such a fault. It never has both."""
OVERLAP, GLOBAL_OPTION = 0.2, 0.2
"""The probabilities that a draw overlaps another, and that a command has a global option."""
OVERLAP_S = (0.0, 0.05, 0.3, 0.8)
EMPHASIS = (0.3, 1.0, 1.0, 3.0)
"""Each seed favours other draws, so that it reaches states which an even mixture rarely does."""


class Bursts:
    def __init__(self, seed: int, commands: int, observe: Callable[[], State]) -> None:
        self._observe = observe
        self._dice = Dice(seed, observe())
        self._left = commands
        self._weights = [draw.weight * self._dice.choose(EMPHASIS) for draw in coverage.DRAWS]

    def groups(self) -> Iterator[list[Event]]:
        dice = self._dice
        opening = [servers.device_add(peer.name) for peer in dice.state.peers()]
        yield from events.grouped(opening + (pool.multiplex(dice) if dice.chance(0.3) else []))
        for _ in range(FIRST_VOLUMES):
            dice.state = self._observe()
            yield from self._typed(volumes.create(dice))
        is_first = True
        while self._left > 0:
            # Only a volume that has just been judged is known to be able to spare a copy.
            damage = [] if is_first or not dice.chance(DAMAGE) else self._damage()
            yield from self._typed(damage)
            yield from self._burst(loses_server=not damage and dice.chance(SERVER_FAULT))
            yield [JUDGE]
            is_first = False

    def _burst(self, *, loses_server: bool) -> Iterator[list[Event]]:
        dice = self._dice
        length = min(self._left, dice.random.randint(*BURST_COMMANDS))
        end = self._left - length
        fault_at = self._left - dice.random.randint(0, length // 2) if loses_server else -1
        is_server_lost = False
        while self._left > end:
            dice.state = self._observe()
            drawn = self._draw()
            if self._left <= fault_at:
                fault_at = -1
                is_server_lost = True
                kind = dice.one_of(Kind.KILL_DAEMON, Kind.POWER_LOSS)
                fault = Event(kind, at=dice.choose(dice.state.members()))
                drawn = self._overlapped(drawn, [fault]) if dice.chance(0.5) else [fault, *drawn]
            elif is_server_lost and dice.chance(0.5):
                is_server_lost = False
                drawn = [Event(Kind.REVIVE), *drawn]
            elif dice.chance(OVERLAP):
                drawn = self._overlapped(drawn, self._draw())
            yield from self._typed(drawn)

    def _draw(self) -> list[Event]:
        while True:
            (draw,) = self._dice.random.choices(coverage.DRAWS, self._weights)
            with contextlib.suppress(Unfit):
                return draw.invent(self._dice)

    def _overlapped(self, first: list[Event], second: list[Event]) -> list[Event]:
        """Let the beginnings of two procedures overlap."""
        delayed = first[0]._replace(overlap_s=self._dice.choose(OVERLAP_S))
        return [delayed, second[0], *first[1:], *second[1:]]

    def _damage(self) -> list[Event]:
        dice = self._dice
        dice.state = self._observe()
        try:
            volume = dice.started(lambda each: faults.can_outvote_damage(type_of(each)))
        except Unfit:
            return []
        return [Event(Kind.DAMAGE, (volume.name, str(dice.position(volume))))]

    def _typed(self, drawn: list[Event]) -> list[list[Event]]:
        """Choose the peer and the global options of each command, and count it."""
        dice = self._dice
        found = []
        for event in drawn:
            if event.kind is not Kind.COMMAND:
                found.append(event)
                continue
            self._left -= 1
            at = event.at
            if at != SECOND_SITE and not event.is_one_of("peer join"):
                leaving = event.words[2] if event.is_one_of("peer detach") else ""
                at = dice.choose(m for m in dice.state.members() if server_name(m) != leaving)
            options = dice.maybe(dice.one_of("--timeout=160", "--json"), GLOBAL_OPTION)
            found.append(event._replace(at=at, options=tuple(options.split())))
        return events.grouped(found)


def source(seed: int, commands: int) -> Source:
    return lambda observe: Bursts(seed, commands, observe).groups()
