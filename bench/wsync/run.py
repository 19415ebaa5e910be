"""`bench wsync`: measures what the mount option wsync costs the clients of a replica 3 volume.

Two volumes take turns. Their XFS bricks are on loop devices and differ only in that option. The
cost is that of flushing the disk, so put --folder on the kind of disk that holds your bricks.

With --dispersed, it measures what syncing each fragment costs a disperse 2+1 volume instead.
"""

from __future__ import annotations

import argparse
import os
import statistics
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from bench.common import arguments, report
from bench.common.proof import proved
from bench.rig import ours
from bench.rig.namespaces import why_not as no_rig
from bench.rig.sides import Brick, fresh_bricks, wait_for
from gd2raft.daemon.controllers import fragments
from gd2raft.devices import command_lines

WSYNC = command_lines.MOUNT_OPTIONS
PLAIN = WSYNC.replace(",wsync", "")
UNSYNCED = {fragments.OPTION: "off"}


class Side(NamedTuple):
    """A volume. `notices` has the codes under which health must name its bricks."""

    title: str
    mount_options: str
    options: dict[str, str]
    notices: tuple[str, ...]


NAMES, FRAGMENTS = "NAMES_NOT_DURABLE", fragments.NOT_DURABLE
REPLICATED = {
    "plain": Side("without wsync", PLAIN, {}, (NAMES,)),
    "wsync": Side("with wsync", WSYNC, {}, ()),
}
DISPERSED = {
    "wsync-off": Side("wsync, unsynced", WSYNC, UNSYNCED, (FRAGMENTS,)),
    "wsync-on": Side("wsync, synced", WSYNC, {}, ()),
    "plain-off": Side("no wsync, unsynced", PLAIN, UNSYNCED, (NAMES, FRAGMENTS)),
    "plain-on": Side("no wsync, synced", PLAIN, {}, (NAMES,)),
}
"""Each volume is compared with the one before it, in pairs."""


def _overwrite(directory: Path, number: int) -> None:
    with open(os.open(directory / "image", os.O_WRONLY | os.O_CREAT), "wb", buffering=0) as file:
        file.write(os.urandom(1 << 20))
        os.fsync(file.fileno())


def _write_large(directory: Path, number: int) -> None:
    block = os.urandom(1 << 20)
    with open(directory / "large", "wb", buffering=0) as file:
        file.writelines([block] * 32)
        os.fsync(file.fileno())


WORK: dict[str, Callable[[Path, int], object]] = {
    "create a 4 KiB file": lambda top, n: (top / f"new{n}").write_bytes(b"x" * 4096),
    "rename": lambda top, n: (top / f"new{n}").rename(top / f"old{n}"),
    "delete": lambda top, n: (top / f"old{n}").unlink(),
    "overwrite 1 MiB and fsync": _overwrite,
    "write 32 MiB and fsync": _write_large,
}


@dataclass
class Outcome:
    """`rows` has the median milliseconds of each operation on each of the sides."""

    titles: list[str]
    rows: dict[str, list[float]] = field(default_factory=dict)
    violations: list[str] = field(default_factory=list)

    def table(self) -> list[list[str]]:
        table = [["operation"], *([what] for what in self.rows)]
        for at in range(0, len(self.titles), 2):
            table[0] += [*self.titles[at : at + 2], "ratio"]
            for row, ms in zip(table[1:], self.rows.values(), strict=True):
                row += [f"{ms[at]:.1f} ms", f"{ms[at + 1]:.1f} ms", f"{ms[at + 1] / ms[at]:.2f}"]
        return table


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench wsync", description=__doc__)
    parser.add_argument(
        "--count", type=arguments.count, default=100, help="repetitions (default %(default)s)"
    )
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default=Path("/var/tmp"),
        help="where the images of the bricks go",
    )
    parser.add_argument("--dispersed", action="store_true", help="measure synced fragments")
    parser.add_argument("--keep", action="store_true", help="keep the images and logs")
    parser.set_defaults(seed=0)
    arguments.output(parser)
    options = parser.parse_args(words)
    volumes, section = "two replica 3", ("wsync", "The cost of wsync")
    if options.dispersed:
        volumes, section = "four disperse 2+1", ("fragments", "The cost of synced fragments")
    repeat = f"wsync{' --dispersed' * options.dispersed} --count {options.count}"
    facts = [
        f"One client of {volumes} volumes, whose XFS bricks are loop devices on one disk.",
        f"The volumes take turns, and each figure is the median of {options.count} operations.",
    ]
    return proved(
        "wsync",
        options,
        f"{options.count} operations",
        lambda directory: _measure(directory, options.count, options.dispersed),
        cannot=no_rig() or ours.why_not(),
        show=lambda outcome: report.show(outcome.table()),
        write_docs=lambda outcome: report.write_section(
            *section, facts, report.markdown(outcome.table()), repeat=repeat
        ),
        as_json=lambda outcome: {"ms": outcome.rows, "violations": outcome.violations},
    )


