"""`bench peers --peers N`: a pool of N real daemons on this machine, and what it costs to be so
many.

The daemons are whole ones, forked from a zygote (crowd/crowd.py), joined over the peer RPC, many by one
request. Each experiment prints its main results at once, and --write-docs stores all of them in
bench/results. Bricks are real ones. With --glusterd it is the opponent's pool instead
(rivals.py).
"""

import argparse
import contextlib
import datetime
import http.client
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

from bench.common import arguments, report
from bench.common.ending import ended_by_signals
from bench.crowd import crowd, traces
from bench.peers import against, peers_report, rivals, sizes, wide, wide_sizes
from bench.peers.experiments import ALWAYS, BEHIND, EXPERIMENTS, USUAL, Experiments, ours
from bench.peers.rivals import Rivals
from bench.peers.wide_rivals import WideRivals
from bench.rig.waiting import NotDone
from gd2raft.timeouts import MULTIPLIER_MAX

CELL_CHARS = 80


def refusal(options: argparse.Namespace) -> str | None:
    """Return why this cannot be measured here."""
    if options.glusterd:
        return rivals.why_not(options.peers)
    no_room = wide.why_not(options.peers) if options.wide and not options.unstarted else None
    return crowd.why_not(options.peers, options.per_process) or no_room


def measured(options: argparse.Namespace) -> dict[str, Any] | None:
    """Return the results, with "failed" if the run ended early, or None if it never started."""
    experiments: Experiments | Rivals | None = None
    failed = {}
    try:
        with contextlib.ExitStack() as stack:
            directory = stack.enter_context(
                tempfile.TemporaryDirectory(prefix="gd2-peers-", dir=options.directory)
            )
            limits = rivals.limits if options.glusterd else crowd.limits
            stack.enter_context(traces.noted(Path(directory), limits(options.peers)))
            experiments = (
                (WideRivals if options.wide else Rivals)(options, Path(directory))
                if options.glusterd
                else (wide.wide if options.wide else ours)(stack, options, Path(directory))
            )
            try:
                experiments.run()
            except NotDone:
                if isinstance(experiments, Experiments) and (
                    words := experiments.crowd.last_words()
                ):
                    print("\n".join(("the daemons' last warnings:", *words)), file=sys.stderr)
                raise
    except (NotDone, OSError, http.client.HTTPException) as error:
        print(f"bench peers: {error}", file=sys.stderr)
        failed = {"failed": str(error) or type(error).__name__}
    if experiments is None:
        return None
    date = f"{datetime.datetime.now(datetime.UTC).date()}"
    return (
        experiments.found
        | failed
        | {"left_out": left_out(options)}
        | {"commit": report.commit(), "date": date, "machine": report.machine()}
    )


def left_out(options: argparse.Namespace) -> list[str]:
    """Return the experiments that --only and --skip exclude."""
    chosen = arguments.chosen(EXPERIMENTS, options.only, options.skip, ALWAYS)
    return [name for name in EXPERIMENTS if name not in chosen]


def would_lose_results(options: argparse.Namespace) -> bool:
    """Return whether the run lacks an experiment that the published run of this size has."""
    name = "glusterd" if options.glusterd else "peers"
    kept = peers_report.result_path(name, options.peers, left_out(options))
    return kept.exists() and bool(
        {*left_out(options)} - {*json.loads(kept.read_text()).get("left_out", ())}
    )


def in_a_cell(text: str) -> str:
    """Shorten a value for a table cell. A failure was already printed in full."""
    line = " ".join(text.split())
    return line if len(line) <= CELL_CHARS else f"{line[:CELL_CHARS]} ..."


def raw_rows(found: dict[str, Any]) -> list[list[str]]:
    rows = [["what", str(found["peers"])]]
    for name, value in found.items():
        rows.append([name, f"{value:.4g}" if isinstance(value, float) else in_a_cell(str(value))])
    return rows


