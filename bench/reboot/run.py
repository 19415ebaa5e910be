"""`./dev bench reboot`: reboot every peer of a replicated volume in turn while a client writes.

It runs on gd2raft and on the real glusterd, with pools of two and of three peers. It reports the
failed or lost writes, and the longest time that one write took.
"""

import argparse
import itertools
import json
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.common import arguments as common
from bench.common import report
from bench.reboot.pools import VOLUME, Gd2raftPool, GlusterdPool, RebootablePool
from bench.rig import namespaces, ours, theirs
from bench.rig.namespaces import Rig, RigError
from bench.rig.waiting import NotDone, wait_for
from bench.rig.writer import Block, Writer, failures, lost

GOAL = 1.5
FLOOR_S = 1.0
"""A shorter write counts as this long in the ratio, because such pauses do not matter to clients."""
INTERVAL_S = 0.1
FINISH_S = 120.0
BLOCK_BYTES = 4096
WARM_UP_WRITES = 10
ERRORS_SHOWN = 5


class Roll(NamedTuple):
    """One rolling reboot. `longest_s` and `took_s` have one value for each rebooted peer."""

    label: str
    peers: int
    writes: int
    errors: list[str]
    longest_s: list[float]
    took_s: list[float]


def main(arguments: list[str]) -> int:
    options = _parser().parse_args(arguments)
    if reason := namespaces.why_not() or ours.why_not() or theirs.why_not():
        raise NotDone(reason)
    mine: list[Roll] = []
    other: list[Roll] = []
    sides: list[tuple[Callable[[Rig], RebootablePool], list[Roll]]] = [
        (lambda rig: Gd2raftPool(rig, plain=options.plain), mine),
        (GlusterdPool, other),
    ]
    for size in options.peers:
        for make, rolls in sides:
            rolls.append(roll(make, size, options.down, keep=options.keep))
        sides.reverse()
    rows = table([r for pair in zip(mine, other, strict=True) for r in pair])
    report.show(rows)
    print(conclusion(mine, other))
    if options.write_docs:
        body = f"{report.markdown(rows)}\n\n{conclusion(mine, other)}"
        report.write_section("reboot", "A rolling reboot", _facts(options), body)
    if options.json:
        print(json.dumps(result(mine, other)))
    return int(any(r.errors for r in mine))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="bench reboot", description=__doc__)
    common.output(parser)
    parser.add_argument(
        "--peers", type=int, nargs="+", choices=(2, 3), default=[2, 3], help="the pool sizes"
    )
    parser.add_argument(
        "--down", type=common.positive, default=3.0, help="seconds that a peer is off (default: 3)"
    )
    parser.add_argument("--plain", action="store_true", help="reboot without maintenance mode")
    parser.add_argument("--keep", action="store_true", help="keep the directories with all logs")
    return parser


def roll(make: Callable[[Rig], RebootablePool], size: int, down_s: float, *, keep: bool) -> Roll:
    """Reboot each peer once, then compare a new mount and every brick with what was written."""
    try:
        with Rig(size + 1, keep=keep) as rig:
            pool = make(rig)
            print(f"{pool.label}, {size} peers, in {rig.directory}", file=sys.stderr, flush=True)
            pool.form()
            pool.volume(VOLUME)
            writer = Writer(_rounds(pool.new_mount("mount")), BLOCK_BYTES, INTERVAL_S)
            writer.start()
            try:
                longest_s, took_s = _reboot_all(pool, writer, down_s)
            finally:
                _finish(writer)
            copies = [*map(pool.brick_directory, pool.peers), pool.new_mount("check")]
            errors = failures(writer.writes)
            for copy in copies:
                errors += lost(writer.writes, copy)
    except RigError as error:
        raise NotDone(str(error)) from error
    for line in errors[:ERRORS_SHOWN]:
        print(f"{pool.label}: {line}", file=sys.stderr)
    return Roll(pool.label, size, len(writer.writes), errors, longest_s, took_s)


