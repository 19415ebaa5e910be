"""`bench refill`: times the replacement of a brick with many small files, beside an earlier release.

One pool replaces the same brick of a replica 2 volume twice. It runs the earlier release the first
time, and is upgraded for the second. The time runs from `replace-brick` until `heal --wait` returns,
which today includes the comparison of the new brick.
"""

import argparse
import os
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from bench.common import arguments, report
from bench.common.proof import proved
from bench.peers.against import environment_of
from bench.rig import machine
from bench.rig.daemon import PROGRAMS
from bench.rig.mounts import mount
from bench.rig.namespaces import Rig, why_not
from bench.rig.pool import GD2RAFT, Done, Pool

VOLUME = "small"
FILES_PER_DIRECTORY = 500
WRITERS = 4
REFILL_S = 7200.0
RATIO_MAX = 1.25


class ChangingPool(Pool):
    """A pool whose daemons and `gd2` are imported from `python_path`, if that is set."""

    command_s = REFILL_S
    python_path = ""

    def start_daemon(self, at: int) -> None:
        host = self.hosts[at]
        host.popen([*self._environment(), PROGRAMS / GD2RAFT], cwd=Path("/"))

    def gd2(self, *words: str, at: int = 0, check: bool = True) -> Done:
        return self.run(*self._environment(), PROGRAMS / "gd2", "-y", *words, at=at, check=check)

    def _environment(self) -> list[str]:
        return ["env", f"PYTHONPATH={self.python_path}"]

    def upgrade(self) -> None:
        self.python_path = ""
        for at in range(len(self.hosts)):
            self.kill_daemon(at)
        for at in range(len(self.hosts)):
            self.start_daemon(at)
            self.until_answers(at)
        self.until_connected()


@dataclass
class Outcome:
    against: str
    earlier_s: float = 0.0
    now_s: float = 0.0
    violations: list[str] = field(default_factory=list)

    def table(self) -> list[list[str]]:
        times = [f"{self.now_s:.0f} s", f"{self.earlier_s:.0f} s"]
        return [["now", self.against, "ratio"], [*times, f"{self.now_s / self.earlier_s:.2f}"]]


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench refill", description=__doc__)
    add = parser.add_argument
    add(
        "--files", type=arguments.count, default=20_000, help="files of 4 KiB (default %(default)s)"
    )
    add("--against", default="1.3.0", metavar="VERSION", help="a release (default %(default)s)")
    add("--keep", action="store_true", help="keep the logs")
    parser.set_defaults(seed=0, directory=None)
    arguments.output(parser)
    options = parser.parse_args(words)
    facts = [
        f"A replica 2 volume with {options.files:,} files of 4 KiB and default options, on two "
        "servers that share one machine.",
        f"The same pool replaces a brick once under {options.against} and once after its upgrade. "
        "Each time runs until `gd2 volume heal VOLUME --wait` returns.",
    ]
    return proved(
        "refill",
        options,
        f"{options.files} files",
        lambda directory: _measure(directory, options.files, options.against),
        cannot=why_not(),
        show=lambda outcome: report.show(outcome.table()),
        write_docs=lambda outcome: report.write_section(
            "refill", "Refilling a replaced brick", facts, report.markdown(outcome.table())
        ),
        as_json=lambda outcome: {
            "now_s": outcome.now_s,
            "earlier_s": outcome.earlier_s,
            "violations": outcome.violations,
        },
    )


def _measure(directory: Path, files: int, against: str) -> Outcome:
    outcome = Outcome(against)
    with environment_of(against) as earlier, Rig(3, directory=directory, keep=True) as rig:
        pool = ChangingPool(GD2RAFT, rig.hosts[:2], rig.hosts[2], rig)
        pool.python_path = earlier["PYTHONPATH"]
        for at, host in enumerate(pool.hosts):
            machine.furnish(host)
            pool.start_daemon(at)
        pool.assemble(2)
        pool.volume(VOLUME)
        _fill(pool, files)
        outcome.earlier_s = _refill(pool, VOLUME, "second", files, outcome.violations)
        pool.upgrade()
        outcome.now_s = _refill(pool, "second", "third", files, outcome.violations)
    if outcome.now_s > RATIO_MAX * outcome.earlier_s:
        outcome.violations.append(f"the refill takes more than {RATIO_MAX} times as long")
    return outcome


def _fill(pool: Pool, files: int) -> None:
    target = pool.client.directory / VOLUME
    root = mount(pool.client, f"{pool.hosts[0].name}:/{VOLUME}", target)

    def write_directory(first: int) -> None:
        (root / str(first)).mkdir()
        for number in range(first, min(files, first + FILES_PER_DIRECTORY)):
            (root / f"{first}/{number}").write_bytes(os.urandom(4096))

    with ThreadPoolExecutor(WRITERS) as threads:
        list(threads.map(write_directory, range(0, files, FILES_PER_DIRECTORY)))
    pool.client.run(["umount", target])
    pool.gd2("volume", "heal", VOLUME, "--wait")


def _refill(pool: Pool, old: str, new: str, files: int, violations: list[str]) -> float:
    began = time.monotonic()
    bricks = pool.brick(old, 1), pool.brick(new, 1)
    pool.gd2("volume", "replace-brick", VOLUME, *bricks, "commit", "force")
    pool.gd2("volume", "heal", VOLUME, "--wait")
    seconds = time.monotonic() - began
    print(f"bench refill: brick {new} took {seconds:.0f} s", flush=True)
    brick = pool.hosts[1].path(f"{machine.BRICKS}/{new}")
    filled = sum(file.stat().st_size == 4096 for file in brick.glob("[0-9]*/*"))
    if filled != files:
        violations.append(f"brick {new} has {filled} of {files} files")
    return seconds
