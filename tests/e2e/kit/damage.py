"""Damages a volume in ways whose report is known, and compares its bricks without gd2raft.

The changes to a brick are those of `bench repair`, in bench/rig/damage/edits.py.
"""

import itertools
import os
import random
import stat
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from bench.rig.damage import edits
from bench.rig.damage.bricks import GFID, Brick, Node
from bench.rig.damage.edits import flip, gfid_of
from kit.pool import Pool

MIB = 1 << 20
SHARD_BYTES = 4 * MIB


class Expected(NamedTuple):
    """A problem that a check must report. `choice` is a good brick, if only a choice can repair it."""

    kind: str
    path: str
    bricks: frozenset[str]
    choice: str | None = None


def sets_of(pool: Pool, volume: str) -> list[list[Brick]]:
    info = pool[0].get(f"/v1/volumes/{volume}")
    numbers = itertools.count()

    def brick_of(shown: dict[str, str]) -> Brick:
        name = f"{shown['host']}:{shown['path']}"
        return Brick(name, Path(shown["path"]), next(numbers), shown["type"] == "Arbiter")

    sets = [[brick_of(shown) for shown in subvol["bricks"]] for subvol in info["subvols"]]
    return [[brick] for each in sets for brick in each] if info["type"] == "Distribute" else sets


def contents_of(root: Path) -> dict[str, Any]:
    """Return the mode and the data of everything in a mount or a brick, by path."""
    found: dict[str, Any] = {}
    for directory, subdirectories, files in os.walk(root):
        subdirectories[:] = [
            d for d in subdirectories if not d.startswith((".glusterfs", ".trash"))
        ]
        for file in (Path(directory, name) for name in (*subdirectories, *files)):
            mode = file.lstat().st_mode
            data = file.read_bytes() if stat.S_ISREG(mode) else None
            found[str(file.relative_to(root))] = (
                mode,
                os.readlink(file) if file.is_symlink() else data,
            )
    return found


def _owner(file: Path) -> tuple[object, ...]:
    """Return a file's owner and the extended attributes of its users."""
    names = sorted(n for n in os.listxattr(file, follow_symlinks=False) if n.startswith("user."))
    status = file.lstat()
    return status.st_uid, status.st_gid, [(name, os.getxattr(file, name)) for name in names]


def assert_bricks_agree(sets: list[list[Brick]], *, dispersed: bool) -> None:
    """Fragments differ by design, so only their sizes are compared here."""
    for bricks in sets:
        first = contents_of(bricks[0].root)
        for brick in bricks:
            own = contents_of(brick.root)
            assert own.keys() == first.keys(), brick.name
            for path, (mode, data) in own.items():
                assert (mode, gfid_of(brick / path)) == (first[path][0], gfid_of(bricks[0] / path))
                assert _owner(brick / path) == _owner(bricks[0] / path), (brick.name, path)
                handle = brick.handle(gfid_of(brick / path))
                assert (handle.stat() if stat.S_ISDIR(mode) else handle.lstat()).st_ino == (
                    brick / path
                ).lstat().st_ino
                if dispersed and isinstance(data, bytes):
                    assert len(data) == len(first[path][1]), (brick.name, path)
                elif not brick.arbiter:
                    assert data == first[path][1], (brick.name, path)


