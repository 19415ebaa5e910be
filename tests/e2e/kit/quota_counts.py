"""Calls the code that compares and corrects quota's counts, on the real bricks of one peer."""

import contextlib
import os
import stat
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from bench.rig.waiting import until
from gd2raft.brick.tree import Tree
from gd2raft.features.check.scan import usage_counts
from gd2raft.features.check.scan.connection import Connection
from gd2raft.sunrpc.brick_access import Login
from kit.checks import LAYOUTS
from kit.pool import Pool

MIB = 1 << 20
SIZE = "trusted.glusterfs.quota.size.1"


class Counted:
    """A mounted volume with quota. The pool has one peer, with its own namespaces."""

    def __init__(self, pool: Pool, layout: str, *, enable: bool = True) -> None:
        self.pool, self.name = pool, layout
        words = LAYOUTS[layout]
        bricks = [pool[0].brick(f"{layout}-{n}") for n, _ in enumerate(words.get("peers", "abc"))]
        body = {word.replace("_", "-"): value for word, value in words.items() if word != "peers"}
        pool[0].must(
            "POST", "/v1/volumes", body | {"name": layout, "bricks": bricks, "force": True}
        )
        if layout.startswith("sharded"):
            self.set("features.shard", "on")
            self.set("features.shard-block-size", "4MB")
        pool[0].must("POST", f"/v1/volumes/{layout}/start")
        pool.online(layout)
        self._username, self._password = pool[0].credentials(layout)
        self.bricks = [Path(brick.partition(":")[2]) for brick in bricks]
        self.set_size = words.get("replica") or words.get("disperse", 0)
        self.kind = "disperse" if "disperse" in words else "replicate"
        if enable:
            self.quota("enable")
            until(lambda: all(os.getxattr(b, SIZE) for b in self.bricks), "the bricks count")
        self.mount = pool.mount(layout)

    def __truediv__(self, path: str) -> Path:
        return self.mount.path / path

    def set(self, option: str, value: str) -> None:
        self.pool[0].gd2_done("volume", "set", self.name, option, value)

    def quota(self, *words: str) -> None:
        self.pool[0].gd2_done("volume", "quota", self.name, *words)

    def remount(self) -> None:
        self.mount.detach()
        self.mount = self.pool.mount(self.name)

    def used(self, path: str) -> int:
        limit = self.pool[0].get(f"/v1/quota/{self.name}/limit", path=path)[0]
        return int(limit["used-bytes"])

    def miscounts(self) -> dict[tuple[int, str], usage_counts.Miscount]:
        """Return what is wrong, by the number of the brick and the path."""
        found = {}
        for number, brick in enumerate(self.bricks):
            with _tree(brick) as tree:
                for directory in _directories(brick):
                    path = "/" + "/".join(directory.relative_to(brick).parts)
                    if wrong := usage_counts.miscount(tree, path, 1):
                        found[number, path] = wrong
        return found

    def recount(self, number: int, path: str) -> None:
        login = self._login(number)
        with self.pool[0].machine.network():
            connection = Connection(login, 20)
        with contextlib.closing(connection), _tree(self.bricks[number]) as tree:
            usage_counts.recount(tree, connection, path, 1)

    def wait_until_right(self) -> None:
        """Compare every total with the files below it, without the code under test."""

        def is_right() -> bool:
            for directory in (each for brick in self.bricks for each in _directories(brick)):
                recorded = struct.unpack(">qqq", os.getxattr(directory, SIZE))
                assert recorded == _usage(directory), (directory, recorded, _usage(directory))
            return not self.miscounts()

        until(is_right, "every total is right", 10)

    def _login(self, number: int) -> Login:
        peer = self.pool[0]
        status: Any = self.pool.brick_status(self.name)[number]
        return Login(
            host=peer.address,
            port=status["port"],
            brick=status["info"]["path"],
            username=self._username,
            password=self._password,
            op_version=100000,
            marker=f"{self.name}-marker",
            subvolume=f"{self.name}-{self.kind}-{number // self.set_size}" if self.set_size else "",
            dispersed=self.kind == "disperse",
        )


def add_to_total(directory: Path, size: int, files: int = 0) -> None:
    old = struct.unpack(">qqq", os.getxattr(directory, SIZE))
    os.setxattr(directory, SIZE, struct.pack(">qqq", old[0] + size, old[1] + files, old[2]))


@contextlib.contextmanager
def _tree(brick: Path) -> Iterator[Tree]:
    with contextlib.chdir("."), contextlib.closing(Tree(str(brick))) as tree:
        yield tree


def _children(directory: Path) -> list[Path]:
    return [child for child in directory.iterdir() if not child.name.startswith(".glusterfs")]


def _directories(top: Path) -> Iterator[Path]:
    yield top
    for child in _children(top):
        if stat.S_ISDIR(child.lstat().st_mode):
            yield from _directories(child)


def _usage(directory: Path) -> tuple[int, ...]:
    if str(directory).endswith(usage_counts.DRIFTING):
        return struct.unpack(">qqq", os.getxattr(directory, SIZE))
    parts = [(0, 0, 1)]
    for child in {child.lstat().st_ino: child for child in _children(directory)}.values():
        status = child.lstat()
        if stat.S_ISDIR(status.st_mode):
            parts.append(_usage(child))
        elif not stat.S_ISFIFO(status.st_mode) and stat.S_IMODE(status.st_mode) != stat.S_ISVTX:
            parts.append((min(status.st_blocks, (status.st_size + 511) // 512) * 512, 1, 0))
    for hidden in directory.glob(".glusterfs-anonymous-inode-*"):
        parts.append(struct.unpack(">qqq", os.getxattr(hidden, SIZE)))
    return tuple(map(sum, zip(*parts, strict=True)))
