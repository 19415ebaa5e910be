"""Measures the CPU time of the operations that depend on the number of a volume's files."""

import contextlib
import os
import random
import struct
import time
from collections.abc import Iterator

from bench.rig.waiting import NotDone
from bench.size.volume import NAME, ROUTE, Volume, cpu_s
from gd2raft.brick import marks
from gd2raft.brick.tree import gfid_of
from gd2raft.core.volumes.brick_layout import INDEX

ONE_PROBLEM_IN, HEALTH_REQUESTS = 50, 10
CHECKS = 3
"""A check of the smaller volume takes only a second, so the mean of several counts."""


def measure(volume: Volume, seed: int) -> dict[str, float]:
    """Return the CPU seconds of each operation, and the number of problems. Raises NotDone."""
    spent: dict[str, float] = {}

    @contextlib.contextmanager
    def timed(name: str) -> Iterator[None]:
        before = cpu_s()
        yield
        spent[name] = cpu_s() - before

    volume.run("check")  # This starts the workers, whose start would hide growth.
    with timed("check"):
        for _ in range(CHECKS):
            expect("the sound volume", volume.run("check")["result"], "consistent")
    spent["check"] /= CHECKS
    damaged = random.Random(seed).sample(volume.files, max(1, len(volume.files) // ONE_PROBLEM_IN))
    for path in damaged:
        (volume.bricks[2] / path).chmod(0o400)
    with timed("find"):
        expect("the number of problems", volume.run("check")["problem-count"], len(damaged))
    with timed("repair"):
        expect("the repaired volume", volume.run("repair")["result"], "consistent")
    modes = {(brick / path).stat().st_mode & 0o600 for brick in volume.bricks for path in damaged}
    expect("the owner's permissions", modes, {0o600})

    last = {"peerid": volume.pool.peers[2].id, "path": str(volume.places[2].path)}
    volume.call("POST", f"{ROUTE}/resetbrick/start", last)
    with timed("compare"):
        volume.call("POST", f"{ROUTE}/resetbrick/commit", {**last, "force": True})

    volume.shut_down(volume.pool.peers[2])
    _mark_pending(volume, volume.files[::2])
    with timed("health"):
        for _ in range(HEALTH_REQUESTS):
            time.sleep(1.0)
            codes = volume.codes()
    expect("whether health reports the backlog", "HEAL_PENDING" in codes, True)
    return {**spent, "problems": len(damaged)}


def _mark_pending(volume: Volume, paths: list[str]) -> None:
    for brick in volume.bricks[:2]:
        for path in paths:
            file = os.fsencode(f"{brick}/{path}")
            os.setxattr(file, marks.against(f"{NAME}-client-2"), struct.pack(">iii", 1, 0, 0))
            with contextlib.suppress(FileExistsError):
                os.mknod(f"{brick}/{INDEX}/{gfid_of(file)}")


def expect(what: str, found: object, right: object) -> None:
    if found != right:
        raise NotDone(f"{what} is {found} instead of {right}")
