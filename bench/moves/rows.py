"""What happens to a volume. Each function is a row of the table."""

import json
import math
import os
import re
import shutil
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from bench.integrity import second_site
from bench.integrity.versus.scene import FEATURES
from bench.moves import faults, obstacles, series
from bench.moves.files import CALLS, HARMS, write, write_image
from bench.moves.scene import Scene
from bench.rig.waiting import NotDone, wait_for

FULL, FILL_BYTES_PER_S = 0.85, 6e6
"""That rate fills 2 % of a disk in each second."""
TOUCHED_BYTES, AFTER_S, WORKING_S = 96 << 10, 5.0, 35.0
PAUSE_S = 1.0
"""A program gets this long to finish the save that it has begun."""
LAYOUT = "trusted.glusterfs.dht"


def fill(scene: Scene, bytes_per_s: float = FILL_BYTES_PER_S, *, images: bool = False) -> None:
    """Add a set to a full volume, and fill it again through the old directories."""
    if images and not shutil.which("qemu-img"):
        raise NotDone("qemu-img is missing; install qemu-utils")
    scene.has_small_disks = True
    scene.create(1)
    size, directories = (5 if scene.kind.sharded else 1) << 20, ["by-path", "kept-open"]
    scene.programs.start_saving(0, "by-path", None, 0.3)
    scene.programs.start_saving(1, "kept-open", os.O_RDONLY, 0.3)
    fill_up = partial(
        scene.programs.fill, directories, size, FULL, write_image if images else write
    )
    fill_up(math.inf)
    scene.add_set()
    scene.figures["full, %"] = round(100 * fill_up(bytes_per_s * (scene.kind.data_bricks or 1)))
    old = os.statvfs(scene.path_of(scene.sets[0][0]))
    scene.figures["old set, %"] = round(100 - 100 * old.f_bavail / old.f_blocks)


def tree(scene: Scene, directories: int, files: int, *, is_idle: bool = False) -> None:
    """Rebalance many small files. Only a new mount reads them, which takes long enough."""
    scene.create(1, mounts=1)
    scene.programs.create([f"d{n % directories}/f{n}" for n in range(files)], 4096)
    scene.roots = []
    scene.add_set()
    if not is_idle:
        scene.programs.start_saving(0, "d0/saved", None, 1.0)
    scene.rebalance()


def layouts(scene: Scene, sets: int) -> None:
    """Give 2,000 directories new layouts, to show how the time depends on the number of bricks."""
    scene.create(sets - 1, mounts=1)
    scene.programs.create([f"d{n}/f" for n in range(2000)], 1)
    scene.roots = []
    scene.add_set()
    scene.rebalance(only_layouts=True)


def saves(scene: Scene, *, held: int | None = None, shrinks: bool = False) -> None:
    """Two mounts save files by renaming, during the migration and for a while after it."""
    scene.create(3 if shrinks else 1)
    for mount in range(2):
        scene.programs.start_saving(mount, f"saved{mount}", held)
    if shrinks:
        scene.remove("start")
        scene.until_ended("remove-brick", *scene.sets[-1])
    else:
        scene.add_set()
        scene.rebalance()
    time.sleep(AFTER_S)
    if shrinks:
        scene.finish_removal()


def working_directory(scene: Scene) -> None:
    """Like a working directory, a descriptor with O_PATH is not open on the bricks.

    Once saves fail, they keep failing. Every mover therefore gets the same time.
    """
    scene.create(1)
    for mount in range(2):
        scene.programs.start_saving(mount, f"saved{mount}", os.O_PATH)
    scene.add_set()
    scene.rebalance()
    time.sleep(max(AFTER_S, WORKING_S - scene.figures["seconds"]))