def _measure(directory: Path, count: int, dispersed: bool) -> Outcome:
    sides = DISPERSED if dispersed else REPLICATED
    outcome = Outcome([side.title for side in sides.values()])
    with ours.Gd2raft(3, directory, keep=True) as pool:
        mounts = [_mounted_volume(pool, name, side) for name, side in sides.items()]
        for what, work in WORK.items():
            turns = [[_ms(work, mount, n) for mount in mounts] for n in range(count)]
            outcome.rows[what] = list(map(statistics.median, zip(*turns, strict=True)))
        pool.peers[0].status()  # This drops a connection that the daemon has closed as idle.
        findings = pool.peers[0].call("GET", "/v1/health")["findings"]
    for code in (NAMES, FRAGMENTS):
        texts = [each["what"] for each in findings if each["code"] == code]
        for name, side in sides.items():
            if sum(f"/{name}" in text for text in texts) != 3 * (code in side.notices):
                outcome.violations.append(f"{code} is wrong about the bricks of {name}: {texts}")
    return outcome


def _ms(work: Callable[[Path, int], object], mount: Path, number: int) -> float:
    began = time.monotonic()
    work(mount, number)
    return 1000 * (time.monotonic() - began)


def _create_dispersed(pool: ours.Gd2raft, name: str, bricks: list[Brick]) -> None:
    entries = [
        {"peerid": p.id, "path": str(b.path)} for p, b in zip(pool.peers, bricks, strict=True)
    ]
    subvolume = {"type": "disperse", "disperse-redundancy": 1, "bricks": entries}
    pool.peers[0].call("POST", "/v1/volumes", {"name": name, "subvols": [subvolume], "force": True})


def _mounted_volume(pool: ours.Gd2raft, name: str, side: Side) -> Path:
    hosts = [peer.host for peer in pool.peers]
    bricks = fresh_bricks(hosts, name)
    for host, brick in zip(hosts, bricks, strict=True):
        image = str(host.directory / f"{name}.img")
        host.run(["truncate", "-s", "1G", image])
        host.run(command_lines.mkfs(image, arbiter=False))
        host.run(["mount", "--mkdir", "-o", f"loop,{side.mount_options}", image, brick.path])
    if name in DISPERSED:
        _create_dispersed(pool, name, bricks)
    else:
        pool.create(name, bricks)
    for key, value in side.options.items():
        pool.set(name, key, value)
    pool.start(name)
    (target := (host := hosts[0]).directory / f"mount-{name}").mkdir()
    host.run(
        ["glusterfs", "-s", host.address, f"--volfile-id={name}", "-l", f"{target}.log", target]
    )
    mount = host.path(str(target))
    states = list(mount.glob(f".meta/graphs/active/{name}-client-*/private"))
    wait_for(
        "the mount reaches all bricks",
        lambda: all("connected = 1" in state.read_text() for state in states),
    )
    return mount
