"""The time without a leader after the leader's process dies.

The tests run bare Raft cores with delayed messages on a virtual clock.
"""

import heapq
import random
from collections.abc import Callable
from itertools import count

import pytest

from gd2raft.store.raft.log import Config, HardState, Log
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.store.raft.settings import Settings

SETTINGS = Settings()
WARM_UP_S, GIVE_UP_S = 6.0, 60.0


class Voters:
    """A group of Raft cores.

    `slow_s` is the minimum and maximum delay of a message. It also applies to the notification of a
    broken connection, which arrives after that connection's messages.
    """

    def __init__(self, seed: int, size: int, slow_s: tuple[float, float]) -> None:
        self._rng = random.Random(seed)
        self._slow_s = slow_s
        names = tuple("abcdefg"[:size])
        self.cores = {
            name: RaftCore(
                name,
                Log(0, 0, Config(0, names), HardState(0, "")),
                0,
                SETTINGS,
                random.Random(self._rng.random()),
                0.0,
            )
            for name in names
        }
        self._coming: list[tuple[float, int, str, Callable[[RaftCore, float], object]]] = []
        self._number = count()
        self._timers = dict.fromkeys(names, -1.0)
        for name in names:
            self._follow(name, 0.0)

    def leader(self) -> str | None:
        return next(
            (name for name, core in self.cores.items() if core.is_leader and core.leads_surely),
            None,
        )

    def until(self, reached: Callable[[float], bool], now: float) -> float:
        while not reached(now):
            now, _, name, event = heapq.heappop(self._coming)
            assert now < GIVE_UP_S, "no leader"
            if (core := self.cores.get(name)) is not None:
                event(core, now)
                self._follow(name, now)
        return now

    def kill(self, gone: str, now: float) -> None:
        del self.cores[gone]
        for name in self.cores:
            self._later(
                now + self._slow_s[1] + self._slow(), name, lambda core, at: core.lost(gone, at)
            )

    def _follow(self, name: str, now: float) -> None:
        """Do the shell's work after an event, with a disk that has no latency."""
        core = self.cores[name]
        while True:
            core.log.take_changes()
            core.log.synced(core.log.change_number)
            core.flush(now)
            outbox = core.take_outbox()
            for out in outbox:
                self._later(
                    now + self._slow(),
                    out.peer,
                    lambda to, at, message=out.message: to.receive(name, message, at),
                )  # type: ignore[misc]
            if not outbox:
                break
        due = core.next_timer()
        if due != self._timers[name]:
            self._timers[name] = due
            self._later(
                max(due, now),
                name,
                lambda core, at: core.tick(at) if at >= core.next_timer() else None,
            )

    def _slow(self) -> float:
        return self._rng.uniform(*self._slow_s)

    def _later(self, at: float, name: str, event: Callable[[RaftCore, float], object]) -> None:
        heapq.heappush(self._coming, (at, next(self._number), name, event))


def without_leader_s(seed: int, size: int) -> float:
    """Return the time from the leader's death to the election of the next leader."""
    voters = Voters(seed, size, (0.005, 0.05))
    killed = voters.until(lambda now: now > WARM_UP_S and voters.leader() is not None, 0.0)
    old = voters.leader()
    assert old is not None
    voters.kill(old, killed)
    return voters.until(lambda _: voters.leader() is not None, killed) - killed


@pytest.mark.parametrize("size", [3, 5])
def test_the_first_candidate_replaces_a_dead_leader_without_a_split_vote(
    size: int,
) -> None:
    """Voters that noticed at almost the same time used to campaign in the same term.

    One failure in six then left the pool without a leader for a second or more.
    """
    late = [seed for seed in range(100) if without_leader_s(seed, size) > SETTINGS.election_min_s]
    assert len(late) <= 3
