"""Checks a run from outside: client histories, the responses of idle peers, and their disks.

Every check returns a list of violation messages. This file must not know which faults were
injected.
"""

import hashlib
import http.client
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

import msgspec

from bench.chaos.clients import LocalRead, Results, _value_of
from bench.chaos.pool import Daemon, Pool
from bench.common.linearizability import NotLinearizable, Operation, Undecided, check
from bench.rig.rest_client import RestClient
from gd2raft.store.raft.disk import RealDisk
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import load

STEPS_MAX = 3_000_000


class State(NamedTuple):
    """The state of one peer, from its disk.

    `digest`: over every key, value, revision and session.
    """

    peer: str
    entry: int
    revision: int
    digest: str
    values: dict[str, bytes]


def judge_history(history: Iterable[Operation]) -> list[str]:
    """Check the history of each register for linearizability."""
    by_key: dict[str, list[Operation]] = defaultdict(list)
    for operation in history:
        by_key[operation.key].append(operation)
    found = []
    for operations in by_key.values():
        try:
            check(operations, steps_max=STEPS_MAX)
        except (NotLinearizable, Undecided) as error:
            found.append(f"{type(error).__name__}: {error}")
    return found


def read_everywhere(pool: Pool, results: Results, registers: Iterable[str]) -> list[str]:
    """Add a final read through every peer to the history, so that a lost write is detected."""
    rest_client, found = RestClient(pool.daemons), []
    for register in registers:
        for daemon in pool.daemons:
            number = results.invoke("final", "read", register)
            try:
                answer = rest_client.ask(
                    daemon, "GET", f"/v1/volumes/{register}?consistency=linearizable"
                )
            except (OSError, http.client.HTTPException) as error:
                answer = None
                found.append(f"{daemon.host.name} does not answer at rest: {error}")
            if answer is None or answer.status != 200:
                results.forget(number)
                found.append(
                    f"{daemon.host.name} answers {answer and (answer.status, answer.body)} at rest"
                )
                continue
            value = _value_of(answer)
            results.done(number, value=None if value is None else value.encode())
            if value in results.refused:
                found.append(f"{register} holds {value!r}, which was refused")
    rest_client.close()
    return found


def judge_refused(results: Results) -> list[str]:
    """Check that no client has ever read a refused write."""
    seen = {
        op.value.decode() for op in results.history() if op.kind == "read" and op.value is not None
    }
    seen |= {read.value for read in results.local if read.value is not None}
    return [f"{value!r} was refused, and read" for value in sorted(seen & results.refused)]


def judge_local_reads(reads: list[LocalRead]) -> list[str]:
    """Check that each local read has the newest value up to its label, and never goes backwards."""
    return [*_one_value(reads), *_newest(reads), *_no_way_back(reads)]


def _one_value(reads: list[LocalRead]) -> list[str]:
    values: dict[tuple[str, int], str | None] = {}
    found = []
    for read in reads:
        if values.setdefault((read.register, read.etag), read.value) != read.value:
            found.append(
                f"{read} differs from {values[read.register, read.etag]!r}, which another peer had at that revision"
            )
    return found


def _newest(reads: list[LocalRead]) -> list[str]:
    changes: dict[str, set[int]] = defaultdict(set)
    for read in reads:
        changes[read.register].add(read.etag)
    found = []
    for read in reads:
        missed = [etag for etag in changes[read.register] if read.etag < etag <= read.revision]
        if missed or read.etag > read.revision:
            found.append(f"{read} lacks the change of revision {min(missed, default=read.etag)}")
    return found


def _no_way_back(reads: list[LocalRead]) -> list[str]:
    """Check that a later read from the same run of a daemon never sees an older revision."""
    places: dict[tuple[str, str, int], list[LocalRead]] = defaultdict(list)
    for read in reads:
        places[read.register, read.peer, read.life].append(read)
    found = []
    for there in places.values():
        answered, latest, next_ = sorted(there, key=lambda read: read.answered), 0, 0
        for read in sorted(there, key=lambda read: read.asked):
            while next_ < len(answered) and answered[next_].answered < read.asked:
                latest, next_ = max(latest, answered[next_].etag), next_ + 1
            if read.etag < latest:
                found.append(f"{read} is older than what the same peer showed before ({latest})")
    return found


def states_on_disk(daemons: list[Daemon]) -> list[State]:
    """Read the states of the stopped daemons at the last log entry that all of them have.

    Later entries differ, because the daemons that are killed last record the exit of the others.
    """
    common = min(_state_on_disk(daemon).entry for daemon in daemons)
    return [_state_on_disk(daemon, common) for daemon in daemons]


def _state_on_disk(daemon: Daemon, last: int = 0) -> State:
    """Apply a peer's log snapshot and its log, up to entry `last` or to the end."""
    directory = next((daemon.seen_state / "raft").glob("*/raft.wal")).parent
    disk = RealDisk(directory)
    try:
        loaded = load(disk, daemon.id)
    finally:
        disk.close()
    assert loaded is not None
    meta = loaded.meta
    replica = (
        StateMachine(Settings(), loaded.frozen, (meta.index, meta.term))
        if meta
        else StateMachine(Settings())
    )
    replica.apply(
        loaded.log.between(replica.applied[0], last or loaded.log.last_index),
        lambda index, term, results: None,
    )
    frozen = replica.state.freeze()
    digest = hashlib.sha256(msgspec.msgpack.encode(frozen, order="deterministic")).hexdigest()
    values = {key: item.value for key, item in frozen.items.items()}
    return State(daemon.host.name, replica.applied[0], frozen.revision, digest, values)


def judge_states(states: list[State]) -> list[str]:
    """Check that all idle peers have exactly the same state."""
    distinct = {(state.entry, state.revision, state.digest) for state in states}
    if len(distinct) == 1:
        return []
    lines = [
        f"{state.peer}: entry {state.entry}, revision {state.revision}, {state.digest[:16]}"
        for state in states
    ]
    differing = sorted(
        key
        for key in set().union(*(s.values for s in states))
        if len({s.values.get(key) for s in states}) > 1
    )
    return [f"the peers' states differ: {'; '.join(lines)}; keys: {differing[:10]}"]
