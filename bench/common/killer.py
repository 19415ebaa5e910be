"""Kills one, two or all daemons at random every few seconds, and restarts them later.

Bricks, self-heal daemons, rebalance processes and mounts keep running. This file must not know what
else happens.
"""

import http.client
import random
import threading
from collections.abc import Callable, Sequence

from bench.rig.ours import Peer
from bench.rig.waiting import NotDone, wait_for

AWAY_S = (0.1, 2.0)
BACK_S = 90.0
ALL, TWO = 0.1, 0.2
"""The probabilities of killing all daemons, and of killing two."""


class Killer(threading.Thread):
    """`kills` counts the kills. `violations` lists daemons that exited unasked or did not return."""

    def __init__(
        self, peers: Sequence[Peer], seed: str, every_s: float, say: Callable[[str], None]
    ) -> None:
        super().__init__(name="killer", daemon=True)
        self.peers = list(peers)
        self._every_s = every_s
        self._say = say
        self._dice = random.Random(seed)
        self._end = threading.Event()
        self.kills = 0
        self.violations: list[str] = []

    def run(self) -> None:
        while not self._end.wait(self._every_s * self._dice.uniform(0.5, 1.5)):
            try:
                self._once()
            except (NotDone, OSError, http.client.HTTPException) as error:
                self._violate(str(error))

    def _once(self) -> None:
        for peer in self.peers:
            if not peer.alive:
                self._violate(
                    f"{peer.host.name} exited unexpectedly ({peer.exit_code}): {peer.log_tail()}"
                )
                peer.start()
        victims = self._choose()
        self._say(f"kill -9 of {', '.join(peer.host.name for peer in victims)}")
        for peer in victims:
            peer.kill()
            self.kills += 1
        self._end.wait(self._dice.uniform(*AWAY_S))
        for peer in victims:
            peer.start()
        for peer in victims:
            wait_for(
                f"{peer.host.name} answers again after kill -9", peer.answers, BACK_S, every=0.1
            )

    def _choose(self) -> list[Peer]:
        thrown = self._dice.random()
        count = len(self.peers) if thrown < ALL else 2 if thrown < ALL + TWO else 1
        return self._dice.sample(self.peers, count)

    def _violate(self, text: str) -> None:
        self.violations.append(text)
        self._say(f"VIOLATION: {text}")

    def end(self) -> None:
        """Stop killing, and wait until all killed daemons run again."""
        self._end.set()
        if self.is_alive():
            self.join()
