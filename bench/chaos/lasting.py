"""Network faults that last until the pool has reacted to them, each with the check of that reaction.

They follow the conventions of faults.py, and raise NotDone on a violation. Each starts from a whole
pool, so that the check knows which servers run and which of them reach each other.
"""

import contextlib
import http.client
import random
import re
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import Any

from bench.chaos.network import Link, both_ways
from bench.chaos.pool import READY_S, Daemon, Pool
from bench.rig.daemon import PEER_PORT
from bench.rig.rest import RestFailed, decoded, request_once
from bench.rig.waiting import NotDone, wait_for

VOLUME = "guarded"
BRICKS_MAX = 3
SERVES_MAX_S = 30.0
NOTICED_S = 8.0
"""Leases and reports have expired after this time."""
BEHIND_S = 16.0
"""Health must report a peer that still lacks a change after this time."""
FAR_AWAY_S = 0.3
ONLINE_WITHIN_S = 45.0
REPLACE_AFTER_S, REPLACED_WITHIN_S = 10, 60.0
HEALTH_S = 40.0
GIVES_UP = re.compile(
    r"gd2 (peer (detach|replace|drain)|volume re\w+e-brick|cluster recover begin)"
)
ABOUT_PEERS = re.compile(r"PEER_\w+|NO_QUORUM|NO_LEADER|SINGLE_COPY")


def start_volume(pool: Pool) -> None:
    """Start the volume that asks for server quorum."""
    holders = pool.daemons[:BRICKS_MAX]
    body = {
        "name": VOLUME,
        "replica": len(holders),
        "bricks": [f"{daemon.host.address}:{_brick(daemon)}" for daemon in holders],
        "options": {"cluster.server-quorum-type": "server"},
        "force": True,
    }
    _call(holders[0], "POST", "/v1/volumes", body)
    _call(holders[0], "POST", f"/v1/volumes/{VOLUME}/start")


def _brick(daemon: Daemon) -> str:
    return str(daemon.host.directory / "bricks" / VOLUME)


def _serves(daemon: Daemon) -> bool:
    return any(
        argv[0].endswith("glusterfsd") and _brick(daemon) in argv
        for argv in daemon.host.processes().values()
    )


def _call(daemon: Daemon, method: str, path: str, body: dict[str, Any] | None = None) -> Any:
    """Make a request that may take longer than a client's. Raises NotDone."""
    try:
        return decoded(request_once(daemon.host, daemon.state, method, path, body, HEALTH_S))
    except (RestFailed, OSError, http.client.HTTPException) as error:
        raise NotDone(f"{daemon.host.name} does not answer {method} {path}: {error}") from error


def _findings(daemon: Daemon) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = _call(daemon, "GET", "/v1/health")["findings"]
    return found


def _all_online(pool: Pool) -> bool:
    statuses = [daemon.status() for daemon in pool.daemons]
    return all(s is not None and all(peer["online"] for peer in s["peers"]) for s in statuses)


def _wait_whole(pool: Pool) -> None:
    pool.wait_caught_up(pool.daemons)
    wait_for("all peers see each other online", lambda: _all_online(pool), READY_S, every=0.25)


def _others(pool: Pool, number: int) -> list[int]:
    return [other for other in range(pool.size) if other != number]


def _require_careful_advice(pool: Pool) -> None:
    """Check every peer's health while each server runs and answers some other server."""
    for daemon in pool.daemons:
        for finding in _findings(daemon):
            if GIVES_UP.search(f"{finding['do']} {finding['command']}"):
                raise NotDone(
                    f"health on {daemon.host.name} gives up a running server: "
                    f"{finding['what']}: {finding['do']}"
                )


def _revision(daemon: Daemon) -> int:
    revision: int = _call(daemon, "GET", "/v1/cluster/status")["revision"]
    return revision


def _require_report_of_lag(pool: Pool, revision: int) -> None:
    """Check that no peer's health is clean while a peer lacks this old revision."""
    for daemon in pool.daemons:
        is_clean = not any(ABOUT_PEERS.fullmatch(each["code"]) for each in _findings(daemon))
        behind = [
            each.host.name for each in pool.daemons if is_clean and _revision(each) < revision
        ]
        if behind:
            raise NotDone(f"health on {daemon.host.name} is clean while {behind} are behind")


