"""A directory for bricks, and one daemon's steps on it."""

import asyncio
import contextlib
import os
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from gd2raft.commands.step_kinds import CheckBrick, PrepareBrick
from gd2raft.core import model
from gd2raft.core.kv import Items, Versioned
from gd2raft.core.storage.devices import Device, device_key
from gd2raft.steps import brick_check, brick_prepare, notes
from gd2raft.steps.brick_paths import VOLUME_ID
from gd2raft.steps.step import RunningBrick, StepFailed

ME = "p"
OURS = str(uuid.UUID(int=1))
OTHER = uuid.UUID(int=2)


class Claims:
    """The part of the state that these steps read.

    That is this peer's bricks and devices, and the volumes and bricks of another peer, q.
    """

    def __init__(self) -> None:
        self.claims: dict[str, model.BrickClaim] = {}
        self.others: list[tuple[str, model.BrickClaim]] = []
        self.volume_ids: dict[str, str] = {}
        self.devices: list[Device] = []

    def view(self) -> model.View:
        records: dict[str, model.Record] = {
            model.peer_key("q"): model.Peer(
                id="q", name="q", hostname="host-q", addresses=("q:1",), client_addresses=("q:2",)
            ),
            **{model.brick_key(ME, path): claim for path, claim in self.claims.items()},
            **{model.brick_key("q", path): claim for path, claim in self.others},
            **{device_key(each.id): each for each in self.devices},
        }
        for name, identity in self.volume_ids.items():
            state = model.VolumeState.CREATED
            records[model.volume_key(name)] = model.Volume(
                id=identity, name=name, state=state, username="", password="", subvols=()
            )
        items = {key: Versioned(model.dump(record), 1, 1) for key, record in records.items()}
        guards = {
            guard: Versioned(b"1", 1, 1)
            for key in records
            if (guard := model.guard_of(key)) is not None
        }
        return model.View(Items(items | guards))


class Context:
    """A step's context, without a daemon."""

    def __init__(self, directory: Path, transaction: str = "t1") -> None:
        self.peer_id = ME
        self.transaction = transaction
        self.localstatedir = directory / "state"
        self.rundir = directory / "run"
        self.localstatedir.mkdir(exist_ok=True)
        self.rundir.mkdir(exist_ok=True)
        self.known = Claims()
        self.running: list[RunningBrick] = []

    def running_bricks(self) -> list[RunningBrick]:
        return self.running

    def view(self) -> model.View:
        return self.known.view()


class Place:
    """A directory for bricks, with the steps of one daemon."""

    def __init__(self, directory: Path) -> None:
        self.context = Context(directory)
        self.bricks = directory / "bricks"
        self.bricks.mkdir()
        self.brick = self.bricks / "b1"

    def arguments(self, path: Path | str = "", **more: Any) -> PrepareBrick:
        fields: dict[str, Any] = {
            "volume": "v",
            "volume_id": OURS,
            "path": str(path or self.brick),
            "allow_root": True,
        }
        return PrepareBrick(**(fields | more))

    def do(self, path: Path | str = "", **more: Any) -> dict[str, Any]:
        self.context.known.claims.setdefault(
            str(path or self.brick), model.BrickClaim(volume="v", brick="1")
        )
        return asyncio.run(brick_prepare.do(self.context, self.arguments(path, **more)))  # type: ignore[arg-type]

    def undo(self, path: Path | str = "", **more: Any) -> None:
        self.context.known.claims.pop(str(path or self.brick), None)
        asyncio.run(brick_prepare.undo(self.context, self.arguments(path, **more)))  # type: ignore[arg-type]

    def check(self, path: Path | str = "", volume_id: str = OURS, *, forced: bool = False) -> None:
        asked = CheckBrick(
            volume="v", volume_id=volume_id, path=str(path or self.brick), forced=forced
        )
        asyncio.run(brick_check.do(self.context, asked))  # type: ignore[arg-type]

    def claim(self, path: Path, volume: str = "other") -> None:
        self.context.known.claims[str(path)] = model.BrickClaim(volume=volume, brick="9")

    def refused(self, path: Path | str = "", **more: Any) -> StepFailed:
        """Return why the path cannot be a brick, and check that the undo leaves the disk unchanged."""
        before = picture(self.bricks)
        with pytest.raises(StepFailed) as caught:
            self.do(path, **more)
        self.undo(path, **more)
        assert picture(self.bricks) == before
        return caught.value

    def notes(self) -> list[Path]:
        directory = self.context.localstatedir / notes.DIRECTORY
        return list(directory.iterdir()) if directory.is_dir() else []


def picture(directory: Path) -> dict[str, Any]:
    """Return the types, modes, attributes and contents of everything below a directory."""
    found: dict[str, Any] = {}
    for path in (directory, *sorted(directory.rglob("*"))):
        status = path.lstat()
        attributes = (
            {}
            if path.is_symlink()
            else {n: os.getxattr(path, n) for n in os.listxattr(path) if n.startswith("trusted.")}
        )
        content = path.read_bytes() if path.is_file() and not path.is_symlink() else None
        found[str(path)] = (status.st_mode, attributes, content)
    return found


def mark(path: Path, value: bytes = OTHER.bytes, name: str = VOLUME_ID) -> None:
    os.setxattr(path, name, value)


@contextlib.contextmanager
def mounted(directory: Path, *arguments: str) -> Iterator[Path]:
    directory.mkdir(exist_ok=True)
    subprocess.run(
        ["mount", *arguments, str(directory)],
        check=True,
        stdin=subprocess.DEVNULL,
        capture_output=True,
    )
    try:
        yield directory
    finally:
        subprocess.run(
            ["umount", "-l", str(directory)],
            check=True,
            stdin=subprocess.DEVNULL,
            capture_output=True,
        )


class Disk:
    """A file system that can be detached from its mount point and attached again."""

    def __init__(self, store: Path, place: Path) -> None:
        self._store = store
        self.place = place
        place.mkdir()
        self.attach()

    def attach(self) -> None:
        subprocess.run(
            ["mount", "--bind", self._store, self.place],
            check=True,
            stdin=subprocess.DEVNULL,
            capture_output=True,
        )

    def take_away(self) -> None:
        subprocess.run(
            ["umount", self.place], check=True, stdin=subprocess.DEVNULL, capture_output=True
        )


@contextlib.contextmanager
def disk(directory: Path, name: str = "disk") -> Iterator[Disk]:
    with mounted(directory / f"{name} store", "-t", "tmpfs", "tmpfs") as store:
        found = Disk(store, directory / name)
        try:
            yield found
        finally:
            subprocess.run(
                ["umount", found.place], check=False, stdin=subprocess.DEVNULL, capture_output=True
            )
