"""Stops resizes before each of their operations, and measures what a peer's bricks have become."""

import contextlib
import http.client
import threading
from collections.abc import Sequence
from pathlib import Path

from bench.rig.waiting import until

from .disks import shell
from .peer import Peer

WITH_HOLDS = """
import asyncio, contextvars, itertools, pathlib, sys
from gd2raft.devices import grower, loop_device, lvm, manager, mounts
manager.AT_ONCE_MAX = 99
growth = contextvars.ContextVar("growth", default=None)

async def before(operation):
    volume, numbers = growth.get() or ("", None)
    if numbers and volume == f"at{next(numbers)}":
        pathlib.Path(sys.argv[-1]).with_name(f"held-{volume}").write_text(operation)
        await asyncio.Event().wait()

def hold(owner, method, name_of):
    work = getattr(owner, method)
    async def held(*arguments, **named):
        await before(name_of(*arguments))
        return await work(*arguments, **named)
    setattr(owner, method, held)

attempt = grower.Grower._attempt
async def counted(self, key, device, space):
    growth.set((space.volume, itertools.count()))
    return await attempt(self, key, device, space)
grower.Grower._attempt = counted

for module in (loop_device, lvm, mounts):
    hold(module, "run", lambda words, *_: words[words[0] == "lvm"])
hold(loop_device.Loop, "enlarge", lambda *_: "truncate")
hold(grower.Grower, "_clear_mark", lambda *_: "record")
"""
"""The statement for `Peer.altered`. The volume atN stops before operation N of its growth, from 0."""


def resize_until_held(asked: Peer, holder: Peer, names: Sequence[str], size: int) -> list[str]:
    """Begin to resize the volumes, and return the operation before which each has stopped."""

    def resize(name: str) -> None:
        with contextlib.suppress(OSError, http.client.HTTPException):  # The daemon will be killed.
            asked.call("POST", f"/v1/volumes/{name}/resize", {"size": size}, timeout_s=600)

    operations = []
    for name in names:
        threading.Thread(target=resize, args=(name,), daemon=True).start()
        note = holder.directory / f"held-{name}"
        until(
            lambda note=note: note.exists() and note.read_text(), f"{name} is held", 120, every=0.2
        )
        operations.append(note.read_text())
    return operations


def mount_point(peer: Peer, volume: str) -> Path:
    """Return where the peer's one brick of the volume is mounted."""
    bricks = (b for each in peer.get(f"/v1/volumes/{volume}")["subvols"] for b in each["bricks"])
    return next(Path(b["path"]).parent for b in bricks if b["host"] == peer.address)


def sizes_of(peer: Peer, volume: str) -> tuple[int, int]:
    """Return the bytes of the block device and of the file system of the peer's brick."""
    point = mount_point(peer, volume)
    device = shell(peer, f"blockdev --getsize64 $(findmnt -no SOURCE {point})")
    geometry = shell(peer, f"xfs_io -c statfs {point} | grep -E 'geom.(bsize|datablocks) '")
    block_bytes, blocks = (int(line.split()[-1]) for line in geometry.splitlines())
    return int(device), block_bytes * blocks
