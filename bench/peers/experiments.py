"""The experiments of `bench peers` on a pool of many real daemons.

Each experiment records its results, and leaves a pool that the next one can use.
"""

import argparse
import contextlib
import functools
import http.client
import statistics
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path

from bench.common import arguments
from bench.common.kernel import available_mib
from bench.common.report import percentile
from bench.crowd.crowd import Crowd
from bench.crowd.zygote import UNUSED_S
from bench.peers import detach as peers_detach
from bench.peers.peers_report import ROWS
from bench.peers.pool import CURRENT_S, FAST_RATE, Pool
from gd2raft.log_shipping import fan_out

JOIN = (
    "join.ask",
    "join.invite",
    "step.run",
    "follow.open",
    "follow.snapshot",
    "command.run",
    "store.forward",
    "store.read",
)
"""The extra messages of a join. `FEED` carries the change to all peers.

Other activity at the same time is counted too.
"""
FEED = ("follow.frames", "follow.run")
ALWAYS = ("start", "form")
EXPERIMENTS = {name: name for name in (*ALWAYS, "memory", "rest", "commands", "spread", "fast", "commits", "lists")} | {
    "hosting": "commands_on_the_leader", "leader": "kill_leader", "relay": "kill_relay", "tenth": "kill_tenth", "storm": "storm", "detach": "detach", "thirty": "thirty", "behind": "behind",
}  # fmt: skip
"""In their order, and the methods that make them. The last leaves the daemons largest."""
USUAL = "memory,rest,commands,spread,lists,leader"
"""The experiments of a run that selects none. They take about two minutes in a small pool."""
KILLING = ("leader", "relay", "tenth", "behind", "storm", "detach")
BRICKS = 30
JOINED_AT_ONCE = 50
STARTED_AT_ONCE = 50
COMMANDS = 9
SAMPLES = 5
"""The number of single joins and of queried peers. Pools of fewer than ten have fewer joins."""
CHANGES_MIN, CHANGES_MAX = 20, 100
"""A p99 is asked of a thousand peers, and needs a hundred changes; smaller pools are there for the
curve.
"""
FAST_S, HALF_RATE = 15.0, 25
AT_REST_S = 5.0
WAVES = ("spread", "fast", "commits")
"""These experiments repeatedly give all peers work, and measure when the last has finished."""
SETTLED_S = 1.0
"""After a join: the newcomer asks the leader whether it has everything, after all others know it;
and after the joins before it.
"""
AFTER_FORMING_S = 95.0
"""Connections that peers joined by are closed after 60 to 90 s, and pinged until then."""
IDLE_S = 20.0
BEHIND, MISSED_AT_ONCE = 10_000, 100


