"""`bench share`: fails the servers of an SMB share under load, and compares it with a plain Samba.

Three Debian 13 machines with systemd serve a replica 3 volume. Linux's CIFS client writes files
through the floating address, and four other clients compete for one file through all servers.
"""

import argparse
import statistics
import sys
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from bench.common import arguments, report
from bench.common.proof import proved
from bench.rig.waiting import NotDone
from bench.share import machines
from bench.share.load import Contenders, KernelClient
from bench.share.machines import Machine
from bench.share.office import FLOATING, Office, office
from gd2raft.features.share.files import MOUNTS, UNCACHED

LARGE_MIB, SMALL_FILES, LISTED_FILES = 128, 50, 1000
OURS, PLAIN, CACHING = "share", "plain Samba", "plain Samba on a mount with caches"
MOUNT_OPTIONS: dict[str, tuple[str, ...]] = {PLAIN: UNCACHED, CACHING: ()}


def _maintenance(site: Office, server: Machine, client: KernelClient) -> None:
    server.run(f"gd2 -y peer maintenance {server.name} enter")
    server.shut_down()
    client.await_writes()
    server.power_on()
    server.await_boot()
    server.run(f"gd2 peer maintenance {server.name} exit --wait")
    site.settle()


def _reboot(site: Office, server: Machine, client: KernelClient) -> None:
    server.shut_down()
    client.await_writes()
    site.restart(server)


def _power_loss(site: Office, server: Machine, client: KernelClient) -> None:
    server.cut_power()
    client.await_writes()
    site.restart(server)


EVENTS: dict[str, Callable[[Office, Machine, KernelClient], None]] = {
    "reboot in maintenance": _maintenance,
    "reboot": _reboot,
    "loss of power": _power_loss,
}


@dataclass
class Outcome:
    """`pauses_s` has one sample for each round of an event, and the rates one for each turn."""

    acknowledged: int = 0
    lost: int = 0
    double_opens: int = 0
    pauses_s: dict[str, list[float]] = field(default_factory=dict)
    mib_per_s: dict[str, list[float]] = field(default_factory=dict)
    files_per_s: dict[str, list[float]] = field(default_factory=dict)
    listings_s: dict[str, list[float]] = field(default_factory=dict)
    crowded_files_per_s: dict[str, list[float]] = field(default_factory=dict)

    @property
    def violations(self) -> list[str]:
        counts = {"writes were lost": self.lost, "opens were granted twice": self.double_opens}
        return [f"{count} {what}" for what, count in counts.items() if count]

    def table(self) -> list[list[str]]:
        groups = {
            "longest pause in s": self.pauses_s,
            "MiB/s of a large file": self.mib_per_s,
            "small files per s": self.files_per_s,
            f"small files per s among {LISTED_FILES} others": self.crowded_files_per_s,
            f"s to list {LISTED_FILES} files": self.listings_s,
        }
        return [
            ["measure", "median", "range"],
            *(
                [f"{unit}, {name}", f"{statistics.median(v):.1f}", f"{min(v):.1f} to {max(v):.1f}"]
                for unit, samples in groups.items()
                for name, v in samples.items()
            ),
            [f"lost of {self.acknowledged} acknowledged writes", str(self.lost), ""],
            ["exclusive opens granted twice", str(self.double_opens), ""],
        ]

    def as_json(self) -> dict[str, object]:
        rates = {
            "throughput": self.mib_per_s,
            "small_files": self.files_per_s,
            "crowded_files": self.crowded_files_per_s,
        }
        return {
            "acknowledged": self.acknowledged,
            "lost": self.lost,
            "double_opens": self.double_opens,
            "reboot_pause_s": max(self.pauses_s["reboot"] + self.pauses_s["reboot in maintenance"]),
            "power_loss_pause_s": max(self.pauses_s["loss of power"]),
            "ours_over_theirs": {
                name: statistics.median(samples[OURS]) / statistics.median(samples[PLAIN])
                for name, samples in rates.items()
            },
            "samples": {"pauses_s": self.pauses_s, "listings_s": self.listings_s, **rates},
        }


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench share", description=__doc__)
    parser.add_argument(
        "--rounds", type=arguments.count, default=2, help="of each failure (default %(default)s)"
    )
    parser.add_argument(
        "--turns", type=arguments.count, default=5, help="of each copy (default %(default)s)"
    )
    parser.add_argument("--keep", action="store_true", help="keep the logs")
    parser.set_defaults(seed=0, directory=None)
    arguments.output(parser)
    options = parser.parse_args(words)
    facts = [
        "Three Debian 13 containers with systemd serve a replica 3 volume on btrfs in memory. The "
        "server that fails has the address and the cluster lock. A loss of power keeps the page cache.",
        "A pause is the longest gap between two files that Linux 6.1's CIFS client has synced, "
        "until the server is back. Four other clients compete for one exclusive file. "
        f"Rounds of each failure: {options.rounds}.",
        f"smbclient puts and gets a file of {LARGE_MIB} MiB, and {SMALL_FILES} files of 4 KiB. The "
        f"sides take {options.turns} turns. The plain Samba has no CTDB. It runs on a machine "
        "without a brick, and mounts the same volume without caches too. It has no streams, and lets "
        "the bricks search for names, which ignores the case of ASCII letters only.",
    ]
    return proved(
        "share",
        options,
        f"{options.rounds} rounds",
        lambda directory: _measure(directory, options.rounds, options.turns),
        cannot=machines.why_not(),
        show=lambda outcome: report.show(outcome.table()),
        write_docs=lambda outcome: report.write_section(
            "share",
            "SMB shares",
            facts,
            report.markdown(outcome.table()),
            repeat=f"share --rounds {options.rounds} --turns {options.turns}",
        ),
        as_json=Outcome.as_json,
    )


