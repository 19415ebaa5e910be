"""`./dev bench georep`: compare geo-replication with that of the real glusterd.

It measures the time to set up a session, the lag of single writes, and the cost of an idle session.
It also counts the paths that differ between the primary and the secondary.
"""

import argparse
import json
import os
import statistics
import sys
from collections.abc import Sequence

from bench.common import arguments as common
from bench.common import report
from bench.georep import measure
from bench.georep.measure import Pair
from bench.rig import namespaces, ours, theirs
from bench.rig.namespaces import RigError
from bench.rig.pool import GD2RAFT, GLUSTERD, pools
from bench.rig.waiting import NotDone

GOAL = 0.5
DIFFERENCES_SHOWN = 10
IDLE_ROWS = {
    "brick_cpu_percent": "idle brick, % of a core",
    "brick_index_mib_per_day": "idle brick, growth of its changelog index, MiB per day",
    "gsyncd_cpu_percent": "idle gsyncd on the primary, % of a core",
    "daemon_cpu_percent": "idle daemon on the primary, % of a core",
}


def main(arguments: list[str]) -> int:
    options = _parser().parse_args(arguments)
    if reason := namespaces.why_not() or ours.why_not() or theirs.why_not():
        raise NotDone(reason)
    load = os.getloadavg()[0]
    try:
        mine, other = _measure(options)
    except RigError as error:
        raise NotDone(str(error)) from error
    for pair in (mine, other):
        for line in pair.differences[:DIFFERENCES_SHOWN]:
            print(f"{pair.label}: {line}", file=sys.stderr)
    rows = table(mine, other)
    report.show(rows)
    print(conclusion(mine, other))
    if options.write_docs:
        body = f"{report.markdown(rows)}\n\n{conclusion(mine, other)}"
        report.write_section(
            "georep", "Geo-replication, against glusterd", facts(options, load), body
        )
    if options.json:
        print(json.dumps(result(mine, other) | {"load_before": load}))
    return int(bool(mine.differences or other.differences))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="bench georep", description=__doc__)
    common.output(parser)
    for name, kind, default, text in (
        ("--rounds", common.count, 3, "how many sessions each side sets up"),
        ("--writes", common.count, 30, "how many files are timed for the lag"),
        ("--image", common.count, 2048, "the size of the sharded image in MiB"),
        ("--idle", common.positive, 30.0, "seconds for which the idle sessions are measured"),
    ):
        parser.add_argument(name, type=kind, default=default, help=f"{text} (default: {default:g})")
    parser.add_argument("--keep", action="store_true", help="keep the directory with all logs")
    return parser


def _measure(options: argparse.Namespace) -> tuple[Pair, Pair]:
    with pools(GD2RAFT, GD2RAFT, GLUSTERD, GLUSTERD, keep=options.keep) as made:
        pairs = Pair(GD2RAFT, *made[:2]), Pair(f"glusterd {theirs.version()}", *made[2:])
        for number in range(options.rounds):
            for pair in pairs:
                pair.stop()
            for pair in pairs[:: -1 if number % 2 else 1]:
                print(f"set-up {number + 1}: {pair.label}", file=sys.stderr, flush=True)
                pair.set_up(number)
        print("lag, contents and idle cost", file=sys.stderr, flush=True)
        measure.lag(pairs, options.writes)
        measure.contents(pairs)
        measure.idle(pairs, options.idle)
        print("sharded image", file=sys.stderr, flush=True)
        measure.image_traffic(pairs[0], options.image)
    return pairs


def ratios(mine: Pair, other: Pair) -> dict[str, float]:
    return {
        "setup": statistics.median(mine.setup_s) / statistics.median(other.setup_s),
        "lag": statistics.median(mine.lag_s) / statistics.median(other.lag_s),
    }


def table(*pairs: Pair) -> list[list[str]]:
    def spread(values: Sequence[float]) -> str:
        return f"{statistics.median(values):.1f} ({min(values):.1f} - {max(values):.1f})"

    return [
        ["", *(pair.label for pair in pairs)],
        ["set-up until the first file has arrived, s", *(spread(p.setup_s) for p in pairs)],
        ["lag of a write, s", *(spread(p.lag_s) for p in pairs)],
        ["restarts of a stalled worker before that", *(str(p.restarts) for p in pairs)],
        ["paths that differ", *(str(len(p.differences)) for p in pairs)],
        [
            "traffic after 1 MiB of a sharded image has changed, MiB",
            *("-" if p.image_traffic_mib is None else f"{p.image_traffic_mib:.1f}" for p in pairs),
        ],
        *([title, *(f"{p.idle[key]:.2f}" for p in pairs)] for key, title in IDLE_ROWS.items()),
    ]


def conclusion(mine: Pair, other: Pair) -> str:
    setup, lag = (
        f"{value:.2f} (goal: at most {GOAL:g}, {'met' if value <= GOAL else 'MISSED'})"
        for value in ratios(mine, other).values()
    )
    return (
        "Times are medians, with the minimum and maximum in parentheses. Relative to glusterd, the "
        f"set-up time is {setup}, and the lag is {lag}. The goal for the image is at most one shard "
        f"of {measure.SHARD_MIB} MiB ({'met' if (mine.image_traffic_mib or 0) <= measure.SHARD_MIB else 'MISSED'})."
    )


def result(mine: Pair, other: Pair) -> dict[str, object]:
    return {
        "differences": len(mine.differences),
        "their_differences": len(other.differences),
        "ours_over_theirs": ratios(mine, other),
        "image_traffic_mib": mine.image_traffic_mib,
        "setup_s": {"ours": mine.setup_s, "theirs": other.setup_s},
        "lag_s": {"ours": mine.lag_s, "theirs": other.lag_s},
        "idle": {"ours": mine.idle, "theirs": other.idle},
    }


def facts(options: argparse.Namespace, load: float) -> list[str]:
    return [
        "Each side has a primary and a secondary of one peer, in network namespaces on this machine, "
        f"with real ssh and rsync. The load average before the run was {load:.2f}.",
        "Set-up runs from the first command until the commands have returned and a file that the "
        f"primary already had is complete on the secondary. The sides alternate for {options.rounds} "
        "rounds. gd2raft uses `gd2 georep invite` and `gd2 georep create`. glusterd uses "
        "`gsec_create`, `create push-pem`, `config secondary-access-mount true` (without which "
        "files arrive empty) and `start`. Its ssh login for root is prepared beforehand and not timed.",
        f"The lag runs from closing a 4 KiB file until its contents are on the secondary's brick. "
        f"Both sides write {options.writes} files at the same moments, spread over "
        f"{measure.LAG_WINDOW_S:g} s. If glusterd's worker has stalled, it is restarted beforehand.",
        "The trees are compared by contents, owners, modes and links after renames, deletes and "
        "overwrites.",
        f"The image has {options.image} MiB of random bytes. The traffic is what the secondary's "
        "interface receives and sends until the change has arrived. It is not measured for glusterd.",
        f"The idle sessions are measured for {options.idle:g} s. The bricks are the same "
        "program on both sides, so their rows show the cost of gd2raft's shorter intervals: a "
        "changelog rollover every 3 s instead of 15 s, and a check for changes every 1 s instead of 5 s.",
    ]
