"""`bench commands`: times commands side by side with the real glusterd.

This file covers create, start, set, info, stop and delete of a replica 3 volume. The other commands
are in every_command.py. With --processes, processes.py times whole processes instead.

Each side has three peers in separate network namespaces, with all bricks on the same disk. Each is
driven by its own protocol over a persistent connection: glusterd by its RPC on the Unix socket,
gd2raft by REST with a token. No command-line tool is forked. The sides take turns going first, and
every round uses a new volume on new brick directories. A command is timed from the call to the
acknowledgement. Its work is then checked on every peer and in the process table, and the benchmark
fails if it was not done.
"""

import argparse
import contextlib
import dataclasses
import http.client
import json
import os
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from bench.commands import every_command, process_report, processes
from bench.commands.rounds import GONE, PEERS, SERVING, Round
from bench.common import arguments, report
from bench.common.report import Comparison, Samples
from bench.rig import ours, theirs
from bench.rig.namespaces import why_not as why_no_rig
from bench.rig.sides import (
    Side,
)

OPERATIONS = ("create", "start", "set", "info", "stop", "delete")
# maximum ratio to glusterd's median
GOALS = {"create": 0.5, "start": 0.25, "set": 0.5, "stop": 0.1, "delete": 0.5}
IN_THE_MANUAL = (
    *OPERATIONS, "status", "status detail", "get", "peer status", "peer probe", "peer detach",
    "add-brick", "rebalance start", "remove-brick commit", "replace-brick", "reset-brick commit",
    "heal V info summary, by gluster", "quota enable", "quota limit, after a pause",
)  # fmt: skip
"""The commands that bench/RESULTS.md shows. The benchmark itself prints all of them."""
ROUNDS, ROUNDS_ALL, ROUNDS_PROCESSES = 20, 3, 9
REPEATS = 2
# Pause before a side's turn, while the kernel cleans up the other side's processes, sockets and
# directories.
TURN_S = 1.0
DISK = Path("/var/tmp")  # a real disk, unlike /tmp on many machines


def measure(
    sides: list[Side], rounds: int, progress: Callable[[str], None], kind: type[Round] = Round
) -> Samples:
    """Run one warm-up round and then `rounds` measured rounds of a `kind`, alternating sides."""
    samples = Samples()
    resting = [[set(host.processes()) for host in side.hosts] for side in sides]
    pairs = list(zip(sides, resting, strict=True))
    for number in range(rounds + 1):
        into = samples if number else Samples()
        for side, idle in pairs if number % 2 else reversed(pairs):
            time.sleep(TURN_S)
            _run_round(kind(side, into, number, idle), progress)
        progress(f"round {number} of {rounds}" if number else "warmed up")
    for side, idle in rounds * pairs:
        kind(side, samples, 0, idle).change_pool()
    return samples


def _run_round(one: Round, progress: Callable[[str], None]) -> None:
    """Run one round. glusterd 10.3 sometimes dies or refuses, and gets a retry in a new pool."""
    side, volume = one.side, one.volume
    for _ in range(REPEATS if isinstance(side, theirs.RealGlusterd) else 0):
        try:
            return one.run()
        except (RuntimeError, OSError) as error:
            progress(f"{side.label} failed, and begins the round again: {error}")
        side.__exit__()
        side.__enter__()
        one.volume, one.resting[:] = volume, [set(host.processes()) for host in side.hosts]
    return one.run()


def parser() -> argparse.ArgumentParser:
    options = argparse.ArgumentParser(
        prog="bench commands", description="Volume commands, ours against the real glusterd."
    )
    options.add_argument(
        "--all",
        action=argparse.BooleanOptionalAction,
        default=True,
        help=f"every command that both sides have; --no-all: {', '.join(OPERATIONS)}",
    )
    options.add_argument(
        "--processes",
        action="store_true",
        help="time whole processes of gd2, gluster and curl, instead of requests",
    )
    options.add_argument(
        "--rounds",
        type=int,
        default=None,
        help=f"alternating rounds [{ROUNDS_ALL}; with --no-all {ROUNDS}; "
        f"with --processes {ROUNDS_PROCESSES}]",
    )
    arguments.output(options, "put table and plot into docs/")
    options.add_argument(
        "--only",
        choices=["ours", "theirs"],
        help="one side, to look at it (no ratio, no JSON, no docs)",
    )
    options.add_argument(
        "--folder",
        dest="directory",
        type=Path,
        default=DISK,
        help=f"where all bricks and states are [{DISK}]",
    )
    return options


def main(words: list[str]) -> int:
    options = parser().parse_args(words)
    if options.rounds is None:
        of_requests = ROUNDS_ALL if options.all else ROUNDS
        options.rounds = ROUNDS_PROCESSES if options.processes else of_requests
    if options.rounds < 1:
        return _refuse("--rounds must be 1 or more")
    if options.only and (options.json or options.write_docs or options.processes):
        return _refuse(
            "--only compares nothing: it goes without --json, --write-docs and --processes"
        )
    wanted = [name for name in ("ours", "theirs") if options.only in (None, name)]
    reasons = [
        why_no_rig(),
        *(
            module.why_not()
            for module in (ours, theirs)
            if module.__name__.split(".")[-1] in wanted
        ),
    ]
    if blocked := [reason for reason in reasons if reason]:
        return _refuse("; ".join(blocked))
    try:
        return _run_processes(options) if options.processes else _run(options, wanted)
    except (RuntimeError, OSError, http.client.HTTPException) as error:
        print(f"bench commands: failed: {type(error).__name__}: {error}", file=sys.stderr)
        return 1


