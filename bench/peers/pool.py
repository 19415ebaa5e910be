"""A pool of many real daemons for the experiments: members, leader, traffic and test changes.

This file must not know the experiments.
"""

import argparse
import http.client
import json
import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager

from bench.common import kernel
from bench.common.findings import Findings
from bench.crowd.crowd import RELAYING, Crowd, Json
from bench.peers.load import Load
from bench.rig.daemon import PEER_PORT, VOTERS
from bench.rig.waiting import NotDone

FAST_RATE = 50
CURRENT_S = 60.0
IDLE_WINDOW_S, IDLE_CORES_MAX = 0.1, 0.15
FOLLOWED_BY = 5
"""A peer with this many incoming connections is a relay. Commands and joins open one or two."""
OWN_RHYTHM = (
    "ping",
    "raft.message",
    "follow.frames",
    "follow.lease",
    "brick.generations",
    "follow.state",
    "follow.open",
    "follow.snapshot",
    "follow.missed",
    "peer.state",
)
"""Background traffic: the log, its feed and leases. It is not part of a command's messages."""


class Pool(Findings):
    """`joined`: how many of the daemons are in the pool, once it is formed. The last ones join
    later, one at a time.
    """

    quiet_volume = "quiet"

    def __init__(self, crowd: Crowd, options: argparse.Namespace) -> None:
        super().__init__(name="peers", peers=crowd.size)
        self.crowd = crowd
        self.options = options
        self.size = crowd.size
        self.rng = random.Random(options.seed)
        self.joined = max(1, self.size - 1)
        self.load = Load()

    def sample(self, name: str, **roles: Iterable[int]) -> AbstractContextManager[None]:
        """Measure a block, and the load of the daemons with these numbers."""
        pids = self.crowd.pids
        return self.load.sample(
            name, {role: {pids[n] for n in some if n in pids} for role, some in roles.items()}
        )

    def status(self, number: int = 0) -> Json:
        return self.crowd.ask(number, "GET", "/v1/cluster/status")

    def is_whole(self) -> bool:
        status = self.status()
        return (
            len(status["voters"]) == VOTERS.get(self.joined, 5)
            and sum(p["online"] for p in status["peers"]) == self.joined
        )

    def leader(self) -> int:
        """Return the leader's number."""
        known: list[str] = []

        def found() -> bool:
            known[:] = [self.crowd.ask(self.alive()[0], "GET", "/v1/cluster/status")["leader"]]
            return bool(known[0])

        self.crowd.until("somebody leads", found, 30)
        return self.number_of(known[0])

    def number_of(self, peer_id: str) -> int:
        peers = self.crowd.ask(self.alive()[0], "GET", f"/v1/peers/{peer_id}")
        host = peers["peer-addresses"][0].rsplit(":", 1)[0]
        _, _, high, low = host.split(".")
        return int(high) * 250 + int(low) - 1

    def feeders_first(self) -> None:
        """Give priority to the voters, the relays and the client.

        A thousand busy daemons on two cores can delay the leader beyond its election timeout, which
        cannot happen on separate machines.
        """
        voters = self.voters()
        self.crowd.go_first(voters)
        self.crowd.go_first(self._followed() - voters, RELAYING)

    def feeders(self) -> set[int]:
        """Return the voters, and the peers that feed others."""
        return self._followed() | self.voters()

    def _followed(self) -> set[int]:
        followed = kernel.accepted(PEER_PORT)
        return {
            number for number in self.alive() if followed[self.crowd.address(number)] >= FOLLOWED_BY
        }

    def voters(self) -> set[int]:
        return {self.number_of(peer) for peer in self.status(self.alive()[0])["voters"]}

    def alive(self) -> list[int]:
        return sorted(self.crowd.pids)

    def revision(self) -> int:
        return max(self.crowd.board.revision(number) for number in self.alive())

    def everybody_current(
        self, seconds: float, numbers: Iterable[int] | None = None, every: float = 0.01
    ) -> float:
        """Wait until every peer has the currently newest revision, and return the seconds taken.

        The polling competes with the daemons for the CPU.
        """
        wanted = self.revision()
        chosen = [n for n in self.alive() if n < self.joined] if numbers is None else list(numbers)
        board = self.crowd.board
        return self.crowd.until(
            f"everybody has revision {wanted}",
            lambda: all(board.revision(number) >= wanted for number in chosen),
            seconds,
            every,
        )

    def settle(self, numbers: Iterable[int]) -> None:
        """Wait until the previous command has left nothing to do for these peers.

        Hook scripts and new bricks continue after a command's answer, and they inherit their
        daemon's priority. Waiting only until all peers have the change would favour large pools,
        because that takes long enough there for the scripts to finish.
        """
        self.everybody_current(30, every=0.1)
        pids = [self.crowd.pids[number] for number in numbers]
        self.crowd.until(
            "the volume's peers and their programs are idle",
            lambda: kernel.are_idle(pids, IDLE_WINDOW_S, IDLE_CORES_MAX),
            every=0.0,
        )

    @staticmethod
    def total(
        traffic: dict[int, dict[str, dict[str, int]]], what: str = "frames_out"
    ) -> Counter[str]:
        total: Counter[str] = Counter()
        for methods in traffic.values():
            for method, tally in methods.items():
                total[method] += tally[what]
        return total

    def life_of(self, name: str, hosts: list[int], bricks: int) -> list[tuple[str, str, str, Json]]:
        """List (what, method, path, body) for a replica 3 volume's lifecycle, across the hosts."""
        places = [hosts[index % len(hosts)] for index in range(bricks)]
        for n in set(places):
            (self.crowd.place(n) / "bricks").mkdir(exist_ok=True)
        paths = [
            f"{self.crowd.address(n)}:{self.crowd.place(n)}/bricks/{name}-{index}"
            for index, n in enumerate(places)
        ]
        return [
            (
                "create",
                "POST",
                "/v1/volumes",
                {"name": name, "replica": 3, "bricks": paths, "force": True},
            ),
            ("start", "POST", f"/v1/volumes/{name}/start", None),
            (
                "set",
                "POST",
                f"/v1/volumes/{name}/options",
                {"options": {"performance.io-cache": "on"}},
            ),
            ("stop", "POST", f"/v1/volumes/{name}/stop", None),
            ("delete", "DELETE", f"/v1/volumes/{name}", None),
        ]

    def sent_total(self, numbers: Iterable[int], methods: Iterable[str] = ()) -> tuple[int, int]:
        """Return the messages and bytes that these peers have sent so far.

        It counts the given methods or, by default, all but the background traffic.
        """
        each = self.sent_by_peer(sorted(set(numbers)), methods)
        return sum(frames for frames, _ in each), sum(size for _, size in each)

    def sent_by_peer(
        self, numbers: Sequence[int], methods: Iterable[str] = ()
    ) -> list[tuple[int, int]]:
        """Return the messages and bytes of each peer, or (0, 0) for one that does not run."""
        traffic, chosen = self.crowd.traffic(set(numbers)), tuple(methods)
        found = []
        for number in numbers:
            sent = [
                tally
                for name, tally in traffic.get(number, {}).items()
                if (name in chosen if chosen else name not in OWN_RHYTHM)
            ]
            found.append(
                (
                    sum(tally["frames_out"] for tally in sent),
                    sum(tally["bytes_out"] for tally in sent),
                )
            )
        return found

    def change(self, connection: http.client.HTTPConnection, number: int, value: str) -> int:
        """Commit a change that affects no peer, and return its revision."""
        headers_path = f"/v1/volumes/{self.quiet_volume}/edit"
        self.crowd.ask_on(connection, number, "POST", headers_path, {"metadata": {"bench": value}})
        return self.crowd.board.revision(number)

    def paced_commits(self, leader: int, seconds: float, at_rest: float) -> tuple[float, float]:
        """Commit FAST_RATE a second.

        Return the count, and the leader's ms for each above `at_rest`.
        """
        targets = {
            "addresses": [f"{self.crowd.address(leader)}:{PEER_PORT}"],
            "leader": 0,
            "state": str(self.crowd.place(0) / "state"),
        }
        used, began = self.crowd.cpu_s([leader]), time.monotonic()
        load = [
            sys.executable,
            "-m",
            "bench.commit.commit_load",
            "ours",
            "paced",
            str(FAST_RATE),
            str(seconds),
        ]
        done = subprocess.run(
            load,
            input=json.dumps(targets),
            capture_output=True,
            text=True,
            timeout=seconds + CURRENT_S,
        )
        if done.returncode:
            raise NotDone(f"commits failed: {done.stderr[-500:]}")
        used = self.crowd.cpu_s([leader]) - used - at_rest * (time.monotonic() - began)
        found = json.loads(done.stdout)
        return found["per_s"], 1000 * used / found["total"]

    def make_quiet_volume(self, number: int) -> None:
        place = self.crowd.place(number) / "bricks"
        place.mkdir(exist_ok=True)
        try:
            self.crowd.ask(number, "GET", f"/v1/volumes/{self.quiet_volume}")
        except NotDone:
            brick = f"{self.crowd.address(number)}:{place}/quiet"
            self.crowd.ask(
                number,
                "POST",
                "/v1/volumes",
                {"name": self.quiet_volume, "bricks": [brick], "force": True},
            )

    def late(self, revision: int, leader: int) -> float:
        """How much later than the leader the last peer reached the revision."""
        board = self.crowd.board
        first = board.time_of(leader, revision)
        assert first is not None, "the leader's own time is forgotten"
        return max(
            (at - first for n in self.alive() if (at := board.time_of(n, revision)) is not None),
            default=0.0,
        )

    def writes_again(self, through: list[int], seconds: float = 60.0) -> float:
        """Return the seconds until one of these peers acknowledges a write."""
        began = time.monotonic()
        while time.monotonic() - began < seconds:
            for number in through:
                try:
                    self.crowd.ask(
                        number,
                        "POST",
                        f"/v1/volumes/{self.quiet_volume}/edit?timeout=5",
                        {"metadata": {"bench": "again"}},
                        6.0,
                    )
                    return time.monotonic() - began
                except NotDone, OSError, http.client.HTTPException:
                    time.sleep(0.02)
        raise NotDone(f"no write within {seconds} s")
