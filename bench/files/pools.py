"""The pools and mounts of `bench files` and `bench caches`."""

import json
from pathlib import Path

from bench.outage.pools import DEADLINE_S, POLL_S, Gd2raftPool, OutagePool
from bench.rig import mounts
from bench.rig.namespaces import Host
from bench.rig.waiting import wait_for
from gd2raft.core.options.protections import HIDE_META
from gd2raft.core.options.read_mostly import GROUP


class OurPool(Gd2raftPool):
    """Its volumes start with the default options."""

    def apply_group(self, volume: str) -> str:
        """Apply read-mostly, and return the mount options that the command names."""
        return self.manage("volume", "set", volume, "group", GROUP).split()[-1]

    def mount_options(self, volume: str) -> str:
        """Return the options of `mount-line`. `.meta` stays visible, because `mounted` reads it."""
        found = json.loads(self.manage("--json", "volume", "mount-line", volume))["options"]
        return ",".join(option for option in found if option != HIDE_META)


def mounted(pool: OutagePool, host: Host, volume: str, options: str = "defaults") -> Path:
    """Mount a volume on the host, and return the path under which this process reaches it."""
    source = f"{pool.peers[0].address}:/{volume}"
    mount = mounts.mount(host, source, pool.mount_point(host, volume), options)
    await_bricks(mount, len(pool.peers))
    return mount


def await_bricks(mount: Path, count: int) -> None:
    """Wait until the mount is connected to exactly this many bricks."""
    what = f"{mount.name} is connected to {count} bricks"
    wait_for(what, lambda: mounts.connected_bricks(mount) == count, DEADLINE_S, POLL_S)