def _run(options: argparse.Namespace, wanted: list[str]) -> int:
    began, load = time.monotonic(), os.getloadavg()[0]
    with contextlib.ExitStack() as stack:
        sides: list[Side] = []
        if "ours" in wanted:
            sides.append(stack.enter_context(ours.Gd2raft(PEERS, options.directory)))
        if "theirs" in wanted:
            sides.append(stack.enter_context(theirs.RealGlusterd(PEERS, options.directory)))
        kind, names = _plan(options)
        samples = measure(sides, options.rounds, _progress, kind)
    measured = Comparison(samples, [side.label for side in sides], [*names, SERVING, GONE], GOALS)
    report.show(measured.table())
    if options.only:
        return 0
    print(losses(measured))
    if options.write_docs:
        write_docs(measured, _facts(options, time.monotonic() - began, load), options.all)
    if options.json:
        print(json.dumps(result(measured, names)))
    return 0


def _run_processes(options: argparse.Namespace) -> int:
    began, load = time.monotonic(), os.getloadavg()[0]
    # Otherwise each `gluster` first starts gsyncd in Python, which hides the daemons' difference.
    os.environ["GD2_WITHOUT_GSYNCD"] = "1"
    with (
        ours.Gd2raft(PEERS, options.directory) as mine,
        theirs.RealGlusterd(PEERS, options.directory) as other,
    ):
        samples = processes.measure(mine, other, options.rounds, _progress)
    process_report.show(samples)
    if options.write_docs:
        facts = _setting(options, time.monotonic() - began, load)
        process_report.write_docs(samples, other.label, facts)
    if options.json:
        print(json.dumps(process_report.result(samples)))
    return 0


def _progress(line: str) -> None:
    print(f"  {line}", file=sys.stderr, flush=True)


def _plan(options: argparse.Namespace) -> tuple[type[Round], Sequence[str]]:
    """The kind of a round, and the commands that it times."""
    if not options.all:
        return Round, OPERATIONS
    return every_command.EveryCommand, (*OPERATIONS, *every_command.NAMES)


def losses(measured: Comparison) -> str:
    """List the commands on which gd2raft is slower, the worst first."""
    lost = sorted(
        (n for n in measured.operations if measured.ratio(n) > 1), key=measured.ratio, reverse=True
    )
    named = "; ".join(f"{name} ({measured.ratio(name):.2f} x)" for name in lost)
    return f"Slower than glusterd: {named or 'nothing'}."


def write_docs(measured: Comparison, facts: list[str], is_complete: bool) -> None:
    """Write the manual's section, which has only the common commands.

    A run of the basic commands has more rounds, and must not replace the table of all commands.
    """
    if not is_complete:
        title, table = "Basic commands, against glusterd", report.markdown(measured.table())
        report.write_section("commands-basic", title, facts, table)
        return
    shown = [name for name in IN_THE_MANUAL if name in measured.operations]
    selection = dataclasses.replace(measured, operations=shown)
    report.write_docs("commands", "Commands, against glusterd", selection, facts)


SPECIAL_ROWS = (
    "For `rebalance start`, glusterd answers when its process runs, which includes a sleep of 10 s. "
    "gd2raft answers when the job is stored. Neither waits for the job to finish. "
    "`heal info summary` is the whole time of the stock command, most of which is spent in glfsheal. "
    "The quota row includes mounting the volume, which gd2raft skips if another quota command ran in the last 2 s."
)


def _setting(options: argparse.Namespace, took_s: float, load: float) -> list[str]:
    disk = report.file_system(options.directory)
    return [
        f"Each side has {PEERS} peers in network namespaces on this machine, with all files on one {disk} file system.",
        f"The sides alternate for {options.rounds} rounds after a warm-up round. The run took {took_s:.0f} s, and the load average before it was {load:.2f}.",
    ]


def _facts(options: argparse.Namespace, took_s: float, load: float) -> list[str]:
    return [
        *_setting(options, took_s, load),
        "A time runs from the request to its acknowledgement, over an open connection. glusterd is called by its RPC on the unix socket, and gd2raft by REST with a token.",
        "glusterd runs with its package's hook scripts, and its built-in sleeps are included. Both sides are idle before each command.",
        *([SPECIAL_ROWS] if options.all else []),
        "The benchmark's own output has more commands than this table.",
    ]


def result(measured: Comparison, names: Sequence[str] = OPERATIONS) -> dict[str, object]:
    """The object of --json: medians in milliseconds, and ours over theirs."""
    mine, other = (
        {name: round(measured.samples.median_ms(label, name), 3) for name in names}
        for label in measured.labels
    )
    ratios = {name: round(measured.ratio(name), 4) for name in names}
    return {"name": "commands", "ours_over_theirs": ratios, "ours_ms": mine, "theirs_ms": other}


def _refuse(reason: str) -> int:
    print(f"bench commands: can't run: {reason}", file=sys.stderr)
    return 2