def _rounds(mount: Path) -> Iterator[list[Block]]:
    """Alternately append to a file that stays open, and create a new file."""
    for number in itertools.count():
        appended = Block(str(mount / "journal"), number * BLOCK_BYTES)
        yield [appended, Block(str(mount / f"file{number}"), stays_open=False)]


def _finish(writer: Writer) -> None:
    writer.stop.set()
    writer.join(FINISH_S)
    if writer.is_alive():
        raise NotDone(f"a write has not returned after {FINISH_S:g} s")


def _reboot_all(
    pool: RebootablePool, writer: Writer, down_s: float
) -> tuple[list[float], list[float]]:
    def wait_for_writes(count: int) -> None:
        wanted = len(writer.writes) + count
        wait_for("the client writes", lambda: len(writer.writes) >= wanted, 120.0, every=0.05)

    longest_s, took_s = [], []
    wait_for_writes(WARM_UP_WRITES)
    for at in range(len(pool.peers)):
        first, began = len(writer.writes), time.monotonic()
        pool.reboot_cleanly(at, down_s)
        took_s.append(time.monotonic() - began)
        wait_for_writes(1)  # The write in progress belongs to this reboot.
        longest_s.append(max(write.took_s for write in writer.writes[first:]))
    return longest_s, took_s


def longest(rolls: Sequence[Roll]) -> float:
    return max(seconds for r in rolls for seconds in r.longest_s)


def ratio(mine: Sequence[Roll], other: Sequence[Roll]) -> float:
    """Return the worst ratio of any pool size, so that one outlier of glusterd hides nothing."""
    pairs = zip(mine, other, strict=True)
    return max(max(FLOOR_S, *a.longest_s) / max(FLOOR_S, *b.longest_s) for a, b in pairs)


def table(rolls: Sequence[Roll]) -> list[list[str]]:
    def spread(values: list[float], digits: int) -> str:
        middle, low, high = statistics.median(values), min(values), max(values)
        return f"{middle:.{digits}f} ({low:.{digits}f} - {high:.{digits}f})"

    heading = ["", "peers", "writes", "errors", "longest write per reboot, s", "time per peer, s"]
    rows = [
        [
            r.label,
            *map(str, (r.peers, r.writes, len(r.errors))),
            spread(r.longest_s, 2),
            spread(r.took_s, 1),
        ]
        for r in rolls
    ]
    return [heading, *rows]


def conclusion(mine: Sequence[Roll], other: Sequence[Roll]) -> str:
    value = ratio(mine, other)
    return (
        "Times are medians, with the minimum and maximum in parentheses. The longest write took "
        f"{longest(mine):.2f} s with gd2raft and {longest(other):.2f} s with glusterd. Counting a "
        f"write of under {FLOOR_S:g} s as {FLOOR_S:g} s, the worst ratio of a pool size is {value:.2f} (goal: at most "
        f"{GOAL:g}, {'met' if value <= GOAL else 'MISSED'})."
    )


def result(mine: Sequence[Roll], other: Sequence[Roll]) -> dict[str, object]:
    return {
        "errors": sum(len(r.errors) for r in mine),
        "their_errors": sum(len(r.errors) for r in other),
        "ours_over_theirs": {"longest_write": ratio(mine, other)},
        "longest_write_s": {"ours": longest(mine), "theirs": longest(other)},
        "rolls": [r._asdict() | {"errors": len(r.errors)} for r in (*mine, *other)],
    }


def _facts(options: argparse.Namespace) -> list[str]:
    how = "`gd2 peer ok-to-stop`" if options.plain else "`gd2 peer maintenance`"
    return [
        "Each peer has one brick of a replicated volume. A client on another machine appends to an "
        "open file and creates new files, with an fsync after each write.",
        f"gd2raft uses {how}. With glusterd, the benchmark starts self-heal and waits until `heal "
        "info` is empty and the client has reconnected.",
        "Machines are network namespaces. A reboot stops the processes as the systemd units do, "
        f"unplugs the network for {options.down:g} s, and starts the daemon again.",
        "An error is a failed write, or an acknowledged write that a brick or a new mount lacks.",
    ]