def _measure(directory: Path, rounds: int, turns: int) -> Outcome:
    outcome = Outcome()
    with office(directory=directory) as site:
        site.share()
        site.settle()
        _compare_speed(site, turns, outcome)
        site.spare.cut_power()
        _fail_servers(site, rounds, outcome)
    return outcome


def _fail_servers(site: Office, rounds: int, outcome: Outcome) -> None:
    with KernelClient(site).running() as client, Contenders(site).running() as contenders:
        for name in [*EVENTS] * rounds:
            server = site.busiest()
            pause_s = client.longest_pause_s(lambda: EVENTS[name](site, server, client))  # noqa: B023
            outcome.pauses_s.setdefault(name, []).append(pause_s)
            print(f"{name}: {pause_s:.1f} s", file=sys.stderr, flush=True)
            contenders.await_appends()
    outcome.acknowledged = len(client.written()) + len(contenders.appends())
    outcome.lost = len(client.lost()) + len(contenders.lost())
    outcome.double_opens = contenders.double_opens()


def _compare_speed(site: Office, turns: int, outcome: Outcome) -> None:
    site.client.run(
        f"cd /exchange && head -c {LARGE_MIB}M /dev/urandom > large"
        f" && head -c {4 * SMALL_FILES}K large | split -b 4K - small"
    )
    names = sorted(path.name for path in site.client.exchange.glob("small*"))
    site.run(
        f"set -e; for each in {MOUNTS}/data/{{office,plain}}/many; do mkdir -p -m 777 $each;"
        f"for n in $(seq {LISTED_FILES}); do : > $each/listed$n; done; done"
    )
    sides = deque((OURS, PLAIN, CACHING))
    for _ in range(turns):
        for side in sides:
            at = FLOATING if side == OURS else site.plain_samba(MOUNT_OPTIONS[side]).address
            site.opens(at)  # The first connection to a Samba is slower.
            outcome.mib_per_s.setdefault(side, []).append(
                2 * LARGE_MIB / _copy_s(site, at, ["large"])
            )
            outcome.files_per_s.setdefault(side, []).append(
                2 * len(names) / _copy_s(site, at, names)
            )
            outcome.crowded_files_per_s.setdefault(side, []).append(
                2 * len(names) / _copy_s(site, at, names, "/many")
            )
            outcome.listings_s.setdefault(side, []).append(_list_s(site, at))
        sides.rotate()  # The bricks may still be busy with the previous side's files.


def _list_s(site: Office, at: str) -> float:
    began = time.monotonic()
    if (output := site.smbclient("timeout 170; ls many/*", at).stdout).count(
        "listed"
    ) != LISTED_FILES:
        raise NotDone(f"{at} did not list all files: {output[-1000:]}")
    return time.monotonic() - began


def _copy_s(site: Office, at: str, names: list[str], directory: str = "/") -> float:
    """Return the seconds that it takes to put the files on a share and to get them back."""
    copies = [*(f"put {name}" for name in names), *(f"get {name} back-{name}" for name in names)]
    began = time.monotonic()
    done = site.smbclient("; ".join((f"cd {directory}", *copies)), at)
    seconds = time.monotonic() - began
    site.smbclient("; ".join(f"del {directory.rstrip('/')}/{name}" for name in names), at)
    for name in names:
        sent, back = site.client.exchange / name, site.client.exchange / f"back-{name}"
        if not back.exists() or back.read_bytes() != sent.read_bytes():
            raise NotDone(f"{name} did not come back from {at}: {done.stdout[-1000:]}")
        back.unlink()
    return seconds
