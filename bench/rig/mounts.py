"""Mounts a volume as a user does, with `mount -t glusterfs`, and reads what a mount has reached."""

from collections.abc import Sequence
from pathlib import Path

from bench.rig.namespaces import Host


def mount_command(source: str, target: Path, options: Sequence[str] = ()) -> list[str | Path]:
    """Return the command that mounts `source`, which is SERVERS:/VOLUME."""
    flags = ["-o", ",".join(options)] if options else []
    return ["mount", "-t", "glusterfs", *flags, source, target]


def mount(host: Host, source: str, target: Path, *options: str) -> Path:
    """Create `target` and mount there. Return the path at which this process sees the volume."""
    target.mkdir(parents=True)
    host.run(mount_command(source, target, options))
    return host.path(str(target))


def connected_bricks(root: Path) -> int:
    """Return the number of bricks that the mount's active graph is connected to.

    A mount answers as soon as it has a quorum. A write before the other bricks follow needs a heal,
    and a dispersed volume can fail a listing with EBADFD at the moment when one of them connects.
    """
    try:
        states = [path.read_text() for path in root.glob(".meta/graphs/active/*-client-*/private")]
    except OSError:  # The root cannot be looked up without bricks.
        return 0
    return sum("connected = 1" in state.splitlines() for state in states)
