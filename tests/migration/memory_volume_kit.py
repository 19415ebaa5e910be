"""A volume whose bricks are in memory, so that a test can interrupt the worker at every call.

It replaces only the lowest layers: the connection to a brick, libgfapi and the local disk.
"""

import contextlib
import copy
import errno
import stat
import struct
import uuid
from collections import Counter, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from gd2raft.brick import marks
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.volumes.jobs import How
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration import connection, contents, gfapi, layouts, move, move_locks, posix_locks
from gd2raft.migration.connection import VolumeConnection
from gd2raft.migration.copies import LINK_MODE, Name
from gd2raft.migration.messages import BrickInfo, WorkerConfig, journals
from gd2raft.migration.move import Move
from gd2raft.migration.mover import Mover
from gd2raft.migration.volfiles import OWN
from gd2raft.sunrpc.brick_access import Lock, Login
from gd2raft.sunrpc.brick_files import (
    ACL,
    DESCRIPTORS,
    SEEK_HOLE,
    Entry,
    Space,
    Status,
)
from gd2raft.sunrpc.brick_locks import POSIX_LOCKS
from gd2raft.sunrpc.xdr import Writer

CHUNK_BYTES = 4
FILE_MODE = stat.S_IFREG | 0o640


class Killed(Exception):
    """The worker has died, so none of its calls has any effect."""


@dataclass
class Inode:
    mode: int
    data: bytes = b""
    owner: tuple[int, int] = (0, 0)
    mtime_ns: int = 0
    values: dict[str, bytes] = field(default_factory=dict)


