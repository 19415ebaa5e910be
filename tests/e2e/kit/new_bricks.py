"""Causes the two faults of new bricks and new sets, and looks at their outcome."""

import itertools
import os
import random
from collections.abc import Callable
from pathlib import Path

from bench.rig.waiting import until
from kit.damage import MIB
from kit.pool import Pool

SHAPES = {
    "replica2": {"peers": (0, 1), "replica": 2},
    "replica3": {"peers": (0, 1, 2), "replica": 3},
    "arbiter": {"peers": (0, 1, 2), "replica": 3, "arbiter": 1},
    "disperse": {"peers": (0, 1, 2), "disperse": 3, "disperse_redundancy": 1},
    "distribute": {"peers": (0,)},
}
IMAGE = random.Random(1).randbytes(14 * MIB)
SHARDS = 3
TOP_DIRECTORIES = [f"d{number}" for number in range(20)]


def make_sharded(pool: Pool, name: str, shape: str) -> Path:
    """Create a volume with an image of several shards, and return its mount."""
    pool.made(name, **SHAPES[shape])
    options = ("features.shard", "on", "features.shard-block-size", "4MB")
    pool[0].gd2_done("volume", "set", name, *options)
    pool.online(name)
    root = pool.mount(name).path
    (root / "image").write_bytes(IMAGE)
    return root


def lose_race(pool: Pool, name: str, root: Path, new: Path, command: Callable[[], object]) -> None:
    """Run a command that adds the empty brick `new`, and let a client write before self-heal."""
    pool[0].gd2_done("volume", "heal", name, "disable")
    command()
    pool.online(name)
    numbers = itertools.count()

    def has_written() -> bool:
        # A client tries to create the directory only once for each of its graphs.
        with (pool.mount(name).path / f"small-{next(numbers)}").open("wb") as file:
            file.write(b"small")
            os.fsync(file.fileno())
        pool.mounts[-1].detach()
        return (new / ".shard").exists()

    until(has_written, "the new brick has .shard")
    assert shards_on(new) == 0
    pool[0].gd2_done("volume", "heal", name, "enable")


def shards_on(brick: Path) -> int:
    return sum(file.is_file() and file.stat().st_size > 0 for file in (brick / ".shard").iterdir())


def make_directories(pool: Pool, name: str, shape: str) -> Path:
    """Create a volume of one set with directories at its top, and return its mount."""
    pool.made(name, **SHAPES[shape])
    pool.online(name)
    root = pool.mount(name).path
    for directory in TOP_DIRECTORIES:
        (root / directory).mkdir()
        (root / directory / "file").write_text(directory)
    return root


def second_set(pool: Pool, name: str, shape: str) -> list[str]:
    return [pool[peer].brick(f"{name}-second") for peer in SHAPES[shape]["peers"]]


def listed_directories(root: Path) -> set[str]:
    """List the top without looking a name up, which would bring a hidden directory back."""
    return {name for name in os.listdir(root) if name.startswith("d")}