def with_frozen_mount(scene: Scene) -> None:
    """One of three mounts takes no new graph until the rebalance has ended."""
    scene.create(1, mounts=3)
    for mount in range(3):
        scene.programs.start_saving(mount, f"saved{mount}", os.O_PATH)
    scene.add_set()
    time.sleep(AFTER_S)
    scene.programs.pause_saving("saved2")
    time.sleep(PAUSE_S)
    client = scene.pool.client
    mount_point = os.path.basename(scene.roots[2])
    (pid,) = (
        str(pid)
        for pid, argv in client.processes().items()
        if argv[0].endswith("glusterfs") and os.path.basename(argv[-1]) == mount_point
    )
    client.run(["kill", "-STOP", pid])
    try:
        scene.rebalance()
    finally:
        client.run(["kill", "-CONT", pid])
    time.sleep(AFTER_S)
    scene.programs.pause_saving()
    time.sleep(AFTER_S)


def with_killed_preparation(scene: Scene) -> None:
    """The next worker finds no layout to change, and the mounts must get their graph anyway."""
    scene.create(1)
    directories = "saved0", "saved1"
    for mount, directory in enumerate(directories):
        scene.programs.start_saving(mount, directory, os.O_PATH)
    scene.add_set()
    time.sleep(AFTER_S)
    scene.programs.pause_saving(*directories)
    time.sleep(PAUSE_S)
    watched = scene.path_of(scene.sets[0][0]) / directories[0]
    old_layout = os.getxattr(watched, LAYOUT)
    with ThreadPoolExecutor(1) as thread:
        rebalance = thread.submit(scene.rebalance)
        wait_for(
            "a layout changes", lambda: os.getxattr(watched, LAYOUT) != old_layout, every=0.002
        )
        faults.kill_all_workers(scene)
        rebalance.result()
    scene.figures["faults"] = 1
    scene.programs.pause_saving()
    time.sleep(2 * AFTER_S)


def touches(scene: Scene) -> None:
    scene.create(2)
    _create_touched(scene)
    _shrink_and_touch(scene)


def _create_touched(scene: Scene) -> None:
    paths = [f"d{n % 3}/{scene.volume}-{n}" for n in range(40 if scene.kind.sharded else 80)]
    scene.programs.create(paths, TOUCHED_BYTES, scene.kind.sharded)


def _shrink_and_touch(scene: Scene) -> None:
    """Touch each file as it moves, or as its shard does."""
    staying, leaving = (bricks[0] for bricks in scene.sets)
    paths = {f".shard/{g}.1": path for b in (staying, leaving) for g, path in scene.files_on(b)}
    scene.programs.touch_while_moving(
        {
            paths.get(path, path): (
                f"{scene.path_of(leaving)}/{path}",
                f"{scene.path_of(staying)}/{path}",
            )
            for _, path in scene.files_on(leaving)
        }
    )
    scene.remove("start")
    scene.finish_removal()


def full_target(scene: Scene) -> None:
    """Fill one target's disk behind a move's back, and make room when the removal has ended."""
    scene.has_small_disks = True
    faults.prepare(scene, 2 << 20)
    filler = scene.path_of(scene.sets[0][1]).with_name("filler")
    with faults.gate(scene) as catch:
        with catch("write_journal") as caught:
            space = os.statvfs(filler.parent)
            with filler.open("wb") as file:
                os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - (1 << 20))
        scene.figures["faults"] = 1
    scene.until_ended("remove-brick", *scene.sets[-1])
    if caught.path not in dict(scene.files_on(scene.sets[1][0])).values():
        raise NotDone("the file has left its source, although one target was full")
    scene.programs.touch(caught.path, "append")
    filler.unlink()
    scene.finish_removal()


