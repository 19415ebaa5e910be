"""`bench growth`: what grows with the pool, from 10 to 10,000 peers.

Five voters, a learner that is watched and those that join are real daemons, and all costs are
measured on them. The other peers are SIMULATED (stand_ins.py), and so is the way of a change
through the whole tree (simulation/tree.py).
"""

import argparse
import contextlib
import functools
import http.client
import json
import math
import statistics
import sys
import tempfile
import time
from pathlib import Path

import psutil

from bench.common import arguments, report
from bench.crowd import crowd
from bench.crowd.crowd import Crowd
from bench.peers.pool import Pool
from bench.peers.stand_ins import StandIns
from bench.rig.daemon import PEER_PORT
from bench.rig.rest import CLIENT_PORT, request
from bench.simulation.tree import Tree
from gd2raft.core import model
from gd2raft.core.pool.membership import STABLE_S
from gd2raft.store.raft import snapshot

SIZES = "10,100,1000,10000"
FOUNDERS, ROUNDS = 7, 3
REST_S, JOINED_S, COMMITS_S = 4.0, 2.5, 3.0
PANELS = {
    "leader's CPU, ms": {"commit_ms": "for a commit", "rest_ms": "a second at rest"},
    "a join, ms of CPU": {"join_leader_ms": "the leader", "join_learner_ms": "a learner"},
    "a join, KiB": {"join_kib": "to the newcomer", "join_learner_kib": "to a learner"},
    "sent at rest, bytes a second": {"leader_sends": "the leader", "learner_sends": "a learner"},
    "memory (RSS), MiB": {"leader_mib": "the leader", "learner_mib": "a learner"},
    "until all have a change, ms": {"spread_ms": "simulated network"},
}
Figures = dict[str, float]


class Growing(Pool):
    """One pool that is made larger and larger."""

    def run(self, sizes: list[int]) -> dict[int, Figures]:
        self.joined = FOUNDERS
        self._start(range(FOUNDERS))
        others = [{"addresses": [self.crowd.address(n)]} for n in range(1, FOUNDERS)]
        self.crowd.ask(0, "POST", "/v1/cluster/peers", {"peers": others})
        self.crowd.until("five vote", self.is_whole)
        voters = [self.number_of(peer) for peer in self.status()["voters"]]
        learner = max(set(self.alive()) - set(voters))
        network = self.crowd.address(0).rsplit(".", 2)[0]
        found = {}
        with contextlib.closing(
            StandIns(self._record(), self.crowd.place(0) / "state", network)
        ) as simulated:
            for size in sizes:
                places = [f"{self.crowd.address(n)}:{PEER_PORT}" for n in (self.leader(), *voters)]
                simulated.add(size - ROUNDS - self.joined, places[0], places[1:])
                self.joined = size - ROUNDS
                found[size] = self._measure(self.leader(), learner)
                found[size]["spread_ms"] = 1000 * max(Tree(size, "site", 1).spread().values())
                self.note(peers=size, **found[size])
        return found

    def _start(self, numbers: range) -> None:
        self.crowd.start(numbers)
        for number in numbers:
            self.crowd.until("it answers", functools.partial(self.crowd.answers, number))

    def _record(self) -> model.Peer:
        """Return the first peer's record as it is stored."""
        with contextlib.closing(
            http.client.HTTPConnection(self.crowd.address(0), CLIENT_PORT)
        ) as connection:
            data = request(connection, self.crowd.secret(), "GET", "/v1/cluster/export", None, "")
        key = model.peer_key(self.status()["peer-id"])
        return model.load(key, snapshot.decode("export", data)[1].items[key].value, model.Peer)

    def _measure(self, leader: int, learner: int) -> Figures:
        self.crowd.until("everybody is online", self.is_whole, every=1.0)
        time.sleep(STABLE_S + 2)  # until then the leader weighs the new ones as voters
        found = _medians([self._rest(leader, learner) for _ in range(ROUNDS)])
        at_rest = found["rest_ms"] / 1000
        found["commit_ms"] = statistics.median(
            self.paced_commits(leader, COMMITS_S, at_rest)[1] for _ in range(ROUNDS)
        )
        time.sleep(JOINED_S)  # the feed has gathered the last of them
        found |= _medians([self._join(leader, learner, at_rest) for _ in range(ROUNDS)])
        for name, number in (("leader_mib", leader), ("learner_mib", learner)):
            found[name] = psutil.Process(self.crowd.pids[number]).memory_info().rss / 2**20
        return found

    def _bytes(self, number: int, way: str) -> int:
        return self.total(self.crowd.traffic([number]), f"bytes_{way}").total()

    def _rest(self, leader: int, learner: int) -> Figures:
        sent, used = [self._bytes(n, "out") for n in (leader, learner)], self.crowd.cpu_s([leader])
        time.sleep(REST_S)
        return {
            "rest_ms": 1000 * (self.crowd.cpu_s([leader]) - used) / REST_S,
            "leader_sends": (self._bytes(leader, "out") - sent[0]) / REST_S,
            "learner_sends": (self._bytes(learner, "out") - sent[1]) / REST_S,
        }

    def _join(self, leader: int, learner: int, at_rest: float) -> Figures:
        new = len(self.alive())
        self._start(range(new, new + 1))
        heard, began = self._bytes(learner, "in"), time.monotonic()
        used = [self.crowd.cpu_s([n]) for n in (leader, learner)]
        self.crowd.ask(leader, "POST", "/v1/peers", {"addresses": [self.crowd.address(new)]})
        self.joined += 1
        self.everybody_current(60)
        time.sleep(JOINED_S)
        idle = at_rest * (time.monotonic() - began)
        return {
            "join_leader_ms": 1000 * (self.crowd.cpu_s([leader]) - used[0] - idle),
            "join_learner_ms": 1000 * (self.crowd.cpu_s([learner]) - used[1]),
            "join_kib": self._bytes(new, "in") / 1024,
            "join_learner_kib": (self._bytes(learner, "in") - heard) / 1024,
        }


