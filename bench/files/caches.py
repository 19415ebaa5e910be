"""`bench caches`: check that a client sees each change of another client within three seconds.

Two clients mount each type of volume that accepts `group read-mostly`, with its options. In each
situation, one client fills its caches and the other makes every kind of change, in a seeded order.
After a disconnection, the three seconds start when the reader has reconnected.
"""

import argparse
import contextlib
import functools
import re
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from bench import debian
from bench.common import arguments, report
from bench.common.proof import proved
from bench.files.changes import CHANGES, READERS, Trial
from bench.files.pools import OurPool, await_bricks, mounted
from bench.outage import faults, pools
from bench.outage.pools import DEADLINE_S, HOSTS
from bench.rig import namespaces, ours, theirs
from bench.rig.namespaces import Rig
from bench.rig.waiting import NotDone, wait_for

VOLUMES = {**pools.VOLUMES, "distributed": (), "sharded": ("replica", "3")}
SITUATION_S = 360.0
INODES = "network.inode-lru-limit"


def _each[T, R](work: Callable[[T], R], items: Iterable[T]) -> list[R]:
    with ThreadPoolExecutor(len(VOLUMES)) as threads:
        return list(threads.map(work, items))


class Site:
    """The pool, and each volume's mounts on the writer and on the reader."""

    def __init__(self, rig: Rig, options: argparse.Namespace) -> None:
        self.pool = pool = OurPool(rig, {v: VOLUMES[v] for v in options.volumes.split(",")})
        pool.form()
        self.mounts = {volume: self._serve(volume, options) for volume in pool.volumes}
        self.trials: dict[str, Trial] = {}

    def _serve(self, volume: str, options: argparse.Namespace) -> list[Path]:
        pool = self.pool
        needed = "defaults" if options.without_group else pool.apply_group(volume)
        if pairs := options.set.replace("=", " ").replace(",", " ").split():
            pool.manage("volume", "set", volume, *pairs)
        if volume == "sharded":
            pool.manage("volume", "set", volume, "features.shard", "on")
        pool.manage("volume", "start", volume)
        return [mounted(pool, host, volume, needed) for host in (pool.client, pool.other_client)]

    def gluster(self, verb: str, volume: str, *rest: str) -> str:
        return self.pool.gluster("volume", verb, volume, *rest).stdout

    def on_volumes(self, verb: str, *rest: str) -> str:
        return "".join(self.gluster(verb, volume, *rest) for volume in self.trials)

    def await_bricks(self, count: int) -> None:
        for volume in self.trials:
            for mount in self.mounts[volume]:
                await_bricks(mount, count)

    def fill_caches(self) -> None:
        _each(Trial.fill_caches, self.trials.values())

    def change(self, *, watched: bool = True) -> None:
        _each(functools.partial(Trial.change, watched=watched), self.trials.values())

    @contextlib.contextmanager
    def bricks_down(self) -> Iterator[None]:
        """Stop the bricks of the second peer."""
        for volume in self.trials:
            host = self.pool.peers[1]
            path = str(host.directory / "bricks" / volume)
            host.run(
                ["kill", *(str(pid) for pid, argv in host.processes().items() if path in argv)]
            )
        self.await_bricks(2)
        yield
        self.on_volumes("start", "force")
        self.await_bricks(3)


# A situation makes the changes, and yields whenever the reader is to be judged.


def _calm(site: Site) -> Iterator[None]:
    site.change()
    yield


def _small_inode_table(site: Site) -> Iterator[None]:
    site.on_volumes("set", INODES, "8")
    site.fill_caches()
    site.change()
    yield
    site.on_volumes("reset", INODES)


def _cut_off(site: Site) -> Iterator[None]:
    """Close the reader's connections at once, as the ping timeout would after 42 seconds."""
    with faults.packets_dropped(site.pool.rig, reader := site.pool.other_client):
        site.change(watched=False)
        reader.run(["ss", "--kill", "--tcp", "state", "established"])
        wait_for(
            "the reader is disconnected",
            lambda: not reader.run(["ss", "-Htn", "state", "established"]).stdout,
            DEADLINE_S,
            every=1.0,
        )
    site.await_bricks(3)
    yield


def _restart(site: Site) -> Iterator[None]:
    site.on_volumes("stop")
    site.on_volumes("start")
    site.await_bricks(3)
    site.change()
    yield


def _heal(site: Site) -> Iterator[None]:
    site.trials.pop("distributed", None)
    with site.bricks_down():
        site.change()
    yield

    def is_healed() -> bool:
        site.on_volumes("heal")
        return set(re.findall(r"entries: (\S+)", site.on_volumes("heal", "info"))) <= {"0"}

    wait_for("self-heal has finished", is_healed, DEADLINE_S, every=3.0)
    yield


