"""Interrupts our own mover after each of its steps, while a client's change waits for the file."""

import contextlib
import itertools
import json
import os
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench.integrity import disks
from bench.integrity.pool import PEERS
from bench.moves.scene import Scene
from bench.rig import machine
from bench.rig.waiting import wait_for

STEPS = ("copy", "flag", "publish", "retire", "unlink")
TRAPS = "GD2_MOVES_TRAPS"
"""See hooks/sitecustomize.py."""
BLOCK_S, RECOVER_S = 0.5, 300.0
TARGET, SOURCE = 0, 1
OVERLAPPING_FILES = 400


class Caught(NamedTuple):
    peer: int
    pid: int
    path: str


Fault = Callable[[Scene, Caught], Iterator[None]]
"""It yields once the fault has happened, and then brings back what does not return by itself."""


def prepare(scene: Scene, size: int, files: int = 24) -> None:
    scene.create(2)
    scene.programs.create([f"d/f{number}" for number in range(files)], size)
    scene.pool.write_back(range(PEERS), disks.BRICKS)


@contextlib.contextmanager
def gate(scene: Scene) -> Iterator[Callable[[str], contextlib.AbstractContextManager[Caught]]]:
    """Start the removal. Within the block, a file moves only in order to be caught."""
    traps, paths = Path(os.environ[TRAPS]), dict(scene.files_on(scene.sets[SOURCE][0]))

    @contextlib.contextmanager
    def catch(step: str) -> Iterator[Caught]:
        (traps / "draft").write_text(step)
        (traps / "draft").rename(traps / "trap")
        wait_for(f"a mover has done {step}", (traps / "caught").exists, RECOVER_S, every=0.1)
        host, pid, gfid = json.loads((traps / "caught").read_text())
        yield Caught(scene.pool.locate(host)[0], pid, paths.pop(gfid, ""))
        (traps / "caught").unlink()

    (traps / "gate").touch()
    try:
        scene.remove("start")
        yield catch
    finally:
        for file in traps.iterdir():
            file.unlink()


def at_each_step(scene: Scene, fault: Fault) -> None:
    """A file that was touched before can come again. It then moves undisturbed."""
    touches = ("append", "chmod", "save") if fault is kill_worker else ("append",)
    prepare(scene, 96 << 10, 24 * len(touches))
    ahead = list(itertools.product(touches, STEPS))
    scene.figures["faults"] = len(ahead)
    with gate(scene) as catch:
        while ahead:
            with contextlib.ExitStack() as outage:
                with catch(ahead[0][1]) as caught:
                    if caught.path:
                        print(f"    {' after '.join(ahead[0])}: {caught.path}", flush=True)
                        scene.programs.touch(caught.path, ahead.pop(0)[0])
                        time.sleep(BLOCK_S)
                        outage.enter_context(contextlib.contextmanager(fault)(scene, caught))
                time.sleep(BLOCK_S)
                scene.programs.stop()
    scene.finish_removal()


def during_overlapping_moves(scene: Scene) -> None:
    """Cut the power on each side and kill the movers, while several files are at different steps."""
    prepare(scene, 4096, OVERLAPPING_FILES)
    source = scene.sets[SOURCE][0]
    at_first = len(os.listdir(scene.path_of(source) / "d"))
    peer, _ = scene.pool.locate(source)
    scene.remove("start")
    scene.figures["faults"] = 3

    def until_left(share: float) -> None:
        def has_advanced() -> bool:
            return len(os.listdir(scene.path_of(source) / "d")) <= share * at_first

        wait_for("the movers have advanced", has_advanced, RECOVER_S, every=0.02)

    for share, side in ((0.8, SOURCE), (0.55, TARGET)):
        until_left(share)
        list(cut_power(scene, Caught(peer, 0, ""), side))
    until_left(0.25)
    kill_all_workers(scene)
    scene.finish_removal()


def kill_all_workers(scene: Scene) -> None:
    for host in scene.pool.hosts:
        workers = [pid for pid, argv in host.processes().items() if "gd2raft.migration" in argv]
        machine.kill(host, workers)


def kill_worker(scene: Scene, caught: Caught) -> Iterator[None]:
    machine.kill(scene.pool.hosts[caught.peer], [caught.pid])
    yield


def kill_daemon(scene: Scene, caught: Caught) -> Iterator[None]:
    scene.pool.kill_daemon(caught.peer)
    yield
    scene.pool.start_daemon(caught.peer)
    scene.pool.until_answers(caught.peer)


def kill_brick(scene: Scene, _: Caught, side: int) -> Iterator[None]:
    at, path = scene.pool.locate(scene.sets[side][0])
    host = scene.pool.hosts[at]
    machine.kill(host, [pid for pid, argv in host.processes().items() if path in argv])
    yield


def cut_power(scene: Scene, caught: Caught, side: int) -> Iterator[None]:
    """On the source's side, the victim is the peer of the mover itself."""
    targets = (scene.pool.locate(brick)[0] for brick in reversed(scene.sets[TARGET]))
    victim = caught.peer if side == SOURCE else next(at for at in targets if at != caught.peer)
    scene.pool.cut_power([victim])
    scene.pool.reset_connections(victim)
    yield
    scene.pool.boot([victim])


FAULTS: dict[str, Fault] = {
    "kill-worker": kill_worker,
    "kill-daemon": kill_daemon,
    "kill-source": partial(kill_brick, side=SOURCE),
    "kill-target": partial(kill_brick, side=TARGET),
    "power-source": partial(cut_power, side=SOURCE),
    "power-target": partial(cut_power, side=TARGET),
}