def pool_sizes(text: str) -> list[int]:
    return sorted({int(size) for size in text.split(",")})


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="bench peers", description="A pool of many real daemons on this machine."
    )
    parser.add_argument(
        "--peers",
        type=pool_sizes,
        help=f"how many, or sizes to compare, such as 10,1000 (default: 30, or {against.FULL_PEERS} with --against)",
    )
    parser.add_argument(
        "--against",
        metavar="COMMIT",
        help="compare with an earlier commit or release; `--only form` and `--only rest` are quicker",
    )
    parser.add_argument(
        "--quick",
        action="store_true",
        help=f"with --against: use {against.QUICK_PEERS} peers, to finish in under ten minutes",
    )
    parser.add_argument(
        "--glusterd",
        action="store_true",
        help="the opponent: real glusterds, each in its own network namespace (needs root)",
    )
    parser.add_argument(
        "--wide",
        action="store_true",
        help="give every peer a brick of one replica 3 volume",
    )
    parser.add_argument(
        "--unstarted",
        action="store_true",
        help="with --wide: only create, inspect, change and delete the volume",
    )
    parser.add_argument(
        "--timeout-multiplier",
        type=int,
        choices=range(1, MULTIPLIER_MAX + 1),
        metavar="N",
        default=1,
        help="with --wide: the daemons' setting timeoutmultiplier (default: %(default)s)",
    )
    parser.add_argument(
        "--rest-seconds",
        type=arguments.count,
        default=60,
        help="with --wide: how long the idle pool is measured (default: %(default)s)",
    )
    parser.add_argument(
        "--per-process",
        type=arguments.count,
        default=1,
        help="daemons that share a process, where memory is short; then nobody is killed",
    )
    some = arguments.some_of(EXPERIMENTS)
    parser.add_argument(
        "--only",
        type=some,
        help=f"these, with commas between: {', '.join(EXPERIMENTS)} (start and form always run; "
        f"default: {USUAL})",
    )
    parser.add_argument("--skip", type=some, help="run all experiments but these")
    parser.add_argument("--all", action="store_true", help="run all experiments")
    parser.add_argument(
        "--behind",
        type=arguments.count,
        default=BEHIND,
        help="changes that a peer misses (default: %(default)s)",
    )
    parser.add_argument(
        "--seed", type=int, default=1, help="decides who is killed (default: %(default)s)"
    )
    parser.add_argument(
        "--folder",
        dest="directory",
        type=Path,
        default=None,
        help="where the daemons' directories go (default: the system's for temporary files, "
        "or /dev/shm with --wide)",
    )
    arguments.output(parser, "store the results in bench/results, and write the table and the plot")
    options = parser.parse_args(words)
    is_comparable = options.only is None or options.only in against.ONLY_ROWS
    if options.against and (options.glusterd or options.skip or not is_comparable):
        parser.error(
            "--against cannot be combined with --glusterd, --skip or any --only but form or rest"
        )
    if options.quick and not options.against:
        parser.error("--quick requires --against")
    if options.peers is None:
        compared = against.QUICK_PEERS if options.quick else against.FULL_PEERS
        options.peers = [compared if options.against else 30]
    wanted, options.peers = options.peers, options.peers[-1]
    if len(wanted) > 1 and (options.against or options.glusterd):
        parser.error("--against and --glusterd take a single size")
    others = options.against, options.only, options.skip, options.per_process > 1
    if options.wide and any(others):
        parser.error("--wide takes no option that selects another run")
    if options.timeout_multiplier > 1 and (not options.wide or options.glusterd):
        parser.error("--timeout-multiplier needs --wide, and does not apply to glusterd")
    if options.wide:
        options.directory = options.directory or wide.IN_MEMORY
    if options.unstarted and (not options.wide or options.glusterd or len(wanted) > 1):
        parser.error("--unstarted needs --wide and a single size, and does not run glusterd")
    if options.wide and options.write_docs and len(wanted) < 2 and not options.unstarted:
        parser.error("--wide --write-docs needs two sizes, such as 30,300")
    if wanted[0] < 3:
        parser.error("--peers: 3 or more")
    only, skip = ({*(words or "").split(",")} - {""} for words in (options.only, options.skip))
    if only and only <= skip:
        parser.error("--skip leaves nothing of --only")
    if options.all and (
        options.only is not None or options.skip or options.against or options.wide
    ):
        parser.error("--all takes no option that selects other experiments")
    has_own_experiments = options.against or options.wide or options.glusterd
    if options.only is None and not (options.all or options.skip or has_own_experiments):
        options.only = USUAL
    each = (argparse.Namespace(**vars(options) | {"peers": size}) for size in wanted)
    replaces = options.write_docs and not (options.against or options.wide)
    if replaces and any(map(would_lose_results, each)):
        parser.error(
            "--write-docs would replace published results with fewer "
            "experiments; use the command under their table, or make whole runs with --all"
        )
    if reason := refusal(options):
        print(f"bench peers: {reason}", file=sys.stderr)
        return 2
    with ended_by_signals():
        if options.against:
            return against.compare(options)
        if len(wanted) > 1 and options.wide:
            return wide_sizes.compare(wanted, options)
        if len(wanted) > 1:
            return sizes.compare(wanted, options)
        found = measured(options)
    if found is None:
        return 1
    report.show(raw_rows(found) if options.wide else peers_report.table([found]))
    if options.write_docs and "failed" in found:
        print(
            "bench peers: nothing is written into docs/, since it did not come to its end",
            file=sys.stderr,
        )
    elif options.write_docs:
        (wide_sizes.write_unstarted if options.unstarted else peers_report.keep)(found)
    if options.json:
        print(json.dumps(found))
    return 1 if "failed" in found else 0
