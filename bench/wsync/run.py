"""`bench wsync`: measures what the mount option wsync costs the clients of a replica 3 volume.

Two volumes take turns. Their XFS bricks are on loop devices and differ only in that option. The
cost is that of flushing the disk, so put --folder on the kind of disk that holds your bricks.
"""

import argparse
import os
import statistics
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from bench.common import arguments, report
from bench.common.proof import proved
from bench.rig import ours
from bench.rig.mounts import connected_bricks
from bench.rig.namespaces import why_not as no_rig
from bench.rig.sides import fresh_bricks
from bench.rig.waiting import wait_for
from gd2raft.devices import command_lines

OPTIONS = {
    "plain": command_lines.MOUNT_OPTIONS.replace(",wsync", ""),
    "wsync": command_lines.MOUNT_OPTIONS,
}


def _overwrite(directory: Path, number: int) -> None:
    with open(os.open(directory / "image", os.O_WRONLY | os.O_CREAT), "wb", buffering=0) as file:
        file.write(os.urandom(1 << 20))
        os.fsync(file.fileno())


WORK: dict[str, Callable[[Path, int], object]] = {
    "create a 4 KiB file": lambda top, n: (top / f"new{n}").write_bytes(b"x" * 4096),
    "rename": lambda top, n: (top / f"new{n}").rename(top / f"old{n}"),
    "delete": lambda top, n: (top / f"old{n}").unlink(),
    "overwrite 1 MiB and fsync": _overwrite,
}


@dataclass
class Outcome:
    """`rows` has the median milliseconds of each operation, without and with the option."""

    rows: dict[str, tuple[float, float]] = field(default_factory=dict)
    violations: list[str] = field(default_factory=list)

    def table(self) -> list[list[str]]:
        return [["operation", "without wsync", "with wsync", "ratio"]] + [
            [what, f"{plain:.1f} ms", f"{wsync:.1f} ms", f"{wsync / plain:.2f}"]
            for what, (plain, wsync) in self.rows.items()
        ]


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
    parser.add_argument("--keep", action="store_true", help="keep the images and logs")
    parser.set_defaults(seed=0)
    arguments.output(parser)
    options = parser.parse_args(words)
    facts = [
        "One client of two replica 3 volumes, whose XFS bricks are loop devices on one disk.",
        f"The volumes take turns, and each figure is the median of {options.count} operations.",
    ]
    return proved(
        "wsync",
        options,
        f"{options.count} operations",
        lambda directory: _measure(directory, options.count),
        cannot=no_rig() or ours.why_not(),
        show=lambda outcome: report.show(outcome.table()),
        write_docs=lambda outcome: report.write_section(
            "wsync", "The cost of wsync", facts, report.markdown(outcome.table())
        ),
        as_json=lambda outcome: {"ms": outcome.rows, "violations": outcome.violations},
    )


def _measure(directory: Path, count: int) -> Outcome:
    outcome = Outcome()
    with ours.Gd2raft(3, directory, keep=True) as pool:
        mounts = [_mounted_volume(pool, name) for name in OPTIONS]
        for what, work in WORK.items():
            turns = [[_ms(work, mount, n) for mount in mounts] for n in range(count)]
            plain, wsync = map(statistics.median, zip(*turns, strict=True))
            outcome.rows[what] = plain, wsync
        pool.peers[0].status()  # This drops a connection that the daemon has closed as idle.
        findings = pool.peers[0].call("GET", "/v1/health")["findings"]
    named = [each["what"] for each in findings if each["code"] == "NAMES_NOT_DURABLE"]
    if len(named) != 3 or any("/wsync" in text for text in named):
        outcome.violations.append(f"health should name only the bricks without wsync: {named}")
    return outcome


def _ms(work: Callable[[Path, int], object], mount: Path, number: int) -> float:
    began = time.monotonic()
    work(mount, number)
    return 1000 * (time.monotonic() - began)


def _mounted_volume(pool: ours.Gd2raft, name: str) -> Path:
    hosts = [peer.host for peer in pool.peers]
    bricks = fresh_bricks(hosts, name)
    for host, brick in zip(hosts, bricks, strict=True):
        image = str(host.directory / f"{name}.img")
        host.run(["truncate", "-s", "1G", image])
        host.run(command_lines.mkfs(image, arbiter=False))
        host.run(["mount", "--mkdir", "-o", f"loop,{OPTIONS[name]}", image, brick.path])
    pool.create(name, bricks)
    pool.start(name)
    (target := (host := hosts[0]).directory / f"mount-{name}").mkdir()
    host.run(
        ["glusterfs", "-s", host.address, f"--volfile-id={name}", "-l", f"{target}.log", target]
    )
    mount = host.path(str(target))
    wait_for("the mount reaches all bricks", lambda: connected_bricks(mount) == len(bricks))
    return mount