class Experiments(Pool):
    """Runs the experiments on one pool, from forming it to stopping it."""

    labels: Mapping[str, str] | None = dict(ROWS)
    term = 1
    """The latest Raft term that is accounted for."""

    def run(self) -> None:
        possible = [n for n in EXPERIMENTS if self.crowd.per_process == 1 or n not in KILLING]
        self.found["per_process"] = self.crowd.per_process
        for name in self.one_by_one(
            arguments.chosen(possible, self.options.only, self.options.skip, ALWAYS)
        ):
            try:
                self.run_one(name)
            finally:
                self.found["load"] = self.load.summary()
            self.count_elections(name)
        self.note(slow_flushes=self.crowd.warnings("flushing the Raft log was slow"))

    def run_one(self, name: str) -> None:
        experiment = getattr(self, EXPERIMENTS[name])
        if name in ALWAYS:
            experiment()
            return
        self.feeders_first()
        self.crowd.until("everybody is online", self.is_whole, every=0.5)
        voters, feeders = self.voters(), self.feeders()
        others = set(self.alive()) - feeders
        with (
            self.sample(
                f"experiment {name}", voters=voters, relays=feeders - voters, others=others
            ),
            self.crowd.one_after_the_other(others if name in WAVES else ()),
        ):
            experiment()

    def new_terms(self) -> int:
        """Return how many terms have begun since the last call."""
        before, self.term = self.term, max(self.term, self.status(self.leader())["term"])
        return self.term - before

    def count_elections(self, experiment: str) -> None:
        """Record new terms as unplanned. An experiment that kills the leader has taken its own."""
        by_experiment = self.found.setdefault("unplanned_elections_by_experiment", {})
        if count := self.new_terms():
            by_experiment[experiment] = count
            self.say("\n".join((f"unplanned elections: {count}", *self.crowd.last_words())))
        self.found["unplanned_elections"] = sum(by_experiment.values())

    # forming

    def start(self) -> None:
        self.free_before_mib = available_mib()
        began = time.monotonic()
        # all at once, they would keep the zygote from the processor
        for first in range(0, self.size, STARTED_AT_ONCE):
            batch = range(first, min(first + STARTED_AT_ONCE, self.size))
            self.crowd.start(batch)
            for number in batch:
                self.crowd.until(
                    f"peer {number} answers", functools.partial(self.crowd.answers, number)
                )
            if first and first % 250 == 0:
                self.say(f"started {first}")
        self.note(start_all_s=time.monotonic() - began)

    def form(self) -> None:
        """All but the last few join, JOINED_AT_ONCE by each request to the first peer, one request
        after the other.
        """
        self.joined = self.size - max(1, min(SAMPLES, self.size - SAMPLES))
        before = self.crowd.cpu_s()
        joining_cpu_s = 0.0
        began = time.monotonic()
        for first in range(1, self.joined, JOINED_AT_ONCE):
            batch = range(first, min(first + JOINED_AT_ONCE, self.joined))
            newcomers = [{"addresses": [self.crowd.address(number)]} for number in batch]
            joining_cpu_s -= self.crowd.cpu_s(batch)
            self.crowd.ask(0, "POST", "/v1/cluster/peers?timeout=120", {"peers": newcomers}, 125.0)
            joining_cpu_s += self.crowd.cpu_s(batch)
            self.feeders_first()
            if first > 1 and (self.size <= 300 or not first // JOINED_AT_ONCE % 2):
                self.say(f"joined {batch[-1]}")
        probed = time.monotonic() - began
        self.everybody_current(240)
        self.crowd.until("everybody is online and enough vote", self.is_whole, 240)
        self.note(
            form_s=time.monotonic() - began, probed_s=probed, form_cpu_s=self.crowd.cpu_s() - before
        )
        self.note(
            form_joining_cpu_s=joining_cpu_s,
            voters_cpu_s_since_start=self.crowd.cpu_s(self.voters()),
        )
        self.join_last()

    def join_one(self) -> None:
        """Time one join. The new peer has priority, like the peers of a measured volume."""
        new = self.joined
        self.feeders_first()
        self.crowd.go_first([0, new])
        with self.sample("join", initiator=[0], joining=[new]):
            self.crowd.ask(0, "POST", "/v1/peers", {"addresses": [self.crowd.address(new)]})
        self.crowd.go_normally([new])
        self.joined += 1
        self.everybody_current(60, every=0.1)
        self.crowd.until("the new peer is online, too", self.is_whole, 120)
        time.sleep(SETTLED_S)

    def join_last(self) -> None:
        """Let the last peers join one at a time, and count all messages of the final join."""
        everybody = self.alive()

        def quiet() -> bool:
            sent = self.sent_total(everybody, JOIN)
            sheds = self.size > fan_out.FOLLOWERS_MAX  # which begins after a pause
            time.sleep(SETTLED_S + sheds * fan_out.SETTLED_S)
            return self.sent_total(everybody, JOIN) == sent

        self.crowd.until("every peer has found its upstream", quiet, 240)
        while self.joined < self.size - 1:
            self.join_one()
        before, fed_before = self.sent_by_peer(everybody, JOIN), self.sent_total(everybody, FEED)
        self.join_one()
        spoke = sorted(
            (each for each in grown_by(before, self.sent_by_peer(everybody, JOIN)) if each[0]),
            reverse=True,
        )
        fed, fed_bytes = (
            new - old
            for old, new in zip(fed_before, self.sent_total(self.alive(), FEED), strict=True)
        )
        self.note(
            join_ms=self.load.elapsed_ms("join"), messages_per_join=sum(count for count, _ in spoke), bytes_per_join=sum(size for _, size in spoke),
            messages_per_join_by_peer=[count for count, _ in spoke], bytes_per_join_by_peer=[size for _, size in spoke],
            feed_messages_per_join=fed, feed_bytes_per_join=fed_bytes,
        )  # fmt: skip

    # at rest

    def rest(self) -> None:
        time.sleep(UNUSED_S)
        self.crowd.close_unused_connections()
        time.sleep(SETTLED_S)
        before, counted = self.crowd.cpu_s(), self.total(self.crowd.traffic(self.alive()))
        began = time.monotonic()
        time.sleep(IDLE_S)
        took = time.monotonic() - began
        cores = (self.crowd.cpu_s() - before) / took
        after = self.total(self.crowd.traffic(self.alive()))
        self.note(idle_cores=cores, idle_messages_per_s=sum((after - counted).values()) / took)

    def memory(self) -> None:
        """Measure the daemons' proportional memory, and the drop in the machine's free memory."""
        each = self.crowd.pss_mib(self.alive())
        self.note(
            memory_gib=sum(each) / 1024, memory_mib_median=statistics.median(each), memory_mib_leader=self.crowd.pss_mib([self.leader()])[0],
            memory_of_machine_gib=(self.free_before_mib - available_mib()) / 1024,
        )  # fmt: skip

    # commands

    def commands(self) -> None:
        """Time the commands of a replica 3 volume on three learners, sent to a fourth peer.

        Smaller pools use voters. The three peers get priority too. Each command is sent once the
        work of the previous one has ended.
        """
        voters = self.voters()
        hosts = self.choose_hosts()
        leader = self.leader()
        unconcerned = [n for n in self.alive() if n not in hosts and n not in voters][:10]
        concerned = [leader, *(n for n in hosts if n != leader)]
        # messages and bytes of each of those concerned
        sent: dict[str, list[list[tuple[int, int]]]] = defaultdict(list)
        cpu: list[float] = []
        bystanders = self.sent_total(unconcerned)
        for number in range(COMMANDS):
            for what, method, path, body in self.life_of(f"bench{number}", hosts, 3):
                self.settle(concerned)
                before, used = self.sent_by_peer(concerned), self.crowd.cpu_s([leader])
                with self.sample(what, leader=[leader], hosts=hosts):
                    self.crowd.ask(leader, method, path, body)
                if what == "create":
                    cpu.append(self.crowd.cpu_s([leader]) - used)
                sent[what].append(grown_by(before, self.sent_by_peer(concerned)))
        self.note(
            **{f"{what}_ms": self.load.elapsed_ms(what) for what in sent},
            **per_command(sent, "messages", 0),
            **per_command(sent, "bytes", 1),
            messages_of_bystanders=self.sent_total(unconcerned)[0] - bystanders[0],
            leader_cpu_ms_per_create=1000 * statistics.median(cpu),
        )

    def choose_hosts(self) -> list[int]:
        """Choose three peers for a volume, preferring learners, and give them priority."""
        voters = self.voters()
        learners = [n for n in self.alive() if n not in voters]
        hosts = learners[:3] if len(learners) >= 3 else self.alive()[:3]
        self.crowd.go_first(hosts)
        return hosts

    def commands_on_the_leader(self) -> None:
        """Count messages when the leader has a brick, for comparison with a pool of three."""
        leader = self.leader()
        others = [n for n in self.choose_hosts() if n != leader]
        hosts = [leader, *others[:2]]
        frames: dict[str, list[int]] = defaultdict(list)
        for number in range(
            3
        ):  # Take the minimum, because other messages such as events only add to it.
            for what, method, path, body in self.life_of(f"benchled{number}", hosts, 3):
                self.everybody_current(30, every=0.1)
                before, _ = self.sent_total(hosts)
                self.crowd.ask(leader, method, path, body)
                frames[f"messages_per_{what}_on_leader"].append(self.sent_total(hosts)[0] - before)
        self.note(**{name: min(counts) for name, counts in frames.items()})

    def thirty(self) -> None:
        """Volumes of thirty bricks, on as many peers as there are for them."""
        leader, hosts = self.leader(), self.alive()[-BRICKS:]
        times: dict[str, list[float]] = defaultdict(list)
        for number in range(3):
            for what, method, path, body in self.life_of(f"thirty{number}", hosts, BRICKS):
                self.settle(hosts)
                began = time.monotonic()
                self.crowd.ask(leader, method, path, body)
                times[what].append(time.monotonic() - began)
        self.note(
            **{
                f"{what}_thirty_ms": 1000 * statistics.median(found)
                for what, found in times.items()
            }
        )

    # changes reach everybody

    def spread(self) -> None:
        """One change a second: from the leader's apply to the last peer's.

        The leader's CPU is without what it needs at rest in that time.
        """
        leader = self.leader()
        self.make_quiet_volume(leader)
        self.everybody_current(30)
        connection = http.client.HTTPConnection(self.crowd.address(leader), 24007, timeout=60)
        lasts, cpu = [], []
        time.sleep(2.0)  # Creating the volume exceeded one change a second.
        at_rest = self.cpu_at_rest(leader)
        for number in range(min(max(CHANGES_MIN, self.options.peers // 10), CHANGES_MAX)):
            used, began = self.crowd.cpu_s([leader]), time.monotonic()
            revision = self.change(connection, leader, str(number))
            self.everybody_current(30, every=0.1)
            cpu.append(self.crowd.cpu_s([leader]) - used - at_rest * (time.monotonic() - began))
            lasts.append(self.late(revision, leader))
            time.sleep(1.0)
        lasts.sort()
        self.note(
            spread_p50_ms=1000 * percentile(lasts, 50),
            spread_p99_ms=1000 * percentile(lasts, 99),
            leader_cpu_ms_per_change=1000 * statistics.median(cpu),
            leader_cpu_ms_per_s_at_rest=1000 * at_rest,
        )

    def cpu_at_rest(self, number: int) -> float:
        """Return the CPU seconds per second that an idle peer uses."""
        used = self.crowd.cpu_s([number])
        time.sleep(AT_REST_S)
        return (self.crowd.cpu_s([number]) - used) / AT_REST_S

    def fast(self) -> None:
        """Measure the largest lag at HALF_RATE and then at FAST_RATE changes a second.

        The first changes are sent to another peer, as most are in a large pool. The leader then
        only plans and commits, and does not handle HTTP, JSON or tokens.
        """
        leader = self.leader()
        self.make_quiet_volume(leader)
        self.everybody_current(30)
        at_rest = self.cpu_at_rest(leader)
        other = next(n for n in self.alive() if n != leader)
        self.crowd.go_first([other])
        rate, behind, cpu_ms = self.drive(leader, HALF_RATE, at_rest, through=other)
        self.note(
            half_rate=rate,
            half_behind_max_s=behind,
            leader_cpu_ms_per_change_asked_elsewhere=cpu_ms,
        )
        rate, behind, cpu_ms = self.drive(leader, FAST_RATE, at_rest, through=leader)
        self.note(fast_rate=rate, fast_behind_max_s=behind, leader_cpu_ms_per_fast_change=cpu_ms)

    def commits(self) -> None:
        """Send the leader FAST_RATE bare commits a second, as peers do, without plans, HTTP or
        JSON.
        """
        leader = self.leader()
        self.everybody_current(30)
        at_rest = self.cpu_at_rest(leader)
        rate, cpu_ms = self.paced_commits(leader, FAST_S, at_rest)
        self.everybody_current(CURRENT_S)
        self.note(commit_rate=rate, leader_cpu_ms_per_commit=cpu_ms)

    def drive(
        self, leader: int, wanted: float, at_rest: float, *, through: int, seconds: float = FAST_S
    ) -> tuple[float, float, float]:
        """Send up to that many changes a second to the peer `through`, for the given time.

        Return the number of changes, the largest lag in seconds, and the leader's CPU per change in
        ms, without its idle cost.
        """
        connection = http.client.HTTPConnection(self.crowd.address(through), 24007, timeout=60)
        revisions, used = [], self.crowd.cpu_s([leader])
        began = time.monotonic()
        for number in range(int(seconds * wanted)):
            time.sleep(max(0.0, began + number / wanted - time.monotonic()))
            revisions.append(self.change(connection, through, str(number)))
        took = time.monotonic() - began
        used = self.crowd.cpu_s([leader]) - used - at_rest * took
        self.everybody_current(CURRENT_S)
        behind = max(self.late(revision, leader) for revision in revisions[::5])
        return len(revisions) / took, behind, 1000 * used / len(revisions)

    def lists(self) -> None:
        """Time the first list and status on each of several peers, and then a second status."""
        for name, path in (
            ("peer_list", "/v1/peers?limit=1000"),
            ("cluster_status", "/v1/cluster/status"),
            ("cluster_status_again", "/v1/cluster/status"),
        ):
            before, _ = self.sent_total(queried := self.alive()[-SAMPLES:], ["peer.state"])
            for number in queried:
                with self.sample(name, queried=[number]):
                    self.crowd.ask(number, "GET", path)
            sent = self.sent_total(queried, ["peer.state"])[0] - before
            self.note(**{f"{name}_ms": self.load.elapsed_ms(name), f"{name}_messages": sent})

    # failures

    def kill_leader(self) -> None:
        leader = self.leader()
        self.make_quiet_volume(leader)
        self.everybody_current(30)
        others = [n for n in self.alive() if n != leader]
        self.crowd.kill([leader])
        took = self.writes_again(self.rng.sample(others, min(5, len(others))))
        current = took + self.everybody_current(60)
        self.new_terms()
        self.crowd.start([leader])
        self.crowd.go_first([leader])
        self.crowd.until("the old leader answers", lambda: self.crowd.answers(leader), 60)
        self.everybody_current(60)
        self.note(leader_kill_s=took, leader_kill_all_current_s=current)

    def kill_relay(self) -> None:
        """Kill a learner that others follow or, if there is none, a voter that does not lead."""
        status = self.status(self.alive()[0])
        voters = {self.number_of(peer) for peer in status["voters"]}
        relays = [n for n in sorted(self.feeders() - voters) if self.status(n)["followers"]]
        relay = relays[0] if relays else next(n for n in sorted(voters) if n != self.leader())
        self.make_quiet_volume(self.leader())
        self.crowd.kill([relay])
        through = self.alive()[:3]
        self.writes_again(through)
        current = self.everybody_current(60)
        self.crowd.start([relay])
        self.crowd.until("the relay answers", lambda: self.crowd.answers(relay), 60)
        self.note(relay_kill_all_current_s=current, relay_was_voter=not relays)

    def kill_tenth(self) -> None:
        leader = self.leader()
        self.make_quiet_volume(leader)
        voters = self.voters()
        majority = {leader, *sorted(voters - {leader})[: len(voters) // 2]}
        doomed = self.rng.sample(
            [n for n in self.alive() if n not in majority], max(1, self.size // 10)
        )
        self.crowd.kill(doomed)
        self.writes_again([leader], 60)
        current = self.everybody_current(60)
        began = time.monotonic()
        self.crowd.start(doomed)
        for number in doomed:
            self.crowd.until(
                f"peer {number} answers", functools.partial(self.crowd.answers, number), 120
            )
        self.everybody_current(120)
        self.note(tenth_kill_rest_current_s=current, tenth_back_s=time.monotonic() - began)

    def behind(self) -> None:
        """Keep one peer offline for many changes.

        The changes are paced so that all peers can apply them. A writer with priority
        (crowd/crowd.py) would otherwise starve the other peers.
        """
        leader = self.leader()
        status = self.status()
        voters = {self.number_of(peer) for peer in status["voters"]}
        away = next((n for n in reversed(self.alive()) if n not in voters), None)
        if away is None:
            away = next(n for n in reversed(self.alive()) if n != leader)
        self.make_quiet_volume(leader)
        self.crowd.kill([away])
        count = self.options.behind
        connection = http.client.HTTPConnection(self.crowd.address(leader), 24007, timeout=60)
        for number in range(count):
            self.change(connection, leader, str(number))
            if number % MISSED_AT_ONCE == 0:
                connection.close()  # It reconnects by itself, and the wait may outlast it.
                self.everybody_current(60, every=0.1)
        self.everybody_current(60)
        began = time.monotonic()
        self.crowd.start([away])
        self.everybody_current(60, [away])
        self.note(catch_up_s=time.monotonic() - began, catch_up_changes=count)

    def detach(self) -> None:
        peers_detach.detach(self)

    def storm(self) -> None:
        """Everybody is killed at once, and started again at once."""
        self.make_quiet_volume(self.leader())
        self.everybody_current(60)
        before = self.revision()
        everybody = self.alive()
        self.crowd.kill(everybody)
        began = time.monotonic()
        self.crowd.start(everybody)
        board = self.crowd.board
        self.crowd.until(
            "everybody has its state again",
            lambda: all(board.revision(n) >= before for n in everybody),
            300,
            0.1,
        )
        states = time.monotonic() - began
        self.feeders_first()
        self.writes_again(everybody[:3], 120)
        self.new_terms()
        self.everybody_current(120)
        self.crowd.until("everybody is online", self.is_whole, 180, 0.2)
        self.note(restart_all_s=time.monotonic() - began, restart_states_s=states)


def grown_by(
    before: Sequence[tuple[int, int]], after: Sequence[tuple[int, int]]
) -> list[tuple[int, int]]:
    """Messages and bytes that each peer has sent meanwhile."""
    return [(new[0] - old[0], new[1] - old[1]) for old, new in zip(before, after, strict=True)]


def per_command(
    sent: Mapping[str, list[list[tuple[int, int]]]], unit: str, field: int
) -> dict[str, object]:
    """Return the medians of what the peers sent for each command, in total and by peer.

    >>> per_command({"set": [[(2, 70), (1, 30)], [(2, 72), (1, 30)]]}, "bytes", 1)
    {'bytes_per_set': 101.0, 'bytes_per_set_by_peer': [71.0, 30.0]}
    """
    found: dict[str, object] = {}
    for what, runs in sent.items():
        counts = [[each[field] for each in run] for run in runs]
        found[f"{unit}_per_{what}"] = statistics.median(map(sum, counts))
        found[f"{unit}_per_{what}_by_peer"] = [
            statistics.median(of_peer) for of_peer in zip(*counts, strict=True)
        ]
    return found


def ours(stack: contextlib.ExitStack, options: argparse.Namespace, directory: Path) -> Experiments:
    return Experiments(
        stack.enter_context(Crowd(options.peers, directory / "p", options.per_process)), options
    )
