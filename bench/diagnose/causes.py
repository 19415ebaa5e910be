"""Plants each cause for real. A planter starts the clients, and returns the right subject."""

import contextlib
import random
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench.diagnose import work
from bench.diagnose.site import TYPES, Volume
from bench.outage.faults import disk_throttled
from bench.rig.namespaces import Host, RigError
from bench.rig.waiting import wait_for

PAUSE_S, FILL_S = 0.08, 7.0
SOUND = "sound"


@dataclass
class Scene:
    """`stack` removes what was planted, and `detail` describes it."""

    volume: Volume
    rng: random.Random
    stack: contextlib.ExitStack
    detail: str = ""

    def load_evenly(self, pause_s: float = PAUSE_S) -> None:
        mounts = self.volume.mounts.items()
        self.stack.enter_context(
            work.running(*(work.synced_writes(m / h.name, pause_s) for h, m in mounts))
        )

    def fill(self) -> None:
        """Create files for a fixed time, because healing or moving them takes at least as long."""
        with work.running(*map(work.small_writes, self.volume.mounts.values())):
            time.sleep(FILL_S)


def throttle_disk(scene: Scene) -> str:
    host, kib_s = scene.rng.choice(scene.volume.data_servers), scene.rng.choice((128, 256, 384))
    scene.load_evenly()
    scene.stack.enter_context(disk_throttled(host, scene.volume.pids(host), kib_s << 10))
    scene.detail = f"{kib_s} KiB/s"
    return scene.volume.brick(host)


def limit_rate(scene: Scene, host: Host, inward: bool) -> str:
    mbit_s = scene.rng.choice((5, 10, 20, 100))

    def tc(verb: str, *words: str) -> None:
        with scene.volume.site.rig.switch_network() if inward else host.network():
            device = f"p{host.number}" if inward else "eth0"
            subprocess.run(["tc", "qdisc", verb, "dev", device, "root", *words], check=True)

    tc("add", "tbf", "rate", f"{mbit_s}mbit", "burst", "32kb", "latency", "100ms")
    scene.stack.callback(tc, "del")
    return f"{mbit_s} Mbit/s"


def _links(scene: Scene, host: Host, inward: bool) -> list[tuple[int, int]]:
    others = (each.number - 1 for each in scene.volume.site.rig.hosts if each is not host)
    return [(other, host.number - 1) if inward else (host.number - 1, other) for other in others]


def delay(scene: Scene, host: Host, inward: bool) -> str:
    network, ms = scene.volume.site.network, scene.rng.choice((5, 20, 50))
    network.slow(links := _links(scene, host, inward), (ms / 1000, ms / 1000))
    scene.stack.callback(network.quicken, links)
    return f"{ms} ms"


def lose(scene: Scene, host: Host, inward: bool) -> str:
    network, percent = scene.volume.site.network, scene.rng.choice((2, 5, 10))
    network.lose(links := _links(scene, host, inward), percent)
    scene.stack.callback(network.keep, links)
    return f"{percent} %"


def _spoil_link(
    spoil: Callable[[Scene, Host, bool], str], scene: Scene, of_client: bool = False
) -> str:
    host = scene.rng.choice(scene.volume.site.clients if of_client else scene.volume.data_servers)
    inward = scene.rng.random() < 0.5
    scene.load_evenly()
    scene.detail = f"{spoil(scene, host, inward)} {'inward' if inward else 'outward'}"
    return host.address


def _client_link(scene: Scene) -> str:
    return _spoil_link(scene.rng.choice((limit_rate, delay, lose)), scene, of_client=True)


def _client(workload: Callable[[Path], work.Work], scene: Scene) -> str:
    host = scene.rng.choice(scene.volume.site.clients)
    scene.load_evenly()
    scene.stack.enter_context(work.running(workload(scene.volume.mounts[host])))
    return host.address


def _small_files(workload: Callable[[Path], work.Work], scene: Scene) -> str:
    scene.detail = f"on {_client(workload, scene)}"
    return scene.volume.name


def _heal(scene: Scene) -> str:
    volume, host = scene.volume, scene.rng.choice(scene.volume.data_servers[1:])
    host.run(["kill", *volume.pids(host)])
    wait_for("the brick has stopped", lambda: not volume.pids(host), every=0.1)
    scene.fill()
    scene.load_evenly()
    volume.gd2("start", "force")
    brick = host.path(volume.brick(host).partition(":")[2])
    wait_for("the heal has begun", lambda: any(brick.glob("*-unpacked*")), every=0.1)
    scene.detail = f"of {host.address}"
    return "heal"


def _rebalance(scene: Scene) -> str:
    volume = scene.volume
    scene.fill()
    volume.gd2("add-brick", *(f"{volume.brick(host)}-new" for host in volume.servers), "force")
    scene.load_evenly()
    volume.gd2("rebalance", "start", "force")
    scene.stack.callback(_stop, volume, "rebalance")
    return "rebalance"


def _check(scene: Scene) -> str:
    volume = scene.volume
    for number in range(16):
        (volume.mounts[volume.site.clients[0]] / f"image{number}").write_bytes(work.MIB * 8)
    scene.load_evenly()
    volume.gd2("check", "--deep", "--rate-limit", "4MiB")
    scene.stack.callback(_stop, volume, "check")
    return "check"


def _stop(volume: Volume, job: str) -> None:
    with contextlib.suppress(RigError):  # It may have finished.
        volume.gd2(job, "stop")


def _even(pause_s: float, scene: Scene) -> str:
    scene.load_evenly(pause_s)
    if scene.volume.type == "arbiter":
        scene.detail = f"the arbiter is {delay(scene, scene.volume.servers[2], False)} away"
    return ""


class Variant(NamedTuple):
    name: str
    plant: Callable[[Scene], str]
    types: tuple[str, ...] = tuple(TYPES)


_REDUNDANT = tuple(each for each in TYPES if each != "distributed")
CAUSES = {
    "slow-brick": [Variant("throttled disk", throttle_disk)],
    "slow-link": [
        Variant("rate", partial(_spoil_link, limit_rate)),
        Variant("delay", partial(_spoil_link, delay)),
        Variant("loss", partial(_spoil_link, lose)),
        Variant("a client's link", _client_link),
    ],
    "busy-client": [
        Variant("writer", partial(_client, work.large_writes)),
        Variant("reader", partial(_client, work.large_reads)),
    ],
    "background-work": [
        Variant("heal", _heal, _REDUNDANT),
        Variant("rebalance", _rebalance),
        Variant("deep check", _check, _REDUNDANT),
    ],
    "small-files": [
        Variant("reading", partial(_small_files, work.small_reads)),
        Variant("creating", partial(_small_files, work.small_writes)),
    ],
    SOUND: [
        Variant("light load", partial(_even, PAUSE_S)),
        Variant("full load", partial(_even, 0.0)),
    ],
}
