"""An in-memory disk that loses data that was not fsynced, for simulations and tests.

It has the same interface and order of effects as RealDisk. crash() returns what a machine would
find after a power cut: the synced bytes of every file, and a torn part of the rest. Pieces of that
part may be zeros, because a disk can reorder writes. The pages of a failed flush stay readable, as
in Linux's cache, but no later flush writes them.
"""

import asyncio
import copy
import random
from collections.abc import Callable, Iterable, Sequence

from gd2raft.store.raft.disk import Appended, AppendFile, DiskFull

AT_ONCE = 0.25
"""The share of appends that finish before append() returns, as on a fast real disk."""


class Inode:
    def __init__(self, data: bytes = b"") -> None:
        self.data = bytearray(data)
        self.synced = self.last_group = len(data)  # last_group: where the last synced group began
        self.unwritten: list[tuple[int, int]] = []  # the ranges whose flush failed


class MemoryDisk:
    """An in-memory `Disk`.

    Latencies of up to `latency_s` are drawn from `rng`. `space` is the free space, or None for no
    limit.
    """

    def __init__(self, rng: random.Random, latency_s: float = 0.0) -> None:
        self.files: dict[str, Inode] = {}
        self.rng = rng
        self.latency_s = latency_s
        self.stalled_until = 0.0  # No flush finishes before this time of the loop.
        self.flush_s = 0.0  # Every flush takes this much longer.
        self.keeps_cache = False  # The next crash ends only the daemon, and not its machine.
        self.space: int | None = None
        self.fail_sync = False
        self.dead = False

    def crash(self) -> MemoryDisk:
        """Return the disk as it would be after a crash now.

        Operations on the old disk never finish.
        """
        self.dead = True
        disk = MemoryDisk(self.rng, self.latency_s)
        for name, inode in self.files.items():
            disk.files[name] = (
                copy.deepcopy(inode) if self.keeps_cache else self._after_crash(inode)
            )
        return disk

    def _after_crash(self, inode: Inode) -> Inode:
        unsynced = len(inode.data) - inode.synced
        kept = inode.synced + (self.rng.randint(0, unsynced) if unsynced else 0)
        data = inode.data[:kept]
        if kept > inode.synced and self.rng.random() < 0.5:
            start = self.rng.randint(inode.synced, kept - 1)
            end = min(kept, start + self.rng.randint(1, 64))
            data[start:end] = bytes(end - start)
        for start, end in inode.unwritten:
            data[start:end] = bytes(len(data[start:end]))
        after = Inode(bytes(data))
        after.last_group = inode.last_group
        return after

    def path(self, name: str) -> str:
        return f"memory:{name}"

    def read(self, name: str) -> bytes | None:
        inode = self.files.get(name)
        return bytes(inode.data) if inode else None

    async def read_later(self, name: str) -> bytes | None:
        await self.wait()
        return self.read(name)

    async def wait(self) -> None:
        """Wait for the disk's latency, or forever if the machine has crashed."""
        await asyncio.sleep(self.rng.random() * self.latency_s if self.latency_s else 0)
        if self.dead:
            await asyncio.get_running_loop().create_future()

    async def flush(self) -> None:
        if self.flush_s:
            await asyncio.sleep(self.flush_s)
        if (left_s := self.stalled_until - asyncio.get_running_loop().time()) > 0:
            await asyncio.sleep(left_s)
        await self.wait()

    def take_space(self, size: int) -> None:
        if self.space is not None:
            if size > self.space:
                raise DiskFull("no space left (simulated)")
            self.space -= size

    def check_sync(self) -> None:
        if self.fail_sync:
            raise OSError(5, "Input/output error (simulated)")

    async def replace(self, name: str, chunks: Iterable[bytes]) -> None:
        data = b"".join(chunks)
        await self.flush()
        self.take_space(len(data))
        self.check_sync()
        # The rename has happened, so the new file may survive a crash from here on.
        self.files[name] = Inode(data)
        await self.flush()

    async def open_append(self, name: str, size: int) -> AppendFile:
        inode = self.files[name]
        assert inode.synced == len(inode.data) == size
        await self.wait()
        return MemoryAppendFile(self, inode)

    async def archive(self, names: Iterable[str], directory: str) -> None:
        for name in names:
            if name in self.files:
                self.files[f"{directory}/{name}"] = self.files[name]
        await self.wait()

    async def remove(self, name: str) -> None:
        self.files.pop(name, None)
        await self.wait()

    async def compute[T](self, work: Callable[[], T]) -> T:
        await self.wait()
        return work()

    async def drain(self) -> None: ...

    def close(self) -> None: ...


class MemoryAppendFile:
    def __init__(self, disk: MemoryDisk, inode: Inode) -> None:
        self._disk = disk
        self._inode = inode

    def append(
        self, data: Sequence[bytes], after_sync: bytes, *, sync: bool, done: Appended
    ) -> None:
        disk, loop = self._disk, asyncio.get_running_loop()
        try:
            disk.take_space(sum(map(len, data)))
        except DiskFull as error:
            loop.call_soon(done, error)
            return
        self._inode.data += b"".join(data)
        delay_s = disk.rng.random() * disk.latency_s + (disk.flush_s if sync else 0)
        if disk.latency_s and delay_s < disk.latency_s * AT_ONCE:
            self._end(after_sync, sync, done)
        else:
            loop.call_later(delay_s, self._end, after_sync, sync, done)

    def _end(self, after_sync: bytes, sync: bool, done: Appended) -> None:
        if self._disk.dead:
            return
        loop = asyncio.get_running_loop()
        if sync and (left_s := self._disk.stalled_until - loop.time()) > 0:
            loop.call_later(left_s + 0.001, self._end, after_sync, sync, done)
            return
        try:
            if sync:
                self._disk.check_sync()
                self._inode.last_group = self._inode.synced
                self._inode.synced = len(self._inode.data)
        except OSError as error:
            self._inode.unwritten.append((self._inode.synced, len(self._inode.data)))
            done(error)
            return
        self._inode.data += after_sync
        done(len(self._inode.data))

    def close(self) -> None: ...