class Brick:
    """Stands in for BrickFiles. `synced` is what a power cut would leave of each file."""

    def __init__(self, volume: MemoryVolume) -> None:
        self._volume = volume
        self.inodes: dict[str, Inode] = {}
        self.synced: dict[str, Inode] = {}
        self.names: dict[Name, str] = {}
        self.descriptors = Counter[str]()
        self.posix_locks = Counter[str]()
        self.held: set[Lock] = set()
        self.held_by_clients: set[Lock] = set()
        self.notices = deque[bytes]()
        self.lock_orders: list[set[str]] = []
        """The keys of each call that has made the brick queue or release POSIX locks."""
        self.departed: set[str] = set()
        """The files for which the brick refuses POSIX locks."""
        self.total_bytes = 1 << 30
        self.used_bytes = 0
        self.compresses = False
        self.login = Login(host="", port=0, brick="", username="", password="", op_version=0)
        self.holes: set[int] = set()
        """The offsets at which every file of this brick has a hole."""

    async def status(self, gfid: str, name: bytes = b"") -> Status | None:
        self._volume.call("status")
        if name:
            gfid = self.names.get(Name(gfid, name), "")
        if (inode := self.inodes.get(gfid)) is None:
            return None
        # A lookup asks only for the attributes of GlusterFS and the ACL.
        values = {key: value for key, value in inode.values.items() if not key.startswith("user.")}
        values[DESCRIPTORS] = self.descriptors[gfid].to_bytes(4)
        values[POSIX_LOCKS] = self.posix_locks[gfid].to_bytes(4)
        links = list(self.names.values()).count(gfid)
        size = len(inode.data) // self._volume.fragments
        if self._volume.fragments > 1:
            values[marks.EC_SIZE] = len(inode.data).to_bytes(8)
        return Status(gfid, inode.mode, *inode.owner, size, links, 0, 0, inode.mtime_ns, values)

    async def entries(self, gfid: str, offset: int) -> tuple[list[Entry], None]:
        own = [(name.name, child) for name, child in self.names.items() if name.parent == gfid]
        return [Entry(name, self.inodes[child].mode >> 12) for name, child in own], None

    async def space(self, gfid: str) -> Space:
        self._volume.call("space")
        return Space(self.total_bytes - self.used_bytes, self.total_bytes)

    async def set_attributes(self, gfid: str, values: dict[str, bytes]) -> None:
        self._volume.call("set_attributes")
        if values.keys() & {posix_locks.META_LOCK, posix_locks.META_UNLOCK}:
            self.lock_orders.append(set(values))
            if "status" in values:
                self.departed.add(gfid)
            elif posix_locks.META_UNLOCK in values:
                self.departed.discard(gfid)
        else:
            inode = self.inodes[gfid]
            inode.values.update(values)
            if inode.mode == LINK_MODE:
                inode.values.pop(ACL, None)  # A brick ignores it for a link file.

    async def seek(self, gfid: str, offset: int, what: int) -> int | None:
        ahead = range(offset, len(self.inodes[gfid].data) // self._volume.fragments)
        return next((each for each in ahead if (each in self.holes) == (what == SEEK_HOLE)), None)

    async def compresses_reads(self, gfid: str, size: int) -> bool:
        return self.compresses

    async def sync(self, gfid: str, *, is_directory: bool = False) -> None:
        self._volume.call("sync")
        assert is_directory == stat.S_ISDIR(self.inodes[gfid].mode)
        self.synced[gfid] = copy.deepcopy(self.inodes[gfid])

    async def remove_link_file(self, parent: str, name: bytes) -> None:
        self.remove(Name(parent, name))

    async def look_up(self, gfid: str) -> None:
        self._volume.call("look_up")

    async def lock(self, lock: Lock) -> None:
        if lock in self.held_by_clients:
            raise TimeoutError
        self.held.add(lock)

    async def try_locks(self, locks: list[Lock]) -> list[int]:
        self.held |= set(locks) - self.held_by_clients
        return [errno.EAGAIN if lock in self.held_by_clients else 0 for lock in locks]

    async def unlock(self, *locks: Lock) -> None:
        self.held -= set(locks)
        self._volume.after_unlock(self, locks)

    async def close(self) -> None:
        self.held.clear()

    def remove(self, name: Name) -> None:
        gfid = self.names.pop(name)
        if gfid not in self.names.values():
            del self.inodes[gfid]


class MemorySet:
    """Stands in for the graph of one set. Its other methods are what a client can do."""

    def __init__(self, volume: MemoryVolume, name: str, width: int) -> None:
        self.volume = volume
        self.name = name
        self.address = name.encode() + b"\0"
        self.bricks = [Brick(volume) for _ in range(width)]

    def file(self, gfid: str) -> MemoryFile:
        if not self.inodes(gfid):
            raise OSError(errno.ESTALE, "Stale file handle")
        return MemoryFile(self, gfid)

    def inodes(self, gfid: str) -> list[Inode]:
        return [brick.inodes[gfid] for brick in self.bricks if gfid in brick.inodes]

    def put(self, gfid: str, inode: Inode, *names: Name) -> None:
        for brick in self.bricks:
            brick.inodes[gfid] = copy.deepcopy(inode)
            brick.synced[gfid] = copy.deepcopy(inode)
            brick.names.update(dict.fromkeys(names, gfid))

    def get(self, name: Name) -> Inode | None:
        """Return the file with this name, which must be the same on all bricks."""
        found = [brick.inodes.get(brick.names.get(name, "")) for brick in self.bricks]
        assert all(inode == found[0] for inode in found)
        return found[0]

    def change(self, gfid: str, **fields: object) -> None:
        for inode in self.inodes(gfid):
            vars(inode).update(copy.deepcopy(fields))

    def request_lock(self, gfid: str, domain: str = "") -> None:
        """Ask for a lock that the worker holds. Each brick then sends it a notice."""
        domain = domain or self.name
        for brick in self.bricks:
            assert any((lock.domain, lock.gfid) == (domain, gfid) for lock in brick.held)
            brick.notices.append(bytes(Writer().raw(uuid.UUID(gfid).bytes).string(domain)))


class MemoryFile(contextlib.AbstractContextManager):
    """Stands in for gfapi.File and gfapi.OpenFile."""

    def __init__(self, owner: MemorySet, gfid: str) -> None:
        self._set = owner
        self.gfid = gfid

    def __exit__(self, *_: object) -> None:
        pass

    def _inodes(self, call: str) -> list[Inode]:
        self._set.volume.call(call)
        return self._set.inodes(self.gfid)

    def look_up(self, name: bytes) -> MemoryFile:
        self._set.volume.looked_up.append(name)
        for brick in self._set.volume.bricks:
            if gfid := brick.names.get(Name(self.gfid, name)):
                return MemoryFile(self._set, gfid)
        raise FileNotFoundError(errno.ENOENT, "No such file or directory")

    def link(self, directory: MemoryFile, name: bytes) -> None:
        self._inodes("link")
        for brick in self._set.bricks:
            brick.names[Name(directory.gfid, name)] = self.gfid

    def unlink(self, name: bytes) -> None:
        self._inodes("unlink")
        for brick in self._set.bricks:
            brick.remove(Name(self.gfid, name))

    def truncate(self, size: int) -> None:
        for inode in self._inodes("truncate"):
            inode.data = inode.data[:size].ljust(size, b"\0")

    def set_status(self, status: Status, which: int) -> None:
        for inode in self._inodes("set_status"):
            if which & gfapi.SET_MODE:
                inode.mode = stat.S_IFMT(inode.mode) | stat.S_IMODE(status.mode)
            if which & gfapi.SET_OWNER:
                inode.owner = status.uid, status.gid
            if which & gfapi.SET_TIMES:
                inode.mtime_ns = status.mtime_ns

    def attribute_names(self) -> set[str]:
        keys = self._inodes("attribute_names")[0].values
        return {key for key in keys if not key.startswith((marks.AFR, marks.EC))}

    def attribute(self, key: str) -> bytes:
        return self._inodes("attribute")[0].values[key]

    def set_attribute(self, key: str, value: bytes) -> None:
        inodes = self._inodes("set_attribute")
        if key == "glusterfs.gfid.newfile":
            _, _, gfid, mode = struct.unpack_from(">II37sI", value)
            name, _, rest = value[49:].partition(b"\0")
            inode = Inode(mode & ~self._set.volume.denied_by_default_acl)
            if stat.S_ISLNK(mode):
                inode.data = rest[: rest.index(b"\0")]
            self._set.put(gfid[:36].decode(), inode, Name(self.gfid, name))
            return
        for inode in inodes:
            inode.values[key] = value

    def remove_attribute(self, key: str) -> None:
        for inode in self._inodes("remove_attribute"):
            inode.values.pop(key, None)

    @contextlib.contextmanager
    def opened(self, flags: int) -> Iterator[MemoryFile]:
        self._inodes("open")
        for brick in self._set.bricks:
            brick.descriptors[self.gfid] += 1
        try:
            yield self
        finally:
            for brick in self._set.bricks:
                brick.descriptors[self.gfid] -= 1

    def read(self, offset: int, size: int) -> bytes:
        return self._inodes("read")[0].data[offset : offset + size]

    def write(self, offset: int, data: bytes) -> None:
        for inode in self._inodes("write"):
            before = inode.data[:offset].ljust(offset, b"\0")
            inode.data = before + data + inode.data[offset + len(data) :]


class MemoryLocalCopy:
    def __init__(self, brick: Brick, gfid: str) -> None:
        self.brick_path = "/brick"
        self._brick = brick
        self._gfid = gfid

    def recorded_names(self) -> list[Name]:
        return [name for name, gfid in self._brick.names.items() if gfid == self._gfid]

    def used_bytes(self) -> int:
        return len(self._brick.inodes[self._gfid].data)

    def symlink_target(self) -> bytes:
        return self._brick.inodes[self._gfid].data

    def device_number(self) -> int:
        return 0

    def is_sparse(self) -> bool:
        return bool(self._brick.holes)


class SilentReporter:
    def __init__(self) -> None:
        self.counts = Counter[str]()
        self.endangered_files = 0
        self.fraction_done = 0.0
        self.waits_for_heal = False
        self.slept_s = 0.0

    def tick(self) -> None:
        pass

    def ask(self, need: object, patience_s: float = 0.0) -> None:
        pass

    def sleep(self, seconds: float) -> None:
        self.slept_s += seconds


class MemoryVolume:
    """Files move from the first set to the second. `on_call` runs before each call of the worker."""

    def __init__(
        self,
        directory: Path,
        patch: pytest.MonkeyPatch,
        *,
        sets: int = 2,
        width: int = 2,
        fragments: int = 1,
    ) -> None:
        self.sets = [MemorySet(self, f"v-set-{index:02}", width) for index in range(sets)]
        self.source, self.target = self.sets[:2]
        self.bricks = [brick for each in self.sets for brick in each.bricks]
        self.journal = directory / "journal"
        self.calls: list[str] = []
        self.looked_up: list[bytes] = []
        self.on_call: Callable[[str], None] = lambda call: None
        self.after_unlock: Callable[[Brick, tuple[Lock, ...]], None] = lambda brick, locks: None
        self.denied_by_default_acl = 0
        self.fragments = fragments
        for each in self.sets:
            each.put(ROOT_GFID, Inode(stat.S_IFDIR | 0o755))
        patch.setattr(connection, "_connect", self._connect)
        patch.setattr(connection, "Graph", self._graph)
        patch.setattr(move, "LocalCopy", lambda _, gfid: MemoryLocalCopy(self.bricks[0], gfid))
        patch.setattr(move, "write_durably", Path.write_bytes)
        patch.setattr(move, "LATE_LINK_S", 0)
        patch.setattr(move_locks, "LOCK_S", 0)
        patch.setattr(contents, "CHUNK_BYTES", CHUNK_BYTES)
        patch.setattr("gd2raft.migration.copies.killed_after", lambda _: contextlib.nullcontext())

    def call(self, name: str) -> None:
        self.calls.append(name)
        self.on_call(name)

    async def _connect(self, login: Login) -> Brick:
        return self.bricks[login.port]

    def _graph(self, volfile: str) -> MemorySet:
        return next((each for each in self.sets if each.name + OWN in volfile), self.source)

    def connect(
        self,
        options: dict[str, str] | None = None,
        *,
        leaving: int = -1,
        how: How = How.FORCE,
        careful: bool = False,
        **more: Any,
    ) -> VolumeConnection:
        """Connect as a new worker does. `leaving` is the index of a set that is being removed."""
        volfile = ""
        infos = []
        for set_index, each in enumerate(self.sets):
            volfile += f"volume {each.name}\n type cluster/replicate\nend-volume\n"
            infos.append([self._info(brick, set_index == leaving) for brick in each.bricks])
        children = " ".join(each.name for each in self.sets)
        volfile += f"volume dht\n type cluster/distribute\n subvolumes {children}\nend-volume\n"
        config = WorkerConfig(
            task="move",
            how=how,
            careful=careful,
            volfile=volfile,
            options=options or {},
            sets=infos,
            fragments=self.fragments,
            journal=str(self.journal),
            **more,
        )
        return VolumeConnection(config)

    def _info(self, brick: Brick, is_leaving: bool) -> BrickInfo:
        index = self.bricks.index(brick)
        login = Login(
            host="",
            port=index,
            brick="",
            username="",
            password="",
            op_version=0,
            dispersed=self.fragments > 1,
        )
        mark = marks.against(f"v-client-{index}")
        return BrickInfo(login=login, path="", mark=mark, is_arbiter=False, is_leaving=is_leaving)

    def add_file(self, inode: Inode, *names: Name) -> str:
        """Put a file on the source, and a link file for its first name on the target."""
        gfid = str(uuid.UUID(int=100 + len(self.bricks[0].inodes)))
        self.source.put(gfid, inode, *names)
        link = Inode(LINK_MODE, values={LINK_TO: self.source.address})
        self.target.put(gfid, link, names[0])
        return gfid

    def add_directory(self, name: bytes, layout: list[range]) -> str:
        gfid = str(uuid.UUID(int=100 + len(self.bricks[0].inodes)))
        for each, hashes in zip(self.sets, layout, strict=True):
            inode = Inode(stat.S_IFDIR, values={layouts.ATTRIBUTE: layouts.encode(hashes)})
            each.put(gfid, inode, Name(ROOT_GFID, name))
        return gfid

    def layout(self, gfid: str) -> list[range]:
        stored = (each.inodes(gfid)[0].values[layouts.ATTRIBUTE] for each in self.sets)
        return [layouts.decode(value) for value in stored]

    @contextlib.contextmanager
    def moving(self, gfid: str) -> Iterator[Move]:
        volume = self.connect()
        with Move(volume, volume.sets[0], volume.sets[1], "/brick", gfid, self.journal) as one:
            yield one

    def kill_worker_at(self, call_count: int) -> None:
        def die(call: str) -> None:
            if len(self.calls) > call_count:
                raise Killed

        self.on_call = die

    def fail_call(self, call_count: int) -> None:
        def fail(call: str) -> None:
            if len(self.calls) == call_count + 1:
                raise OSError(errno.EIO, "Input/output error")

        self.on_call = fail

    def write_back(self) -> None:
        """Store all changes, as the kernel does after a while without a sync."""
        for brick in self.bricks:
            brick.synced = copy.deepcopy(brick.inodes)

    def cut_power(self, victim: MemorySet) -> None:
        """Undo the changes of files that were not synced. Names stay."""
        for brick in victim.bricks:
            brick.inodes = {gfid: copy.deepcopy(brick.synced[gfid]) for gfid in brick.inodes}

    def recover(self) -> int:
        """Start the next worker, and return the number of moves that it could not settle."""
        self.on_call = lambda call: None
        for brick in self.bricks:
            brick.held.clear()
            brick.notices.clear()
        mover = Mover(self.connect(), SilentReporter())
        mover.settle(patience_s=-1)
        assert not journals(self.journal)
        return mover._unsettled_moves

    def real_files(self, name: Name) -> list[Inode]:
        """Return what the sets have under this name, apart from link files."""
        found = (each.get(name) for each in self.sets)
        return [inode for inode in found if inode and inode.mode != LINK_MODE]