def _medians(rounds: list[Figures]) -> Figures:
    return {name: statistics.median(one[name] for one in rounds) for name in rounds[0]}


def exponent(found: dict[int, Figures], name: str) -> float:
    """k of n^k, over the last factor of ten (or what there is of it): 0 is constant, 1 linear."""
    last = max(found)
    first = max([size for size in found if size <= last / 10], default=min(found))
    return math.log(found[last][name] / found[first][name]) / math.log(last / first)


def _plot(found: dict[int, Figures]) -> None:
    with report.figure("growth", 2, 3, figsize=(11, 6.5)) as panels:
        for axes, (title, lines) in zip(panels.flat, PANELS.items(), strict=True):
            for name, label in lines.items():
                grows = f"{label}: $n^{{{exponent(found, name):z.1f}}}$"
                axes.plot(list(found), [one[name] for one in found.values()], "o-", label=grows)
            axes.set(xscale="log", yscale="log", xlabel="peers", title=title)
            axes.set_ylim(axes.get_ylim()[0] / 2, axes.get_ylim()[1] * 5)  # room for the legend
            axes.grid(alpha=0.3)
            axes.legend()


def _sizes(text: str) -> list[int]:
    sizes = sorted({int(word) for word in text.split(",")})
    if len(sizes) < 2 or any(size % 10 or not 10 <= size <= 10_000 for size in sizes):
        raise argparse.ArgumentTypeError("two or more multiples of ten, from 10 to 10000")
    return sizes


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench growth", description=__doc__)
    parser.add_argument("--sizes", type=_sizes, default=SIZES, help="[%(default)s]")
    parser.set_defaults(seed=1)
    arguments.output(parser)
    options = parser.parse_args(words)
    real = FOUNDERS + ROUNDS * len(options.sizes)
    if reason := crowd.why_not(real):
        print(f"bench growth: {reason}", file=sys.stderr)
        return 2
    with (
        tempfile.TemporaryDirectory(prefix="gd2-growth-") as directory,
        Crowd(real, Path(directory) / "p") as daemons,
    ):
        found = Growing(daemons, options).run(options.sizes)
    rows = [["peers", *map(str, found), "grows as"]]
    for title, lines in PANELS.items():
        for name, label in lines.items():
            cells = [report.milliseconds(one[name]) for one in found.values()]
            rows.append([f"{title}: {label}", *cells, f"n^{exponent(found, name):z.1f}"])
    report.show(rows)
    if options.write_docs:
        _plot(found)
        facts = [
            "One pool grows step by step. Five voters, one learner and the joining peers are real daemons. The other peers are **simulated**. "
            "Each has a record in the store, and 28 per voter really follow that voter over TLS and hold leases for the rest.",
            f"Medians of {ROUNDS} rounds, at 50 commits per second. Byte counts exclude TLS overhead. The last row is a model of the tree, with 0.2 to 2 ms per hop and idle processors.",
            "The last column is the growth between the last two sizes, where n^0 is constant and n^1 is linear. [The design note](../docs/design/many-peers.md) draws the conclusions.",
        ]
        body = f"{report.markdown(rows)}\n\n![Growth with the number of peers](../docs/plots/growth.svg)"
        report.write_section("growth", "From ten to ten thousand peers", facts, body)
    if options.json:
        print(json.dumps({"name": "growth", "simulated": True, "by_peers": found}))
    return 0
