"""`./dev release`: writes what is kept of a release, made from the sources as they are, into a
folder beside this file with its version as name.

A pool of three real daemons gets a volume of every kind, and with them what else is stored; then
its answers, its export and its peers' folders are kept.
"""

import gzip
import json
import signal
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[2]))
sys.path.insert(0, str(Path(__file__).parents[1] / "e2e"))

from kit.peer import Peer
from kit.pool import Pool, open_pool
from promises import error_codes, promises
from releases import Release, git

from bench.rig.waiting import until
from gd2raft import __version__

VOLUMES: dict[str, tuple[object, ...]] = {
    "dist": (),
    "rep": ("replica", 3),
    "arb": ("replica", 3, "arbiter", 1),
    "disp": ("disperse", 3, "redundancy", 1),
}
KEPT = ("peer.json", "auth", "quota", "raft")
"""Of a state folder."""


def main() -> int:
    if changed := git("status", "--porcelain").stdout.decode():
        print(f"commit first, since a release is a commit:\n{changed}", file=sys.stderr)
        return 1
    release = Release(__version__)
    target = release.folder
    target.mkdir(exist_ok=True)
    (target / "commit").write_text(git("rev-parse", "HEAD").stdout.decode())
    release.record("promises.txt", promises())
    release.record("errors.txt", error_codes())
    with (
        tempfile.TemporaryDirectory(prefix="gd2-") as folder,
        open_pool(3, Path(folder), spare=1) as pool,
    ):
        fill(pool.start().form())
        answers = {route: pool[0].get(route) for route in routes(pool)}
        (target / "answers.json.gz").write_bytes(
            gzip.compress(json.dumps(answers).encode(), 9, mtime=0)
        )
        pool[0].gd2_done("cluster", "export", target / "export.snapshot")
        for peer in pool.peers:
            peer.kill(signal.SIGTERM)
        with tarfile.open(target / "state.tar.gz", "w:gz") as archive:
            for number, peer in enumerate(pool.peers, 1):
                for name in KEPT:
                    if (peer.state / name).exists():
                        archive.add(peer.state / name, f"{number}/state/{name}")
    print(f"wrote {target}: add it and commit")
    return 0


def fill(pool: Pool) -> None:
    """Something of everything that a pool stores."""
    first = pool[0]
    secret = (first.state / "auth").read_text()
    leaver = Peer(pool.spare[0]).start()
    try:
        first.gd2_done("peer", "probe", leaver.ready())
        first.gd2_done("peer", "detach", leaver)
    finally:
        leaver.kill()
    until(lambda: (first.state / "auth").read_text() != secret, "the secret has changed")
    for name, words in VOLUMES.items():
        bricks = [peer.brick(name) for peer in pool.peers]
        first.gd2_done("volume", "create", name, *words, *bricks, "force")
        first.gd2_done("volume", "start", name)
    first.gd2_done("volume", "set", "rep", "performance.cache-size", "64MB")
    first.gd2_done("volume", "quota", "rep", "enable")
    (pool.mount("rep").path / "projects").mkdir()
    first.gd2_done("volume", "quota", "rep", "limit-usage", "/projects", "10GB")
    for peer in pool.peers:
        place = peer.directory / "devices"
        place.mkdir()
        first.gd2_done("device", "add", peer, place, "provisioner", "loop", "size", "2GiB")
    first.gd2_done("volume", "create", "sized", "size", "1GiB", "replica", 3)
    first.gd2_done("user", "add", "ann", "role", "operator", "volume", "rep")
    first.gd2_done("volume", "tls", "sized", "on")
    first.gd2_done("peer", "invite")
    first.must("POST", "/v1/health/mutes/BRICK_FULL", {})
    pool.settled()


def routes(pool: Pool) -> Iterator[str]:
    yield from ("/v1/peers", "/v1/volumes", "/v1/devices", "/v1/cluster/voters", "/v1/users")
    yield from (f"/v1/volumes/{name}/options" for name in pool[0].volumes())


if __name__ == "__main__":
    raise SystemExit(main())
