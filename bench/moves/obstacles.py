"""The rows with conditions under which one of our movers has done harm or has not finished."""

import os
import time

from bench.moves.scene import Scene
from bench.rig.waiting import wait_for

FILE_BYTES = 96 << 10
AFTER_S = 5.0
SLOW_FILE_BYTES = 20 << 20
SLOW_WRITE_US = 1_000_000
"""A mover writes 1 MiB at once, so the slow file takes twenty seconds."""
COPY_BEGINS_S = 300.0
USER = 1234


def renamed_directories(scene: Scene) -> None:
    """Rebalance unequal disks whose layouts are right, although their directories were renamed."""
    scene.has_small_disks = True
    scene.disk_sizes = ["320M", "330M"]
    scene.create(2)
    directories = [f"d{number}" for number in range(8)]
    for directory in directories:
        os.makedirs(f"{scene.roots[0]}/new/{directory}")
    os.rename(f"{scene.roots[0]}/new", f"{scene.roots[0]}/done")
    for directory in directories:
        scene.programs.start_saving(0, f"done/{directory}", os.O_RDONLY, 0.4)
    scene.rebalance()
    time.sleep(AFTER_S)


def root_squashing(scene: Scene) -> None:
    """Shrink a volume with directories that a squashed root cannot enter."""
    scene.create(2)
    scene.programs.create([f"home/d{n % 3}/below/f{n}" for n in range(36)], FILE_BYTES)
    for directory in ("home", "home/d0", "home/d1", "home/d2"):
        os.chown(f"{scene.roots[0]}/{directory}", USER, USER)
        os.chmod(f"{scene.roots[0]}/{directory}", 0o700)
    scene.command("set", "server.root-squash", "on")
    scene.remove("start")
    scene.finish_removal()
    scene.command("set", "server.root-squash", "off")


def nearly_full_set(scene: Scene) -> None:
    """Remove one of three sets while another has less free space than cluster.min-free-disk."""
    scene.has_small_disks = True
    scene.accepts_hand_over = True
    scene.create(3)
    scene.programs.create([f"d{n % 8}/f{n}" for n in range(64)], FILE_BYTES)
    for brick in scene.sets[0]:
        disk = scene.path_of(brick).parent
        space = os.statvfs(disk)
        surplus_blocks = space.f_bavail - round(0.09 * space.f_blocks)
        with (disk / "filler").open("wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, surplus_blocks * space.f_frsize)
    scene.remove("start")
    scene.finish_removal()


def slow_file(scene: Scene) -> None:
    """Move an idle file whose copy lasts longer than self-heal's interval."""
    _start_moving_a_slow_file(scene)
    scene.finish_removal()


def frozen_brick(scene: Scene) -> None:
    """Stop one target brick during a copy, until a write to that file has returned."""
    path = _start_moving_a_slow_file(scene)
    target = scene.sets[0][1]
    copy = scene.path_of(target) / path
    wait_for(
        "the copy has begun",
        lambda: copy.exists() and copy.stat().st_size > 0,
        COPY_BEGINS_S,
        every=0.05,
    )
    peer_index, brick_path = scene.pool.locate(target)
    host = scene.pool.hosts[peer_index]
    pids = [str(pid) for pid, argv in host.processes().items() if brick_path in argv]
    host.run(["kill", "-STOP", *pids])
    try:
        scene.programs.touch(path, "overwrite")
        scene.programs.stop()
    finally:
        host.run(["kill", "-CONT", *pids])
    scene.finish_removal()


def _start_moving_a_slow_file(scene: Scene) -> str:
    options = {
        "cluster.heal-timeout": "10",
        "debug.delay-gen": "posix",
        "delay-gen.enable": "write",
        "delay-gen.delay-percentage": "100",
        "delay-gen.delay-duration": "1",
    }
    scene.create(1, options=options)
    scene.programs.create([path := "d/large"], SLOW_FILE_BYTES)
    # A running brick ignores a change of the delay, so only the new ones are slow.
    scene.command("set", "delay-gen.delay-duration", str(SLOW_WRITE_US))
    scene.add_set()
    scene.sets.reverse()  # The last set leaves.
    scene.remove("start")
    return path