def _rebalance(site: Site) -> Iterator[None]:
    """Double the bricks. This is the last situation, because the others expect three."""
    for volume in site.trials:
        bricks = [site.pool.brick(f"{volume}-2", at) for at in range(pools.PEERS)]
        site.gluster("add-brick", volume, *bricks, "force")
    site.await_bricks(6)
    site.fill_caches()
    site.on_volumes("rebalance", "start", "force")
    site.change()
    yield
    wait_for(
        "the rebalance has finished",
        lambda: "in progress" not in site.on_volumes("rebalance", "status"),
        DEADLINE_S,
        every=3.0,
    )
    yield


SITUATIONS = {
    "calm": _calm,
    "small-inode-table": _small_inode_table,
    "cut-off": _cut_off,
    "restart": _restart,
    "heal": _heal,
    "rebalance": _rebalance,
}


@dataclass
class Outcome:
    """`unseen` has the failed cases by situation and volume."""

    volumes: list[str]
    unseen: dict[str, dict[str, dict[str, str]]] = field(default_factory=dict)

    @property
    def violations(self) -> list[str]:
        return [
            f"{situation}, {volume}, {case}: {text}"
            for situation, volumes in self.unseen.items()
            for volume, cases in volumes.items()
            for case, text in sorted(cases.items())
        ]

    def table(self) -> list[list[str]]:
        rows = [
            [situation, *(str(len(found[v])) if v in found else "" for v in self.volumes)]
            for situation, found in self.unseen.items()
        ]
        return [["unseen changes", *self.volumes], *rows]


@contextlib.contextmanager
def _deadline(rig: Rig, situation: str) -> Iterator[None]:
    """Stop the machines after SITUATION_S, because nothing else ends a call on a hung mount."""
    (timer := threading.Timer(SITUATION_S, rig.close)).start()
    began = time.monotonic()
    try:
        yield
    finally:
        timer.cancel()
        timer.join()
        if time.monotonic() - began >= SITUATION_S:
            raise NotDone(f"{situation}: not done within {SITUATION_S:g} s; a mount may have hung")


def _play(site: Site, situation: str, options: argparse.Namespace) -> dict[str, dict[str, str]]:
    unseen: dict[str, dict[str, str]] = {}
    with contextlib.ExitStack() as stack:
        stack.enter_context(_deadline(site.pool.rig, situation))
        for volume, mounts in site.mounts.items():
            roots = (*mounts, site.pool.rig.directory / volume)
            writer, reader, reference = (root / situation for root in roots)
            seed = f"{options.seed} {situation} {volume}"
            trial = Trial(writer, reader, reference, options.changes.split(","), seed)
            site.trials[volume] = stack.enter_context(trial)
        _each(Trial.prepare, site.trials.values())
        site.fill_caches()
        for _ in SITUATIONS[situation](site):
            verdicts = _each(Trial.unseen, site.trials.values())
            for volume, found in zip(site.trials, verdicts, strict=True):
                unseen.setdefault(volume, {}).update(found)
    return unseen


def measure(directory: Path, options: argparse.Namespace) -> Outcome:
    outcome = Outcome(options.volumes.split(","))
    with Rig(HOSTS, directory=directory, keep=True) as rig:
        site = Site(rig, options)
        for situation in arguments.chosen(SITUATIONS, options.situations, None):
            known = len(outcome.violations)
            outcome.unseen[situation] = _play(site, situation, options)
            print(f"{situation} is done", *outcome.violations[known:], sep="\n", file=sys.stderr)
    return outcome


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(prog="bench caches", description=__doc__)
    for flag, names in (("volumes", VOLUMES), ("situations", SITUATIONS), ("changes", CHANGES)):
        made.add_argument(
            f"--{flag}",
            type=arguments.some_of(names),
            default=",".join(
                name for name in names if name != "dispersed"
            ),  # It refuses the group.
            help=f"some of {', '.join(names)}, separated by commas",
        )
    made.add_argument("--without-group", action="store_true", help="use the default options")
    made.add_argument("--set", default="", metavar="KEY=VALUE,...", help="further volume options")
    made.add_argument("--folder", dest="directory", type=arguments.directory, help="for the bricks")
    made.add_argument("--keep", action="store_true", help="keep the bricks and logs")
    arguments.seed(made, "the order of the changes")
    arguments.output(made)
    return made


def main(words: list[str]) -> int:
    options = parser().parse_args(words)
    if not (options.volumes and options.situations and options.changes):
        parser().error("name at least one volume, one situation and one change")
    cases = f"{len(options.changes.split(',')) * len(READERS)} cases"
    return proved(
        "caches",
        options,
        cases,
        lambda directory: measure(directory, options),
        cannot=namespaces.why_not() or ours.why_not(),
        show=lambda outcome: report.show(outcome.table()),
        write_docs=lambda outcome: report.write_section(
            f"caches-{debian.running()}",
            f"Changes under read-mostly on GlusterFS {theirs.version()}",
            [" ".join(__doc__.split("\n\n")[1].split()), f"Each cell covers {cases}."],
            report.markdown(outcome.table()),
            repeat=f"caches --debian {debian.running()} --seed {options.seed}",
        ),
        as_json=lambda outcome: {"unseen": outcome.unseen, "violations": outcome.violations},
    )
