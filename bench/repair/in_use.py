"""A round that repairs a sharded file shortly after it was written, beside another writer.

The client that wrote the file leaves without a sync, so its last shards stay marked as dirty.
"""

import contextlib
import os
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.repair import results
from bench.repair.layouts import SHARD_BYTES
from bench.repair.plans import Repairs
from bench.repair.results import Result
from bench.repair.volume import Volume
from bench.rig.damage import bricks
from bench.rig.damage.bricks import SHARDS

LARGE, LARGE_BYTES, DAMAGED_OFFSET = "large", 14 << 20, 11_751_614
SMALL_FILES, SMALL_BYTES = 6, 5000
LOST_SHARE = 0.3
DAMAGE_AFTER_S = 1.1
"""Self-heal compares whole seconds when it looks for the copy that changed last."""
WRITER_PAUSE_S = 0.2
DIRTY = "trusted.afr.dirty"


def play(volume: Volume, seed: int, result: Result) -> None:
    """Fill in the result."""
    draw = random.Random(f"{seed}/{result.number}")
    # A repair works in the order of the names, and starts self-heal for the files that it has done.
    files = {f"early{number}": draw.randbytes(SMALL_BYTES) for number in range(SMALL_FILES)}
    with volume.mounted() as mount:
        (mount / "written").write_bytes(bytes(2 * SHARD_BYTES))
        for name, data in files.items():
            (mount / name).write_bytes(data)
        volume.settle()
    files[LARGE] = draw.randbytes(LARGE_BYTES)
    with volume.mounted() as mount:
        (mount / LARGE).write_bytes(files[LARGE])
    time.sleep(DAMAGE_AFTER_S)
    result.story += _damage(volume, draw, files)
    repairs = Repairs(volume.call, volume.name)
    with volume.mounted() as mount, _writing(mount):
        repairs.check()
        repairs.carry_out(repairs.plan())
    with volume.mounted() as mount:
        wrong = [name for name, data in files.items() if (mount / name).read_bytes() != data]
    result.complain(results.WORSE, [f"/{name} is wrong through a new mount" for name in wrong])
    left = [f"{each['path']} is left: {each['detail']}" for each in repairs.report["problems"]]
    for place in _places(volume, files):
        copies = [copy.read_bytes() for copy in _copies(volume, place)]
        if copies != copies[:1] * volume.layout.width:
            left.append(f"the copies of {place} still differ")
    result.complain(results.UNREPAIRED, left)
    if not result.complaints:
        result.counts.add(results.REPAIRED)


def _copies(volume: Volume, place: str) -> list[Path]:
    files = [brick / place for brick in volume.bricks if not brick.arbiter]
    return [file for file in files if file.exists() and not bricks.read_node(file).is_pointer]


def _places(volume: Volume, files: dict[str, bytes]) -> dict[str, int]:
    """Return the places to damage, each with an offset."""
    gfid = bricks.read_node(_copies(volume, f"/{LARGE}")[0]).gfid
    shard, offset = divmod(DAMAGED_OFFSET, SHARD_BYTES)
    small = {f"/{name}": SMALL_BYTES // 2 for name in files if name != LARGE}
    return {f"{SHARDS}/{gfid}.{shard}": offset, **small}


def _damage(volume: Volume, draw: random.Random, files: dict[str, bytes]) -> Iterator[str]:
    """Damage one copy of each place, and describe that. A small file may lose its copy instead."""
    for place, offset in _places(volume, files).items():
        copy = draw.choice(_copies(volume, place))
        node = bricks.read_node(copy)
        shown = copy.relative_to(volume.directory)
        if not place.startswith(SHARDS) and draw.random() < LOST_SHARE:
            copy.unlink()
            (copy.parent / ".glusterfs" / node.gfid[:2] / node.gfid[2:4] / node.gfid).unlink()
            yield f"fault: remove {shown}"
            continue
        _flip(copy, offset)
        is_dirty = any(node.xattrs.get(DIRTY, b""))
        yield f"fault: flip {shown}{', which is dirty' if is_dirty else ''}"


def _flip(copy: Path, offset: int) -> None:
    """Change four bytes, and restore the file's times."""
    before = copy.stat()
    with copy.open("r+b") as file:
        old = os.pread(file.fileno(), 4, offset)
        os.pwrite(file.fileno(), bytes(byte ^ 0x5A for byte in old), offset)
    os.utime(copy, ns=(before.st_atime_ns, before.st_mtime_ns))


@contextlib.contextmanager
def _writing(mount: Path) -> Iterator[None]:
    """Overwrite another sharded file and replace small files meanwhile. Raises its OSError."""
    stop = threading.Event()

    def write() -> None:
        with (mount / "written").open("r+b", buffering=0) as file:
            while not stop.wait(WRITER_PAUSE_S):
                os.pwrite(file.fileno(), os.urandom(1 << 16), random.randrange(2 * SHARD_BYTES))
                os.fsync(file.fileno())
                (mount / "passing").write_bytes(b"passing")
                (mount / "passing").unlink()

    with ThreadPoolExecutor(1) as threads:
        writer = threads.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()