@contextlib.contextmanager
def _one_way(pool: Pool, number: int, links: list[Link]) -> Iterator[str]:
    _wait_whole(pool)
    holders, daemon = pool.daemons[:BRICKS_MAX], pool.daemons[number]
    wait_for("all bricks run", lambda: all(map(_serves, holders)), READY_S, every=0.25)
    pool.network.cut(links)
    what = f"{daemon.host.name} stops its brick without server quorum"
    wait_for(what, lambda: not _serves(daemon), SERVES_MAX_S, every=0.25)
    stopped = [each.host.name for each in holders if each is not daemon and not _serves(each)]
    if stopped and pool.size > 2:
        raise NotDone(f"{stopped} have stopped their bricks, although they are a majority")
    yield daemon.host.name
    pool.network.repair(links)


def stop_sending(pool: Pool, dice: random.Random) -> AbstractContextManager[str]:
    one = dice.randrange(min(pool.size, BRICKS_MAX))
    return _one_way(pool, one, [(one, other) for other in _others(pool, one)])


def stop_receiving(pool: Pool, dice: random.Random) -> AbstractContextManager[str]:
    one = dice.randrange(min(pool.size, BRICKS_MAX))
    return _one_way(pool, one, [(other, one) for other in _others(pool, one)])


@contextlib.contextmanager
def partition_partly(pool: Pool, dice: random.Random) -> Iterator[str]:
    """Separate the leader from one other peer. All others reach both."""
    position = dice.randrange(pool.size - 1)
    _wait_whole(pool)
    leader = pool.leader() or 0
    other = _others(pool, leader)[position]
    links = both_ways([leader], [other])
    pool.network.cut(links)
    time.sleep(NOTICED_S)
    _require_careful_advice(pool)
    yield f"{pool.daemons[leader].host.name} - {pool.daemons[other].host.name}"
    pool.network.repair(links)


@contextlib.contextmanager
def drop_large_packets(pool: Pool, dice: random.Random) -> Iterator[str]:
    one = dice.randrange(pool.size)
    links = both_ways([one], _others(pool, one))
    _wait_whole(pool)
    with pool.network.dropping(links, "meta length > 1400"):
        time.sleep(NOTICED_S)
        revision = max(map(_revision, pool.daemons))
        time.sleep(BEHIND_S)
        _require_report_of_lag(pool, revision)
        _require_careful_advice(pool)
        yield pool.daemons[one].host.name


@contextlib.contextmanager
def block_the_peer_port(pool: Pool, dice: random.Random) -> Iterator[str]:
    everyone = range(pool.size)
    links = [(a, b) for a in everyone for b in everyone if a != b]
    _wait_whole(pool)
    with pool.network.dropping(links, f"tcp dport {PEER_PORT}"):
        time.sleep(NOTICED_S)
        _require_careful_advice(pool)
        yield "on all peers"


@contextlib.contextmanager
def restart_far_away(pool: Pool, dice: random.Random) -> Iterator[str]:
    """Restart a daemon behind a link with a round trip of 600 ms."""
    one = dice.randrange(pool.size)
    daemon, links = pool.daemons[one], both_ways([one], _others(pool, one))
    _wait_whole(pool)
    pool.network.slow(links, (FAR_AWAY_S, FAR_AWAY_S))
    with pool.without([daemon]):
        time.sleep(NOTICED_S)
    what = f"{daemon.host.name} comes online over a slow link"
    wait_for(what, lambda: _all_online(pool), ONLINE_WITHIN_S, every=0.5)
    _require_careful_advice(pool)
    yield daemon.host.name
    pool.network.quicken(links)


@contextlib.contextmanager
def replace_a_voter(pool: Pool, dice: random.Random) -> Iterator[str]:
    """Keep a voter from sending until a learner has taken its place."""
    chance = dice.random()
    _wait_whole(pool)
    wish = {"voters": 5, "replace-after-s": REPLACE_AFTER_S}
    _call(pool.daemons[0], "POST", "/v1/cluster/voters", wish)

    def voters(daemon: Daemon) -> list[str]:
        return list((daemon.status() or {}).get("voters", ()))

    wait_for("five peers vote", lambda: len(voters(pool.daemons[0])) == 5, READY_S, every=0.5)
    before = voters(pool.daemons[0])
    numbers = [number for number, each in enumerate(pool.daemons) if each.id in before]
    one = numbers[int(chance * len(numbers))]
    lost, witness = pool.daemons[one], pool.daemons[_others(pool, one)[0]]
    links = [(one, other) for other in _others(pool, one)]
    pool.network.cut(links)

    def is_replaced() -> bool:
        now = voters(witness)
        return len(now) == len(before) and lost.id not in now

    wait_for(f"{lost.host.name} is replaced as a voter", is_replaced, REPLACED_WITHIN_S, every=0.5)
    yield lost.host.name
    pool.network.repair(links)
