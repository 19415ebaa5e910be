"""A pool and volumes for tests that take snapshots."""

import hashlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from kit.machine import run_well
from kit.peer import Peer
from kit.pool import NO_SPINNING, Mount, Pool, open_pool

DISK = "/run/disk"


@pytest.fixture(scope="module")
def pool(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pool]:
    """Three peers in namespaces. Their mounts end with the namespaces."""
    with open_pool(3, tmp_path_factory.mktemp("p"), "namespaces") as made:
        for peer in made.peers:
            add_disk(peer)
        yield made.start().form()


def add_disk(peer: Peer) -> None:
    """Mount a btrfs file system at DISK on a peer that is a namespace."""
    image = peer.directory / "disk.img"
    image.touch()
    os.truncate(image, 2 << 30)
    run_well(peer.machine, ["mkfs.btrfs", "-q", image])
    run_well(peer.machine, ["mkdir", DISK])
    run_well(peer.machine, ["mount", "-o", "loop", image, DISK])


def volume(
    pool: Pool,
    name: str,
    peers: tuple[int, ...] = (0, 1, 2),
    options: dict[str, str] | None = None,
    **shape: int,
) -> Mount:
    """Create, start and mount a volume whose bricks are in subvolumes of their own."""
    bricks = []
    for number, peer in enumerate(pool[each] for each in peers):
        run_well(peer.machine, ["btrfs", "-q", "subvolume", "create", f"{DISK}/{name}{number}"])
        bricks.append(f"{peer.address}:{DISK}/{name}{number}/brick")
    options = {**NO_SPINNING, **(options or {})}
    body = {"name": name, "bricks": bricks, "force": True, "options": options, **shape}
    pool[0].must("POST", "/v1/volumes", body)
    pool[0].must("POST", f"/v1/volumes/{name}/start")
    return pool.mount(name)


def fill(root: Path, generation: str) -> dict[str, str]:
    """Overwrite, add and rename files, and return the checksums of all files."""
    (root / "d").mkdir(exist_ok=True)
    for number in range(4):
        (root / "d" / f"same-{number}").write_bytes(os.urandom(20_000))
        (root / "new").write_bytes(os.urandom(100))
        (root / "new").rename(root / f"{generation}-{number}")  # Some of these need link files.
    return checksums(root)


def checksums(root: Path) -> dict[str, str]:
    files = (path for path in root.rglob("*") if path.is_file())
    return {str(f.relative_to(root)): hashlib.sha256(f.read_bytes()).hexdigest() for f in files}


def read(pool: Pool, source: str, peer: int = 1) -> dict[str, str]:
    mount = pool.mount(source, peer)
    try:
        return checksums(mount.path)
    finally:
        mount.detach()


def take(peer: Peer, name: str, of: str) -> None:
    peer.must("POST", "/v1/snapshots", {"snapname": name, "volname": of})
