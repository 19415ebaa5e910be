"""Makes one copy of a volume stale, and compares the copies."""

import shutil
import stat
import subprocess
from pathlib import Path

from bench.rig.mounts import connected_bricks
from bench.rig.waiting import until
from gd2raft.core.volumes.brick_layout import INDEX, is_entry
from kit.pool import Pool

OLD = {"dir/changed": "old", "dir/deleted": "old", "deleted": "old", "kept": "same"}
NEW = {"dir/changed": "new", "kept": "same"}


def files(root: Path) -> dict[str, str]:
    """Return the files of the top two levels. Unlike with `glob`, an unreadable directory raises."""
    paths = [path for path in root.iterdir() if not path.name.startswith(".")]
    for directory in [path for path in paths if stat.S_ISDIR(path.stat().st_mode)]:
        paths += directory.iterdir()
    regular = [path for path in paths if stat.S_ISREG(path.stat().st_mode)]
    return {str(path.relative_to(root)): path.read_text() for path in regular}


def filled(pool: Pool, name: str, options: dict[str, str] | None = None, **layout: object) -> Path:
    """Create a volume with the OLD files, and return its mount."""
    pool.made(name, options=options or {}, **layout)
    bricks = pool.online(name)
    root = pool.mount(name).path
    until(lambda: connected_bricks(root) == len(bricks), "the mount reaches all bricks")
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
