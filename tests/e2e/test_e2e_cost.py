"""A command sends messages only to the peers of its bricks. The others follow the log."""

import contextlib
import re
import signal
from collections import Counter

import pytest
from kit.peer import Peer
from kit.pool import MakePool, Pool
from searches import LONG

from bench.peers.pool import OWN_RHYTHM
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

FRAME = re.compile(
    r'^gd2raft_rpc_frames_total\{direction="out",method="([^"]+)"\} ([0-9.e+]+)$', re.M
)
SIZE = 9 if LONG else 5


def sent(peer: Peer) -> Counter[str]:
    """Return the number of messages that a daemon has sent since it started, by method."""
    return Counter(
        {method: int(float(count)) for method, count in FRAME.findall(peer.text("/metrics"))}
    )


def spoken(pool: Pool, before: list[Counter[str]]) -> dict[int, Counter[str]]:
    """Return the messages that each peer has sent for commands since then, by peer number."""
    found = {i: sent(peer) - before[i] for i, peer in enumerate(pool.peers)}
    return {
        i: own
        for i, counts in found.items()
        if (own := Counter({m: n for m, n in counts.items() if m not in OWN_RHYTHM}))
    }


@pytest.fixture
def large(make_pool: MakePool) -> Pool:
    return make_pool(SIZE).start().form()


def test_an_idle_learner_shows_every_change_to_a_repeated_scrape(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    leader, learner = pool.peers
    with contextlib.closing(learner.connection()) as kept:

        def value(name: str) -> float:
            kept.request("GET", "/metrics", headers=learner.headers("GET", "/metrics"))
            text = kept.getresponse().read().decode()
            return float(text.partition(f"\ngd2raft_{name} ")[2].partition("\n")[0])

        assert value("voter") == value("volumes") == 0
        pool.made("v", peers=(1,))
        until(lambda: value("volumes") == value("bricks_online") == 1, "the brick is counted")
        leases = 'rpc_frames_total{direction="out",method="follow.lease"}'
        before = value(leases)
        until(
            lambda: before < value(leases) == sent(learner)["follow.lease"], "the counters advance"
        )
        (pid,) = learner.brick_pids()
        leader.kill()
        learner.kill_process(pid)
        until(lambda: value("restarts") == 1, "the brick's exit is counted")
        until(
            lambda: (value("quorum"), value("peers_online")) == (0, 1),
            "the leader is seen as offline",
        )
        leader.restart()
        until(lambda: (value("quorum"), value("peers_online")) == (1, 2), "the leader is back")


def test_a_starting_learner_reaches_the_leader_through_its_upstream(make_pool: MakePool) -> None:
    pool = make_pool(5).start().form()
    leader, voters = pool.leader(), pool[0].get("/v1/cluster/status")["voters"]
    learners = [peer for peer in pool.peers if peer.id not in voters]
    relays = [peer for peer in pool.peers if peer.id in voters and peer is not leader]
    until(lambda: len({p.status["applied"] for p in pool.peers}) == 1, "all peers know the voters")
    for learner in learners:
        # after SIGKILL it lacks its last seconds, and follows the peer that probed it
        learner.kill(signal.SIGTERM)
    pool.made("v", peers=[pool.peers.index(leader)], by=pool.peers.index(leader), started=False)
    before = sum(sent(peer)["store.read"] for peer in relays)
    for learner in learners:  # each follows another voter, so one of them not the leader
        learner.restart()
        learner.ready()
        assert learner.get("/v1/volumes/v")["name"] == "v"
    until(lambda: sum(sent(peer)["store.read"] for peer in relays) > before, "a read is relayed")


def test_a_command_sends_messages_only_to_the_peers_of_its_bricks(large: Pool) -> None:
    leader = large.leader()
    voters = leader.status["voters"]
    others = [p for p in large.peers if p is not leader]
    # a voter and a learner; of both kinds there are more
    concerned = [next(p for p in others if (p.id in voters) is votes) for votes in (True, False)]
    body = {"name": "v", "replica": 2, "bricks": [p.brick("b") for p in concerned], "force": True}
    cache = {"options": {"performance.cache-size": "8MB"}}
    for method, path, wanted, steps_at in (
        ("POST", "/v1/volumes", body, concerned),
        ("POST", "/v1/volumes/v/start", None, concerned),
        # No process reads this option, so the peers only follow the log.
        ("POST", "/v1/volumes/v/options", {"options": {"user.note": "a"}}, []),
        ("POST", "/v1/volumes/v/options", cache, concerned),
        ("POST", "/v1/volumes/v/stop", None, concerned),
        ("DELETE", "/v1/volumes/v", None, concerned),
    ):
        until(
            lambda: len({p.status["applied"] for p in large.peers}) == 1, "all peers are up to date"
        )
        before = [sent(p) for p in large.peers]
        leader.must(method, path, wanted)
        messages = spoken(large, before)
        unconcerned = {
            i for i, p in enumerate(large.peers) if p is not leader and p not in concerned
        }
        assert {i for i, p in enumerate(large.peers) if p in steps_at} <= messages.keys(), (
            f"{method} {path} did not reach its peers: {messages}"
        )
        assert not unconcerned & messages.keys(), f"{method} {path}: {messages}"
        steps = sum(counts["step.run"] for counts in messages.values())
        rounds = 3 if path.endswith("/start") else 2  # A start checks, runs and follows.
        assert steps <= rounds * 2 * len(concerned), (
            f"{method} {path} took {steps} messages about steps: {messages}"
        )
        # A forced create also compares the copies that its bricks may already hold, and a
        # change of options asks whether the bricks have applied it.
        expected = {"step.run", "volume.ask"} if wanted in (body, cache) else {"step.run"}
        assert set().union(*messages.values(), ()) <= expected, f"{method} {path}: {messages}"