def features(scene: Scene) -> None:
    """Touch files with quota, bitrot detection and a second site, which is judged too."""
    scene.create(2)
    for command in FEATURES:
        scene.pool.gluster("volume", *command.format(scene.volume).split())
    _create_touched(scene)
    scene.pools[1].create(scene.kind, 1)
    scene.pools[1].stop_spinning(scene.volume)
    invitation = scene.pools[1].gd2("--json", "georep", "invite", scene.volume).stdout
    scene.pool.gd2("georep", "create", scene.volume, json.loads(invitation)["token"])
    scene.callback(scene.pool.gd2, "georep", "stop", scene.volume, check=False)
    second_site.reach_checkpoint(scene.pool, scene.kind)
    _shrink_and_touch(scene)
    second_site.reach_checkpoint(scene.pool, scene.kind)
    brick = scene.sets[0][0]
    paths = dict(scene.files_on(brick)).values()  # Quota counts two names in a directory once.
    used = sum((scene.path_of(brick) / path).stat().st_size for path in paths)
    (counted,) = re.findall(r"<used_space>(\d+)", scene.command("quota", "list", "--xml"))
    scene.figures["quota's count, % of the files"] = round(
        100 * int(counted) / used / (scene.kind.data_bricks or 1)
    )


class Row(NamedTuple):
    """The whole run has `types` and `movers`. The harms in `forbidden` fail a cell of gd2raft."""

    run: Callable[[Scene], None]
    types: tuple[str, ...] = ("replica2",)
    movers: tuple[str, ...] = ("glusterd", "default", "careful")
    forbidden: tuple[str, ...] = ()
    sites: int = 1
    flush_ms: int = 0


LOSSES = tuple(harm for harm in HARMS if harm != CALLS)
_STOCK, _DEFAULT, _CAREFUL = ("glusterd", "default"), ("default",), ("careful",)
_CRASHED = "replica2", "distribute"
ROWS = {
    "fill": Row(fill, ("replica2", "disperse21", "sharded"), _STOCK, HARMS),
    "fill-fast": Row(partial(fill, bytes_per_s=math.inf), movers=_STOCK),
    "fill-images": Row(partial(fill, images=True), ("sharded",), _STOCK),
    "idle": Row(
        partial(tree, directories=6000, files=6000, is_idle=True), movers=_STOCK, forbidden=HARMS
    ),
    "small-tree": Row(partial(tree, directories=100, files=1000), forbidden=LOSSES),
    "tree": Row(partial(tree, directories=2000, files=20000), forbidden=LOSSES),
    "slow-disks": Row(
        partial(tree, directories=50, files=5000, is_idle=True),
        movers=_STOCK,
        forbidden=HARMS,
        flush_ms=15,
    ),
    "series": Row(series.drawn, ("replica2", "disperse21"), _DEFAULT, HARMS),
    "layouts-2-sets": Row(partial(layouts, sets=2), movers=_STOCK, forbidden=HARMS),
    "layouts-12-sets": Row(partial(layouts, sets=12), movers=_STOCK, forbidden=HARMS),
    "saves": Row(saves, ("replica2", "disperse21"), forbidden=LOSSES),
    "saves-shrink": Row(partial(saves, shrinks=True), forbidden=LOSSES),
    "open-directory": Row(partial(saves, held=os.O_RDONLY)),
    "working-directory": Row(working_directory),
    "working-frozen": Row(with_frozen_mount, movers=_DEFAULT, forbidden=LOSSES),
    "working-kill": Row(with_killed_preparation, movers=_DEFAULT, forbidden=HARMS),
    "touches": Row(touches, ("replica2", "arbiter", "disperse21", "sharded", "distribute")),
    "renamed-directories": Row(obstacles.renamed_directories, forbidden=LOSSES),
    "root-squashing": Row(obstacles.root_squashing, forbidden=HARMS),
    "slow-file": Row(obstacles.slow_file, forbidden=HARMS),
    "full-set": Row(obstacles.nearly_full_set, movers=_STOCK, forbidden=HARMS),
    "frozen-brick": Row(obstacles.frozen_brick, ("replica3",)),
    **{
        name: Row(partial(faults.at_each_step, fault=f), _CRASHED, _DEFAULT)
        for name, f in faults.FAULTS.items()
    },
    "power-overlap": Row(
        faults.during_overlapping_moves, _CRASHED, _DEFAULT, forbidden=HARMS, flush_ms=15
    ),
    "full-target": Row(full_target, movers=_CAREFUL),
    "features": Row(features, movers=_CAREFUL, sites=2),
}
