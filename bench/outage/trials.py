"""The trials. Each causes one fault, and measures all volumes of the pool at the same time."""

import contextlib
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from bench.outage import faults
from bench.outage.load import HEAVY, LIGHT, Load, Shape
from bench.outage.pools import DEADLINE_S, POLL_S, Gd2raftPool, OutagePool
from bench.rig.namespaces import Host
from bench.rig.waiting import NotDone, wait_for
from bench.rig.writer import failures

THROTTLE_BYTES_PER_S = 2 << 20


class Outcome(NamedTuple):
    """What one volume's clients saw. `disconnects` counts the connections that did not survive."""

    pause_s: float
    failed: tuple[str, ...] = ()
    wrong: tuple[str, ...] = ()
    disconnects: int = 0
    written_bytes: int = 0
    lock_lost: bool = False


Outcomes = dict[str, Outcome]


def dead_server(pool: OutagePool, victim: Host) -> Outcomes:
    def fault(load: Load) -> None:
        with faults.packets_dropped(pool.rig, victim):
            load.wait_for_progress()

    found = _under_load(pool, LIGHT, fault)
    if not all(outcome.disconnects for outcome in found.values()):
        raise NotDone(f"a client of {pool.label} kept its connection to the dead server")
    return found


def dead_client_lock(pool: OutagePool) -> Outcomes:
    """Measure how long the second client waits for a lock that the dead first client holds."""

    def acquire(volume: str) -> Outcome:
        path = pool.mount_point(pool.other_client, volume) / name
        pool.other_client.run(["flock", path, "true"], timeout_s=DEADLINE_S)
        return Outcome(time.monotonic() - began)

    with _locks_held(pool) as name, ThreadPoolExecutor(len(pool.volumes)) as threads:
        began = time.monotonic()
        with faults.packets_dropped(pool.rig, pool.client):
            found = dict(zip(pool.volumes, threads.map(acquire, pool.volumes), strict=True))
    pool.wait_until_healed()
    return found


def throttled_disk(pool: OutagePool, host: Host, seconds: float) -> Outcomes:
    began = time.monotonic()
    with faults.disk_throttled(host, pool.brick_pids(host), THROTTLE_BYTES_PER_S):
        found = _under_load(pool, HEAVY, lambda _: time.sleep(seconds))
    # A dispersed brick stores half of the bytes, and the other bricks store all of them.
    stored = sum(outcome.written_bytes for outcome in found.values()) / 2
    if stored > THROTTLE_BYTES_PER_S * (time.monotonic() - began):
        raise NotDone("the clients wrote faster than the throttled disk allows")
    return found


def frozen_disk(pool: Gd2raftPool, host: Host) -> tuple[float, Outcomes]:
    """Return when health reported all bricks, and each writer's pause after `isolate-brick`."""
    reported_s, pauses_s = [], {}

    def all_reported() -> bool:
        return len(pool.hanging_bricks()) == len(pool.volumes)

    def isolate(load: Load, volume: str) -> None:
        began = time.monotonic()
        pool.manage("volume", "isolate-brick", volume, pool.brick(volume, pool.hosts.index(host)))
        wait_for(
            "the writer continues", lambda: load.writes(volume)[-1].began > began, every=POLL_S
        )
        first = next(write for write in load.writes(volume) if write.began > began)
        pauses_s[volume] = first.began + first.took_s - began

    def fault(load: Load) -> None:
        with faults.disk_frozen(host):
            reported_s.append(wait_for("health reports the bricks", all_reported, every=POLL_S))
            for volume in pool.volumes:
                isolate(load, volume)

    found = _under_load(pool, LIGHT, fault)
    return reported_s[0], {v: outcome._replace(pause_s=pauses_s[v]) for v, outcome in found.items()}


def client_cut_off(pool: OutagePool, seconds: float) -> Outcomes:
    """Interrupt the network of a client that writes and holds a lock."""

    def fault(_: Load) -> None:
        with faults.packets_dropped(pool.rig, pool.client):
            time.sleep(seconds)

    with _locks_held(pool) as name:
        found = _under_load(pool, LIGHT, fault)
        return {v: o._replace(lock_lost=not _is_locked(pool, v, name)) for v, o in found.items()}


def suspended_bricks(pool: OutagePool, shape: Shape, seconds: float) -> Outcomes:
    """Suspend one peer's bricks. Heavy writes then close their TCP receive windows."""

    def fault(_: Load) -> None:
        with faults.suspended(pool.peers[1], pool.brick_pids(pool.peers[1])):
            time.sleep(seconds)

    return _under_load(pool, shape, fault)


def _under_load(pool: OutagePool, shape: Shape, fault: Callable[[Load], None]) -> Outcomes:
    before = {volume: pool.connections(volume) for volume in pool.volumes}
    with Load(pool, shape) as load:
        fault(load)
        load.wait_for_progress()
    pool.wait_until_healed()
    return {v: _outcome(load, v, len(before[v] - pool.connections(v))) for v in pool.volumes}


def _outcome(load: Load, volume: str, disconnects: int) -> Outcome:
    writes = load.writes(volume)
    return Outcome(
        pause_s=max(write.took_s for write in writes),
        failed=tuple(failures(writes)),
        wrong=tuple(load.wrong_blocks(volume)),
        disconnects=disconnects,
        written_bytes=sum(write.size for write in writes if not write.error),
    )


@contextlib.contextmanager
def _locks_held(pool: OutagePool) -> Iterator[str]:
    """Lock a new file in each volume from the first client, and yield the files' name."""
    name, host = uuid.uuid4().hex, pool.client
    command = [
        w for v in pool.volumes for w in ("flock", "-F", str(pool.mount_point(host, v) / name))
    ]
    holder = host.popen([*command, "sh", "-c", "echo locked; exec sleep infinity"], log=name)
    try:
        log = host.directory / name
        wait_for("the client has its locks", lambda: "locked" in log.read_text(), every=POLL_S / 10)
        if not all(_is_locked(pool, volume, name) for volume in pool.volumes):
            raise NotDone(f"a lock on {pool.label} does not exclude the second client")
        yield name
    finally:
        holder.kill()
        holder.wait(DEADLINE_S)


def _is_locked(pool: OutagePool, volume: str, name: str) -> bool:
    command = [
        "flock",
        "--nonblock",
        str(pool.mount_point(pool.other_client, volume) / name),
        "true",
    ]
    return pool.other_client.run(command, check=False).returncode == 1