class Vandal:
    """Each method damages the file of its own name, and returns what a check must then report."""

    FILES = (
        *("missing", "size", "mode", "owner", "xattr", "contents"),
        *("bitrot", "no_link", "gfid", "orphan", "split"),
    )

    def __init__(self, volume: str, sets: list[list[Brick]], fragments: int, seed: int) -> None:
        self.volume, self.sets, self.fragments = volume, sets, fragments
        self.random = random.Random(seed)
        self.copies = len(sets[0])
        self.data_copies = sum(not brick.arbiter for brick in sets[0])

    def fill(self, mount: Path, *, sharded: bool) -> None:
        for name in ("d", "lost_directory/inner", "unlinked_directory", "lacking", "holed"):
            (mount / name).mkdir(parents=True)
        for name in (*self.FILES, "sound", "moved", os.fsdecode(b"not utf-8 \xff")):
            (mount / "d" / name).write_bytes(
                self.random.randbytes(self.random.randrange(9000, 90000))
            )
        (mount / "d/large").write_bytes(
            self.random.randbytes(3 * SHARD_BYTES + 5 if sharded else 5 * MIB)
        )
        with (mount / "d/large").open("rb") as large:  # Closing a file does not flush its shards.
            os.fsync(large.fileno())
        (mount / "lost_directory/inner/file").write_bytes(b"inside")
        (mount / "unlinked_directory/file").write_bytes(b"below")
        (mount / "d/empty").touch()
        (mount / "d/link").symlink_to("sound")
        os.link(mount / "d/bitrot", mount / "second_name")
        os.setxattr(mount / "d/xattr", "user.colour", b"green")
        for number in range(6):  # In a distributed volume, some of these leave link files.
            (mount / f"d/before{number}").write_bytes(b"renamed")
            (mount / f"d/before{number}").rename(mount / f"d/after{number}")

    def everything(self, *, sharded: bool) -> list[Expected]:
        methods: list[Callable[[], Expected]] = [self.no_link, self.no_directory_link]
        methods += [self.orphan, self.foreign]
        if self.copies > 1:
            methods += [self.missing, self.size, self.mode, self.xattr, self.contents, self.gfid]
            methods += [
                self.owner,
                self.lost_directory,
                self.large_shard if sharded else self.large,
            ]
        else:
            methods += [self.gfid, self.only_copy_marked]
        if self.copies > 1 and self.fragments == 1:
            methods += [self.split_brain]
        if len(self.sets) > 1:
            methods += [self.lacking, self.holed, self.stale_link, self.mismatched_link]
        if sharded:
            methods += [self.orphaned_shard, *[self.missing_shard] * (self.copies > 1)]
        found = [method() for method in methods] + (self.bitrot() if self.copies > 1 else [])
        # A choice can give a directory up, so everything in it is listed too.
        lost = [each for each in found if each.path == "/lost_directory" and each.choice]
        inner = ("/lost_directory/inner", "/lost_directory/inner/file")
        return found + [each._replace(path=path) for each in lost for path in inner]

    def _set_of(self, path: str) -> list[Brick]:
        def holds(file: Path) -> bool:
            return file.exists() and stat.S_IMODE(file.stat().st_mode) != stat.S_ISVTX

        return next(bricks for bricks in self.sets if holds(bricks[0] / path))

    def _victim(self, path: str) -> Brick:
        return self.random.choice([brick for brick in self._set_of(path) if not brick.arbiter])

    def _outvoted(self, kind: str, path: str, victim: Brick, *, data: bool = False) -> Expected:
        bricks = next(bricks for bricks in self.sets if victim in bricks)
        voters = [brick for brick in bricks if not (data and brick.arbiter)]
        if len(voters) > (self.fragments + 1 if kind == "fragment" else 2):
            return Expected(kind, path, frozenset({victim.name}))
        good = ",".join([brick.name for brick in voters if brick != victim][: self.fragments])
        named = [victim] if kind == "missing" else voters
        return Expected(kind, path, frozenset(brick.name for brick in named), good)

    def missing(self, path: str = "/d/missing") -> Expected:
        edits.remove(victim := self._victim(path), path)
        return self._outvoted("missing", path, victim)

    def lost_directory(self) -> Expected:
        return self.missing("/lost_directory")

    def size(self) -> Expected:
        os.truncate((victim := self._victim("/d/size")) / "/d/size", 1024)
        return self._outvoted("size", "/d/size", victim, data=True)

    def mode(self) -> Expected:
        ((victim := self._victim("/d/mode")) / "/d/mode").chmod(0o777)
        return self._outvoted("metadata", "/d/mode", victim)

    def owner(self) -> Expected:
        os.chown((victim := self._victim("/d/owner")) / "/d/owner", 1234, 5678)
        return self._outvoted("metadata", "/d/owner", victim)

    def xattr(self) -> Expected:
        os.setxattr((victim := self._victim("/d/xattr")) / "/d/xattr", "user.colour", b"red")
        return self._outvoted("metadata", "/d/xattr", victim)

    def contents(self, path: str = "/d/contents") -> Expected:
        file = (victim := self._victim(path)) / path
        flip(file, self.random.randrange(file.stat().st_size - 4))
        return self._outvoted(
            "fragment" if self.fragments > 1 else "contents", path, victim, data=True
        )

    def large(self) -> Expected:
        return self.contents("/d/large")

    def _shard(self, number: int) -> str:
        return f"/.shard/{gfid_of(self._set_of('/d/large')[0] / '/d/large')}.{number}"

    def large_shard(self) -> Expected:
        return self.contents(self._shard(1))._replace(path="/d/large")

    def missing_shard(self) -> Expected:
        return self.missing(self._shard(2))._replace(path="/d/large")

    def orphaned_shard(self) -> Expected:
        path = f"/.shard/{uuid.UUID(int=self.random.getrandbits(128))}.1"
        self._plant(bricks := self._set_of(self._shard(3)), path, self._empty_file())
        return Expected("shard", path, frozenset(brick.name for brick in bricks))

    def _new_gfid(self) -> bytes:
        return self.random.getrandbits(128).to_bytes(16)

    def _empty_file(self) -> Node:
        return Node(stat.S_IFREG | 0o644, xattrs={GFID: self._new_gfid()})

    def _plant(self, bricks: list[Brick], path: str, node: Node) -> None:
        for brick in bricks:
            edits.put_back(brick, path, node)

    def bitrot(self) -> list[Expected]:
        file = (victim := self._victim("/d/bitrot")) / "/d/bitrot"
        if (self.copies, self.fragments) != (
            3,
            2,
        ):  # There, only signatures would tell who is right.
            flip(file, 100)
        edits.mark_bad(file)
        return [
            Expected("bitrot", p, frozenset({victim.name})) for p in ("/d/bitrot", "/second_name")
        ]

    def only_copy_marked(self) -> Expected:
        victim = self._victim("/d/contents")
        edits.mark_bad(victim / "/d/contents")
        return Expected("bitrot", "/d/contents", frozenset({victim.name}), victim.name)

    def split_brain(self) -> Expected:
        """Leave each copy as if it had taken a write that the others missed."""
        bricks, good = self._set_of("/d/split"), self._victim("/d/split")
        for number, brick in enumerate(bricks):
            for other in (b for b in bricks if b != brick):
                edits.accuse(brick / "/d/split", self.volume, other)
            if brick != good and not brick.arbiter:
                flip(brick / "/d/split", 100 * number)
            edits.list_for_heal(brick, gfid_of(brick / "/d/split"))
        with_data = frozenset(brick.name for brick in bricks if not brick.arbiter)
        return Expected("split-brain", "/d/split", with_data, good.name)

    def no_link(self, path: str = "/d/no_link") -> Expected:
        (victim := self._victim(path)).handle(gfid_of(victim / path)).unlink()
        return Expected("gfid-link", path, frozenset({victim.name}))

    def no_directory_link(self) -> Expected:
        return self.no_link("/unlinked_directory")

    def gfid(self) -> Expected:
        victim = self._victim("/d/gfid")
        os.setxattr(victim / "/d/gfid", "trusted.gfid", self.random.randbytes(16))
        return Expected("gfid", "/d/gfid", frozenset({victim.name}))  # Its link is the proof.

    def orphan(self) -> Expected:
        bricks, victim = self._set_of("/d/orphan"), self._victim("/d/orphan")
        gfid = gfid_of(victim / "/d/orphan")
        for brick in bricks:
            (brick / "/d/orphan").unlink() if brick == victim else edits.remove(brick, "/d/orphan")
        if self.fragments > 1:
            edits.mark_dirty_fragment(victim.handle(gfid), 2)
        elif self.copies > 1:
            other = next(brick for brick in bricks if brick != victim)
            edits.accuse(victim.handle(gfid), self.volume, other)
        edits.list_for_heal(victim, gfid)
        return Expected("orphan", f"<gfid:{gfid}>", frozenset({victim.name}))

    def foreign(self) -> Expected:
        ((victim := self._victim("/d/sound")) / "/d/foreign").write_bytes(b"written to the brick")
        return Expected("foreign", "/d/foreign", frozenset({victim.name}))

    def lacking(self) -> Expected:
        for brick in (bricks := self.random.choice(self.sets)):
            edits.remove(brick, "/lacking")
        return Expected("directory", "/lacking", frozenset(brick.name for brick in bricks))

    def holed(self) -> Expected:
        for brick in (bricks := self.random.choice(self.sets)):
            os.removexattr(brick / "/holed", "trusted.glusterfs.dht")
        return Expected("layout", "/holed", frozenset(brick.name for brick in bricks))

    def stale_link(self) -> Expected:
        bricks = self.random.choice(self.sets)
        self._plant(bricks, "/d/stale_link", edits.link_file(self._new_gfid(), "elsewhere"))
        lacking = next(each[0].name for each in self.sets if each != bricks)
        return Expected("lost", "/d/stale_link", frozenset(b.name for b in bricks), lacking)

    def mismatched_link(self) -> Expected:
        """Give a link file another gfid than its file has, preferably one that clients use."""
        linked = (f"/d/after{number}" for number in range(6))
        path = next((p for p in linked if len(self._sets_with(p)) > 1), "/d/moved")
        holder = self._set_of(path)
        bricks = next(b for b in (*self._sets_with(path), *self.sets) if b != holder)
        kind = "disperse" if self.fragments > 1 else "replicate" if self.copies > 1 else "client"
        for brick in (brick for brick in bricks if (brick / path).exists()):
            edits.remove(brick, path)
        target = f"{self.volume}-{kind}-{self.sets.index(holder)}"
        self._plant(bricks, path, edits.link_file(self._new_gfid(), target))
        return Expected("link-file", path, frozenset(brick.name for brick in bricks))

    def _sets_with(self, path: str) -> list[list[Brick]]:
        return [bricks for bricks in self.sets if (bricks[0] / path).exists()]
