"""The interface of a side in the benchmarks of volume commands, and helpers for both sides.

A side is a pool of peers, each a Host of the side's own Rig. This file must not know either side's
protocol.
"""

import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from bench.rig.namespaces import Host

BRICK, CLIENT = "glusterfsd", "glusterfs"  # programs: a brick; a self-heal daemon (or a mount)


@dataclass(frozen=True)
class Brick:
    """A directory on a host. It does not exist yet, but its parent does."""

    host: Host
    path: Path


class Side(Protocol):
    """A context manager for a formed pool.

    Commands block until they are acknowledged, and raise the errors of the side's protocol.
    """

    label: str
    hosts: list[Host]

    def __enter__(self) -> Side: ...
    def __exit__(self, *_: object) -> None: ...
    def create(self, volume: str, bricks: list[Brick]) -> None: ...
    def start(self, volume: str) -> None: ...
    def set(self, volume: str, key: str, value: str) -> None: ...
    def info(self, volume: str) -> object:
        """Send only the request, which is what is timed. `seen` interprets a reply."""

    def seen(self, volume: str, via: int) -> tuple[str, dict[str, str]] | None:
        """Return (state, options) as peer `via` (from 0) knows them, or None without the volume.

        The state is Created, Started or Stopped.
        """

    def stop(self, volume: str) -> None: ...
    def delete(self, volume: str) -> None: ...


def programs(host: Host) -> list[str]:
    """Names of the programs that run on a host, process 1 left out."""
    return [Path(argv[0]).name for pid, argv in host.processes().items() if pid != 1]


def at_rest(hosts: Iterable[Host], resting: Iterable[set[int]]) -> bool:
    """Whether only bricks and clients run beside the `resting` processes of each host: glusterd's
    hook scripts may end after its answer.
    """
    extra = set()
    for host, known in zip(hosts, resting, strict=True):
        extra |= {Path(argv[0]).name for pid, argv in host.processes().items() if pid not in known}
    return extra <= {BRICK, CLIENT}


def count(hosts: Iterable[Host], program: str) -> int:
    return sum(programs(host).count(program) for host in hosts)


def serving_ports(host: Host) -> set[int]:
    """Ports above the daemons' own on which something listens: bricks."""
    return {port for port in host.listening() if port > 30000}


def fresh_bricks(hosts: Iterable[Host], name: str) -> list[Brick]:
    return [Brick(host, host.directory / "bricks" / name) for host in hosts]


def as_installed(host: Host, *names: str) -> None:
    """Give the host these directories of /var/lib/glusterd, as GlusterFS's package installs them."""
    for name in names:
        if (directory := Path("/var/lib/glusterd", name)).is_dir():
            shutil.copytree(directory, host.directory / "lib" / name, symlinks=True)
