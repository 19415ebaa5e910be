"""Waits for bitrot signatures."""

import contextlib
import os
from collections.abc import Mapping
from pathlib import Path

from bench.rig.waiting import until
from kit.machine import run_well
from kit.peer import Peer

SIGNATURE = "trusted.bit-rot.signature"
PATIENCE_S = (10.0, 20.0, 40.0, 40.0)


def daemons(peer: Peer, name: str) -> set[int]:
    processes = peer.machine.gluster_processes().items()
    return {pid for pid, argv in processes if f"gluster/{name}" in argv}


def signed_file(directory: Path, data: bytes, on_bricks: Mapping[Peer, Path]) -> str:
    """Write a file, and return its name when the copies in these directories are signed.

    If bitd accepts a brick's connection very quickly, the brick puts it back among the connections
    that are not ready, and never notifies it. The manual says to kill that bitd.
    """

    def lacking() -> list[Peer]:
        return [p for p, at in on_bricks.items() if SIGNATURE not in os.listxattr(at / name)]

    for number, seconds in enumerate(PATIENCE_S):
        (directory / (name := f"f{number}")).write_bytes(data)
        with contextlib.suppress(AssertionError):
            until(lambda: not lacking(), f"{name} is signed", seconds)
            return name
        for peer in lacking():
            _restart_signer(peer)
    raise AssertionError(f"no file was signed on {lacking()}")


def signed_copy(copies: Mapping[Peer, Path]) -> Path:
    """Return a signed copy of a file that is older than the signers, whose first crawl finds it."""

    def signed() -> list[Path]:
        return [copy for copy in copies.values() if SIGNATURE in os.listxattr(copy)]

    for seconds in PATIENCE_S:
        with contextlib.suppress(AssertionError):
            return until(signed, "a copy is signed", seconds)[0]
        for peer in copies:
            _restart_signer(peer)
    raise AssertionError(f"no copy was signed on {list(copies)}")


def _restart_signer(peer: Peer) -> None:
    for pid in peer.brick_pids():
        _serialize_threads(peer, pid)
    (old,) = daemons(peer, "bitd")
    peer.kill_process(old)
    until(lambda: daemons(peer, "bitd") - {old}, "bitd runs again")


def _serialize_threads(peer: Peer, pid: int) -> None:
    """Keep the thread that connects a brick to bitd from being overtaken by the one that it wakes.

    On a busy machine that happens to about every second bitd, so four in a row can fail. On one CPU
    and with SCHED_BATCH, a thread that wakes up waits for the one that is running.
    """
    cpu = min(os.sched_getaffinity(0))
    run_well(peer.machine, ["taskset", "--all-tasks", "--cpu-list", "--pid", str(cpu), str(pid)])
    run_well(peer.machine, ["chrt", "--all-tasks", "--batch", "--pid", "0", str(pid)])
