"""Mounts a volume as a user does, with `mount -t glusterfs`."""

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
