"""`bench size`: measures how the work on a volume grows with the number of its files.

The exit code is 1 only if an operation has a wrong result. A missed goal is shown in the table.
"""

import argparse
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from bench.common import arguments, report
from bench.common.proof import proved
from bench.rig import ours, theirs
from bench.rig.namespaces import why_not as no_rig
from bench.size import growth, interruptions, refill, volume

GROWTH_GOAL, PROBLEM_GOAL, EXAMINED_GOAL, REPEATED_GOAL = 1.3, 100, 1999, 0.1
REFILL_GOAL, P99_GOAL = 0.5, 1.5
OPERATIONS = {
    "check": "a quick check of sound files",
    "compare": "the comparison of `reset-brick commit force`",
    "repair": "a check and a repair, with a wrong mode on one file in fifty",
    "health": "ten health requests in ten seconds, with half of the files pending",
}


@dataclass
class Outcome:
    """`rows` and `facts` are published, and `figures` is the output of --json."""

    rows: list[list[str]] = field(default_factory=lambda: [["what", "measured", "result", "goal"]])
    facts: list[str] = field(default_factory=list)
    figures: dict[str, object] = field(default_factory=dict)
    violations: list[str] = field(default_factory=list)

    def add(self, what: str, measured: str, result: float, goal: float) -> None:
        verdict = f"at most {goal:g}: {'met' if result <= goal else 'missed'}"
        self.rows.append([what, measured, f"{round(result, 2):g}", verdict])


def _growth(options: argparse.Namespace, directory: Path, outcome: Outcome) -> None:
    spent, (few, many) = [], options.files
    for number, count in enumerate(options.files):
        with volume.filled(directory / f"growth{number}", count) as filled:
            spent.append(growth.measure(filled, options.seed))
    small, large = ({**each, "repair": each["find"] + each["repair"]} for each in spent)
    ratios = {name: (large[name] / many) / (small[name] / few) for name in OPERATIONS}
    for name, what in OPERATIONS.items():
        measured = f"{small[name]:.1f} and {large[name]:.1f} s"
        outcome.add(f"growth of {what}", measured, ratios[name], GROWTH_GOAL)
    sound_s, costs = large["check"] / many, {}
    for name, total_s in (
        ("check", large["find"] - large["check"]),
        ("repair", spent[1]["repair"]),
    ):
        costs[name] = (each_s := total_s / large["problems"]) / sound_s
        measured = f"{1000 * each_s:.1f} against {1000 * sound_s:.3f} ms"
        outcome.add(f"a problem in a {name}, in sound files", measured, costs[name], PROBLEM_GOAL)
    outcome.figures |= {"growth": ratios, "problem_over_sound": costs, "cpu_s": spent}
    outcome.facts.append(
        f"Growth is the CPU time for each of {many} files over that for each of {few}. It includes "
        "the bricks and the daemons' fixed costs. Checks and repairs run without a rate limit."
    )


def _reboot(options: argparse.Namespace, directory: Path, outcome: Outcome) -> None:
    with volume.filled(directory / "reboot", options.files[1]) as filled:
        outcome.figures["reboot"] = found = interruptions.reboot(filled, options.seed)
    measured = f"{interruptions.CHANGED} of {found['files']} files changed"
    outcome.add("files examined after a reboot", measured, found["examined"], EXAMINED_GOAL)


def _restart(options: argparse.Namespace, directory: Path, outcome: Outcome) -> None:
    with volume.filled(directory / "restart", options.files[1], b"") as filled:
        outcome.figures["restart"] = found = interruptions.restart(filled)
    more, usual = found["interrupted_bytes"] / 1e6, found["ordinary_bytes"] / 1e6
    what = (
        f"work repeated after `kill -9` of all daemons, in a check of {found['files']} empty files"
    )
    outcome.add(
        what, f"{more:.1f} against {usual:.1f} MB of listings", more / usual - 1, REPEATED_GOAL
    )


def _refill(options: argparse.Namespace, directory: Path, outcome: Outcome) -> None:
    found = refill.measure(options.refill_mib, options.refill_files)
    outcome.figures |= found
    for name, what in (
        ("large", f"{options.refill_mib} MiB in {refill.LARGE_FILES} files"),
        ("small", f"{options.refill_files} files of 4 KiB"),
    ):
        ratios, sides = found["ours_over_theirs"], found["refill"][name]
        pair = {k: f"{own} against {sides['glusterd'][k]}" for k, own in sides["gd2raft"].items()}
        times = f"{pair['seconds']} s, with {pair['cpu_s']} s of CPU time"
        outcome.add(f"refill of {what}", times, ratios[f"refill_{name}"], REFILL_GOAL)
        waits = f"{pair['p99_ms']} ms, of {pair['requests']} requests"
        outcome.add("a client's p99 meanwhile", waits, ratios[f"refill_{name}_p99"], P99_GOAL)
    outcome.facts += refill.FACTS


PARTS: dict[str, Callable[[argparse.Namespace, Path, Outcome], None]] = {
    "growth": _growth,
    "refill": _refill,
    "reboot": _reboot,
    "restart": _restart,
}
ON_REQUEST = ("reboot", "restart")


def _sizes(text: str) -> tuple[int, ...]:
    if len(sizes := tuple(sorted(map(arguments.count, text.split(","))))) != 2 or sizes[0] < 100:
        raise argparse.ArgumentTypeError("two numbers of at least 100, such as 20000,200000")
    return sizes


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench size", description=__doc__)
    parser.add_argument(
        "--files", type=_sizes, default="20000,200000", help="two sizes (default %(default)s)"
    )
    parser.add_argument(
        "--only",
        type=arguments.some_of(PARTS),
        default=",".join(name for name in PARTS if name not in ON_REQUEST),
        help=f"some of {', '.join(PARTS)} (default %(default)s)",
    )
    parser.add_argument(
        "--directory", type=arguments.directory, default="/var/tmp", help="where the bricks go"
    )
    for flag, default, what in (
        ("--refill-mib", refill.LARGE_MIB, "the size of all large files"),
        ("--refill-files", refill.SMALL_FILES, "the number of small files"),
    ):
        text = f"{what} of a refill (default %(default)s)"
        parser.add_argument(flag, type=arguments.count, default=default, help=text)
    parser.add_argument("--keep", action="store_true", help="keep the bricks and logs")
    arguments.seed(parser, "decides which files change")
    arguments.output(parser)
    options = parser.parse_args(words)
    parts = {name: Outcome() for name in arguments.chosen(PARTS, options.only, None)}

    def run(directory: Path) -> Outcome:
        total = Outcome()
        for name, part in parts.items():
            PARTS[name](options, directory, part)
            total.rows += part.rows[1:]
            total.figures |= part.figures
            total.violations += part.violations
        return total

    def write_docs(_: Outcome) -> None:
        for name, part in parts.items():
            facts = [
                "The volume is replica 3 on three peers, with XFS on loop devices and GlusterFS "
                f"{theirs.version()}.",
                *part.facts,
            ]
            report.write_section(
                f"size-{name}", f"Many files: {name}", facts, report.markdown(part.rows)
            )

    return proved(
        "size",
        options,
        ", ".join(parts),
        run,
        cannot=no_rig() or ours.why_not(),
        show=lambda total: report.show(total.rows),
        write_docs=write_docs,
        as_json=lambda total: {**total.figures, "violations": total.violations},
    )
