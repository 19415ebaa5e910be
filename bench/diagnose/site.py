"""Three servers and three clients, each a machine of one rig, and a volume that all clients mount."""

from __future__ import annotations

import contextlib
import json
import random
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from bench.chaos.network import Network
from bench.outage.faults import add_disk
from bench.rig import ours
from bench.rig.namespaces import Host, Rig
from bench.rig.sides import wait_for

TYPES = {
    "replica-3": "replica 3",
    "replica-2": "replica 2",
    "arbiter": "replica 3 arbiter 1",
    "distributed": "",
    "dispersed": "disperse 3 redundancy 1",
}


@dataclass
class Site:
    rig: Rig
    network: Network
    peers: list[ours.Peer]
    clients: list[Host]

    def gd2(self, *words: str, at: int = 0) -> str:
        peer, program = self.peers[at], Path(sys.executable).with_name("gd2")
        endpoint = f"http://{peer.host.address}:{ours.CLIENT_PORT}"
        access = ("--endpoints", endpoint, "--secret-file", peer.state / "auth")
        return peer.host.run([program, "-y", *access, *words], timeout_s=120).stdout

    def diagnose(self, volume: str, at: int = 0) -> ours.Json:
        return json.loads(self.gd2("volume", "diagnose", volume, "--json", at=at))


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
        return f"{host.address}:{host.directory}/bricks/{self.name}"

    def pids(self, host: Host) -> list[str]:
        """Return the process of the host's brick, if it runs."""
        path = self.brick(host).partition(":")[2]
        return [str(pid) for pid, words in host.processes().items() if path in words]

    def gd2(self, command: str, *words: str) -> str:
        return self.site.gd2("volume", command, self.name, *words)


@contextlib.contextmanager
def built(directory: Path, clients: int = 3) -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        rig = stack.enter_context(Rig(3 + clients, directory=directory, keep=True))
        network = stack.enter_context(Network(rig.hosts, random.Random(0)))
        peers = [stack.enter_context(contextlib.closing(ours.Peer(host))) for host in rig.hosts[:3]]
        for peer in peers:
            add_disk(peer.host)
            (peer.host.directory / "disk.img").unlink()  # Its space is freed with the rig.
            peer.start()
        for peer in peers:
            wait_for(f"{peer.host.name} answers", peer.ping, every=0.2)
        for peer in peers[1:]:
            peers[0].call("POST", "/v1/peers", {"addresses": [peer.host.address]})
        wait_for("the pool is complete", lambda: not ours.ailments(peers), every=0.2)
        yield Site(rig, network, peers, rig.hosts[3:])


@contextlib.contextmanager
def mounted(site: Site, name: str, type_: str, rng: random.Random) -> Iterator[Volume]:
    servers = rng.sample([peer.host for peer in site.peers], 2 if type_ == "replica-2" else 3)
    volume = Volume(site, name, type_, servers, {})
    volume.gd2("create", *TYPES[type_].split(), *map(volume.brick, servers), "force")
    volume.gd2("start")
    for host in site.clients:
        (target := host.directory / name).mkdir()
        host.run(["glusterfs", "-s", servers[0].address, f"--volfile-id={name}", target])
        volume.mounts[host] = host.path(str(target))
    pattern = f".meta/graphs/active/{name}-client-*/private"
    states = [state for mount in volume.mounts.values() for state in mount.glob(pattern)]
    wait_for(
        "the mounts reach all bricks",
        lambda: all("connected = 1" in each.read_text() for each in states),
        every=0.1,
    )
    yield volume
    for host in site.clients:
        host.run(["umount", "--lazy", host.directory / name])
    volume.gd2("stop", "force")
