"""`bench moves`: counts the files that a rebalance of an idle volume harms, under both daemons.

Each directory has one file. The rebalance processes of all peers then work in the same directory at
the same time, which is when they disturb each other.
"""

from __future__ import annotations

import argparse
import stat
import xml.etree.ElementTree as ET
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from bench import debian
from bench.common import arguments, report
from bench.common.proof import proved
from bench.georep.sites import GD2RAFT, GLUSTERD
from bench.integrity.pool import PEERS, Pool, pools
from bench.integrity.run import PACKAGES
from bench.integrity.volume_types import TYPES
from bench.rig import namespaces, theirs
from bench.rig.sides import NotDone, wait_for

KIND = TYPES["replica3"]
MODE = 0o644
REBALANCE_S = 1800.0
INTACT = "intact"
HARMS = UNREACHABLE, WRONG_MODE, WRONG_BYTES = "cannot be opened", "wrong mode", "wrong bytes"


@dataclass
class Outcome:
    """`rounds` has each daemon's counts of files, by their condition."""

    rounds: dict[str, list[Counter[str]]] = field(default_factory=dict)

    @property
    def violations(self) -> list[str]:
        ours, others = (
            sum(counts[harm] for counts in self.rounds[daemon] for harm in HARMS)
            for daemon in (GD2RAFT, GLUSTERD)
        )
        return [f"gd2raft harmed {ours} files, and glusterd {others}"] * (ours > others)

    def table(self) -> list[list[str]]:
        return [["files in each round", *HARMS]] + [
            [daemon, *(", ".join(str(counts[harm]) for counts in rounds) for harm in HARMS)]
            for daemon, rounds in self.rounds.items()
        ]


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench moves", description=__doc__)
    add = parser.add_argument
    add("--files", type=arguments.count, default=1000, help="in each round (default %(default)s)")
    add("--rounds", type=arguments.count, default=6, help="for each daemon (default %(default)s)")
    add("--keep", action="store_true", help="keep the logs")
    parser.set_defaults(seed=0, directory=None)
    debian.add_option(parser)
    arguments.output(parser)
    options = parser.parse_args(words)
    debian.restart_in(options.debian, ["moves", *words], PACKAGES)
    return proved(
        "moves",
        options,
        f"{options.rounds} rounds",
        lambda directory: _measure(directory, options.rounds, options.files),
        cannot=namespaces.why_not(),
        show=lambda outcome: report.show(outcome.table()),
        write_docs=lambda outcome: _write_docs(outcome, options.files),
        as_json=lambda outcome: {"rounds": outcome.rounds, "violations": outcome.violations},
    )


def _write_docs(outcome: Outcome, files: int) -> None:
    facts = [
        f"GlusterFS {theirs.version()}. The daemons take turns, and each round has a new pool.",
        f"A replica 3 volume with {files:,} directories of one file each gets a second set, and is "
        "rebalanced while no client is mounted. A new mount then opens each file by its name.",
        "A file counts under the wrong mode only if its bytes are right after `chmod`. A run fails "
        "if gd2raft harms more files in total than glusterd.",
    ]
    title = "A rebalance under both daemons"
    report.write_section("moves", title, facts, report.markdown(outcome.table()))


def _measure(directory: Path, rounds: int, files: int) -> Outcome:
    outcome = Outcome()
    for daemon in (GD2RAFT, GLUSTERD) * rounds:
        with pools(directory, [PEERS], "xfs", daemon) as (pool,):
            counts = _round(pool, [f"d{number}/f{number}" for number in range(files)])
        print(f"{daemon}: {dict(counts)}", flush=True)
        outcome.rounds.setdefault(daemon, []).append(counts)
    return outcome


def _round(pool: Pool, names: list[str]) -> Counter[str]:
    pool.create(KIND, sets=1)
    mount = pool.fresh_mount(KIND.name)
    for name in names:
        file = pool.client.path(mount) / name
        file.parent.mkdir()
        file.write_text(name)
        file.chmod(MODE)
    pool.clients.unmount(mount)
    _grow(pool)
    return Counter(_conditions(pool, names))


def _grow(pool: Pool) -> None:
    added = pool.new_bricks(KIND.name, range(KIND.width, 2 * KIND.width))
    pool.gluster("volume", "add-brick", KIND.name, *added, "force")
    wait_for("the new bricks are online", lambda: not pool.problems(KIND.name), every=1.0)
    command = ("volume", "rebalance", KIND.name)
    pool.gluster(*command, "start")

    def is_completed() -> bool:
        nodes = ET.fromstring(pool.gluster("--xml", *command, "status").stdout).iter("node")
        if "failed" in (statuses := {node.findtext("statusStr") for node in nodes}):
            raise NotDone(f"the rebalance has failed under {pool.daemon}")
        return statuses == {"completed"}

    wait_for("the rebalance is completed", is_completed, REBALANCE_S, every=2.0)


def _conditions(pool: Pool, names: list[str]) -> list[str]:
    mount = pool.fresh_mount(KIND.name)
    pool.clients.until_connected(mount)
    return [condition(pool.client.path(mount) / name, name.encode()) for name in names]


def condition(file: Path, contents: bytes) -> str:
    """Judge a file. A wrong mode is corrected first, because clients misread a file with mode 1000."""
    try:
        if has_wrong_mode := stat.S_IMODE(file.stat().st_mode) != MODE:
            file.chmod(MODE)
        if file.read_bytes() != contents:
            return WRONG_BYTES
    except OSError:
        return UNREACHABLE
    return WRONG_MODE if has_wrong_mode else INTACT
