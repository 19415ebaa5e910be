"""Measures what the daemon and the self-heal daemon of a machine use."""

import contextlib
import http.client
import os
from collections.abc import Mapping, Sequence
from pathlib import Path

from bench.integrity import disks
from bench.integrity.pool import Pool
from bench.rig.namespaces import Host
from bench.rig.rest import Json, RestFailed, decoded, request_once

DIRECTORIES = (disks.STATE, "/var/lib/glusterd", "/var/lib/misc", "/var/log/glusterfs", "/run")
"""Everything that gd2raft writes outside the bricks. In a rig, its own logs are among these."""
CALL_S = 10.0
MIB = 1 << 20


def request(host: Host, method: str, path: str, body: Mapping[str, Json] | None = None) -> Json:
    return decoded(request_once(host, disks.STATE, method, path, body, CALL_S))


def measure(pool: Pool, host: Host) -> dict[str, float]:
    """Return the values of a machine, or none while its daemon does not answer."""
    try:
        keys = sum(request(host, "GET", "/statedump")["keys"].values())
        values = {"store keys": keys, "disk MiB": _disk_bytes(host) / MIB}
        for name, pids in processes(pool, host).items():
            if pids:
                values |= {f"{name} {what}": value for what, value in _usage(host, pids).items()}
    except OSError, KeyError, http.client.HTTPException, RestFailed:
        return {}
    return values


def processes(pool: Pool, host: Host) -> dict[str, list[int]]:
    """Return the pids by kind. A child that has not yet executed its program is left out."""
    healers = [pid for pid, argv in host.processes().items() if "glustershd" in argv]
    return {"daemon": sorted(pool.daemon_pids(host))[:1], "self-heal": sorted(healers)}


def _usage(host: Host, pids: Sequence[int]) -> dict[str, float]:
    directories = [host.path("/proc") / str(pid) for pid in pids]
    return {
        "memory MiB": sum(_resident_kib(one) for one in directories) / 1024,
        "descriptors": sum(len(os.listdir(one / "fd")) for one in directories),
        "threads": sum(len(os.listdir(one / "task")) for one in directories),
    }


def _resident_kib(process: Path) -> int:
    fields = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    return int(fields["VmRSS"].split()[0])


def _disk_bytes(host: Host) -> int:
    return sum(_bytes_below(host.path(name)) for name in DIRECTORIES)


def _bytes_below(directory: Path) -> int:
    """Add up the sizes of the files, without entering a mount of a volume or a snapshot."""
    mounts = Path(*directory.parts[:3], "mounts").read_text().splitlines()
    root = Path(*directory.parts[:4])
    mounted = {f"{root}{line.split()[1]}" for line in mounts}
    total = 0
    pending = [str(directory)]
    while pending:
        with contextlib.suppress(FileNotFoundError), os.scandir(pending.pop()) as entries:
            for entry in (entry for entry in entries if entry.path not in mounted):
                with contextlib.suppress(FileNotFoundError):
                    total += entry.stat(follow_symlinks=False).st_size
                    pending += [entry.path] * entry.is_dir(follow_symlinks=False)
    return total
