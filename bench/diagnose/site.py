"""Three servers and three clients, each a machine of one rig, and a volume that all clients mount."""

import contextlib
import json
import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from bench.chaos.network import Network
from bench.outage.faults import add_disk
from bench.rig import ours
from bench.rig.bare_pool import BarePool
from bench.rig.mounts import connected_bricks
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import GD2RAFT
from bench.rig.rest import Json
from bench.rig.waiting import wait_for

SERVERS = 3
TYPES = {
    "replica-3": "replica 3",
    "replica-2": "replica 2 accept-split-brain",
    "arbiter": "replica 3 arbiter 1",
    "distributed": "",
    "dispersed": "disperse 3 redundancy 1",
}


class Site(BarePool):
    command_s = 120.0

    def __init__(self, rig: Rig, network: Network) -> None:
        super().__init__(GD2RAFT, rig, SERVERS)
        self.network = network
        self.clients = rig.hosts[SERVERS:]

    def diagnose(self, volume: str, at: int = 0) -> Json:
        return json.loads(self.gd2("volume", "diagnose", volume, "--json", at=at).stdout)


@dataclass
class Volume:
    """`servers` is in the order of the bricks, and `mounts` has each client's mount."""

    site: Site
    name: str
    type: str
    servers: Sequence[Host]
    mounts: dict[Host, Path]

    @property
    def data_servers(self) -> Sequence[Host]:
        return self.servers[:2] if self.type == "arbiter" else self.servers

    def brick(self, host: Host) -> str:
        return self.site.brick(self.name, self.site.hosts.index(host))

    def pids(self, host: Host) -> list[str]:
        """Return the process of the host's brick, if it runs."""
        path = self.brick(host).partition(":")[2]
        return [str(pid) for pid, words in host.processes().items() if path in words]

    def gd2(self, command: str, *words: str) -> str:
        return self.site.gd2("volume", command, self.name, *words).stdout


@contextlib.contextmanager
def built(directory: Path, clients: int = 3) -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        rig = stack.enter_context(Rig(SERVERS + clients, directory=directory, keep=True))
        network = stack.enter_context(Network(rig.hosts, random.Random(0)))
        site = Site(rig, network)
        for daemon in site.daemons:
            stack.callback(daemon.close)
            add_disk(daemon.host)
            (daemon.host.directory / "disk.img").unlink()  # Its space is freed with the rig.
        site.form()
        wait_for("the pool is idle", lambda: not ours.ailments(site.daemons), every=0.2)
        yield site


@contextlib.contextmanager
def mounted(site: Site, name: str, type_: str, rng: random.Random) -> Iterator[Volume]:
    servers = rng.sample(site.peers, 2 if type_ == "replica-2" else 3)
    volume = Volume(site, name, type_, servers, {})
    volume.gd2("create", *TYPES[type_].split(), *map(volume.brick, servers), "force")
    volume.gd2("start")
    for host in site.clients:
        (target := host.directory / name).mkdir()
        host.run(["glusterfs", "-s", servers[0].address, f"--volfile-id={name}", target])
        volume.mounts[host] = host.path(str(target))
    wait_for(
        "the mounts reach all bricks",
        lambda: all(connected_bricks(root) == len(servers) for root in volume.mounts.values()),
        every=0.1,
    )
    yield volume
    for host in site.clients:
        host.run(["umount", "--lazy", host.directory / name])
    volume.gd2("stop", "force")
