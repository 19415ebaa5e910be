"""Makes one copy of a volume stale, and compares the copies."""

import shutil
import subprocess
from pathlib import Path

from bench.rig.waiting import until
from gd2raft.core.volumes.brick_layout import INDEX, is_entry
from kit.pool import Pool

OLD = {"dir/changed": "old", "dir/deleted": "old", "deleted": "old", "kept": "same"}
NEW = {"dir/changed": "new", "kept": "same"}


def files(root: Path) -> dict[str, str]:
    found = (
        path.relative_to(root) for path in root.glob("[!.]*") for path in (path, *path.glob("*"))
    )
    return {str(path): (root / path).read_text() for path in found if (root / path).is_file()}


def filled(pool: Pool, name: str, options: dict[str, str] | None = None, **layout: object) -> Path:
    """Create a volume with the OLD files, and return its mount."""
    pool.made(name, options=options or {}, **layout)
    bricks = pool.online(name)
    root = pool.mount(name).path
    clients = root.glob(f".meta/graphs/active/{name}-client-*/private")
    states = list(clients)
    until(
        lambda: sum("connected = 1" in state.read_text() for state in states) == len(bricks),
        "the mount reaches all bricks",
    )
    (root / "dir").mkdir()
    for path, text in OLD.items():
        (root / path).write_text(text)
    return root


def change(root: Path) -> None:
    (root / "dir/changed").write_text("new")
    (root / "dir/deleted").unlink()
    (root / "deleted").unlink()


def backup_of(brick: Path) -> Path:
    """Copy a brick with its attributes, once no write is in flight."""
    dirty = brick / ".glusterfs/indices/dirty"
    until(lambda: all(e.name.startswith("dirty-") for e in dirty.iterdir()), "writes are complete")
    copied = subprocess.run(["cp", "-a", brick, f"{brick}.backup"], capture_output=True, text=True)
    # The daemon can rename a draft of one of its own files meanwhile.
    errors = copied.stderr.splitlines()
    only_drafts = errors and all("/.gd2raft-" in line and ".new'" in line for line in errors)
    assert copied.returncode == 0 or only_drafts, copied.stderr
    return Path(f"{brick}.backup")


def restore(backup: Path, brick: Path) -> None:
    shutil.rmtree(brick)
    backup.rename(brick)


def is_healed(pool: Pool, name: str) -> bool:
    pool[0].gd2("volume", "heal", name)
    return not any(
        is_entry(e.name) for p in pool.peers for e in (p.brick_directory(name) / INDEX).iterdir()
    )
