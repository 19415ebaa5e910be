"""An idle daemon sleeps. The kernel counts how often its event loop wakes up.

Running a pool of a thousand on one machine depends on this.
"""

import time
from pathlib import Path

import pytest
from kit.peer import Peer
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(120)]

WATCHED_S = 3.0
ALONE_MAX, LEARNER_MAX = 1, 7
"""The most wake-ups in WATCHED_S.

A learner needs two, for its upstream's update and its lease. The others are the pings on the
connection by which it joined, which closes after about a minute.
"""


def wakeups(peer: Peer) -> int:
    """How often the main thread of a daemon has waited so far."""
    assert peer.process is not None
    pid = peer.machine.pid(peer.process)
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return int(
        next(line.split()[1] for line in lines if line.startswith("voluntary_ctxt_switches"))
    )


def until_asleep(peer: Peer, most: int, what: str) -> None:
    """Wait for a period of WATCHED_S with that few wake-ups. The daemon may be busy at first."""
    seen: list[tuple[float, int]] = []

    def slept() -> bool:
        seen.append((time.monotonic(), wakeups(peer)))
        now, count = seen[-1]
        fewest = min((count - before for at, before in seen if at <= now - WATCHED_S), default=None)
        assert fewest is not None and fewest <= most, (
            f"{fewest} wake-ups in {WATCHED_S:g} s, at most {most} are wanted"
        )
        return True

    until(slept, what)


def test_a_pool_of_one_and_a_learner_rarely_wake_up_when_idle(
    make_pool: MakePool,
) -> None:
    leader, learner = make_pool(2).without_forks().start().peers
    until_asleep(learner, ALONE_MAX, "a pool of one sleeps")
    leader.must("POST", "/v1/peers", {"addresses": [learner.address]})
    until(
        lambda: (
            len(learner.status["peers"]) == 2 and all(p["online"] for p in learner.status["peers"])
        ),
        "both see each other",
    )
    until_asleep(learner, LEARNER_MAX, "a learner sleeps")
    assert [p["role"] for p in leader.status["peers"] if p["id"] == learner.id] == ["learner"]


def test_the_log_holds_no_heartbeat(make_pool: MakePool) -> None:
    """Heartbeats and presence reports are sent several times a second, but are not log entries."""
    pool = make_pool(3).start().form()
    seen: list[tuple[float, int]] = []

    def stood_still() -> bool:
        seen.append((time.monotonic(), max(peer.status["applied"] for peer in pool.peers)))
        now, newest = seen[-1]
        return newest in (applied for at, applied in seen if at <= now - WATCHED_S)

    until(stood_still, f"the log stands still for {WATCHED_S:g} s")
    assert all(peer["online"] for peer in pool.peers[0].status["peers"])
