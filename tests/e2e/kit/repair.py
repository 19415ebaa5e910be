"""Fills volumes, kills machines and waits for self-heal."""

import hashlib
import os
from pathlib import Path

from bench.rig.waiting import until
from kit.peer import Peer
from kit.pool import Mount

HEAL_S = 40.0


def fill(root: Path, name: str, directories: int = 2, files: int = 2) -> None:
    for i in range(directories):
        directory = root / name / f"d{i}"
        directory.mkdir(parents=True)
        for j in range(files):
            (directory / f"f{j}").write_bytes(os.urandom(3000))
    (root / name / "link").symlink_to("d0/f0")
    (root / name / "big").write_bytes(os.urandom(600_000))  # more than self-heal copies at once


def tree(root: Path) -> dict[str, str]:
    """Relative path -> checksum of every file; the target of a link."""
    found = {}
    for path in sorted(root.rglob("*")):
        name = str(path.relative_to(root))
        if name.startswith((".glusterfs", ".meta", ".trashcan")):
            continue
        if path.is_symlink():
            found[name] = os.readlink(path)
        else:
            found[name] = (
                "folder" if path.is_dir() else hashlib.sha256(path.read_bytes()).hexdigest()
            )
    return found


def healed(brick: Path, mount: Mount) -> None:
    wanted = tree(mount.path)
    assert len(wanted) > 8
    until(
        lambda: same(tree(brick), wanted),
        f"{brick} has everything that the mount has",
        HEAL_S,
        every=0.5,
    )


def same(found: dict[str, str], wanted: dict[str, str]) -> bool:
    """AssertionError that says where they differ."""
    different = {
        name: (found.get(name), wanted.get(name))
        for name in found.keys() | wanted.keys()
        if found.get(name) != wanted.get(name)
    }
    assert not different, f"{len(different)} differ, such as {sorted(different.items())[:5]}"
    return True


def kill_machine(peer: Peer) -> None:
    """The daemon and everything of GlusterFS on the machine, as if its power were gone."""
    peer.kill()
    until(
        lambda: not [peer.kill_process(p) for p in peer.machine.gluster_processes()] and True,
        f"nothing runs on {peer}",
    )
