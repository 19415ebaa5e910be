"""The section of bench/RESULTS.md about many peers and its plot, from the results that are kept
in bench/results. Measures nothing.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from bench.common import report
from bench.common.curve import Curve, fit
from bench.crowd.crowd import ALONE

Result = dict[str, Any]

ROWS = (
    ("form_s", "form the pool, s"),
    ("join_ms", "one more peer joins, ms"),
    ("messages_per_join", "messages for a join"),
    ("memory_mib_median", "memory of a daemon (PSS, median), MiB"),
    ("memory_gib", "memory of all daemons, GiB"),
    ("idle_cores", "cores used by the idle pool"),
    *((f"{what}_ms", f"{what}, ms") for what in ("create", "start", "set", "stop", "delete")),
    ("messages_per_create", "messages for a create"),
    ("messages_of_bystanders", "messages of ten uninvolved peers meanwhile"),
    ("leader_cpu_ms_per_commit", "leader's CPU per commit at 50 per second, ms"),
    ("spread_p50_ms", "a change reaches every peer, median, ms"),
    ("spread_p99_ms", "a change reaches every peer, p99, ms"),
    ("fast_behind_max_s", "largest lag at 50 changes per second, s"),
    ("leader_kill_s", "leader killed, until writes work again, s"),
    ("relay_kill_all_current_s", "a relay killed, until a change reaches every peer, s"),
    ("tenth_back_s", "a tenth of the peers restarted, until they are current, s"),
    ("start_thirty_ms", "start of a volume with 30 bricks, ms"),
    ("unplanned_elections", "unplanned elections"),
    ("restart_all_s", "all daemons killed, until all are online again, s"),
    ("detach_new_keys_s", "a peer is detached, until all have new keys, s"),
    ("detach_commands_failed", "commands that failed meanwhile"),
    ("catch_up_s", "catching up on 10,000 missed changes, s"),
)
"""What a reader asks for. The raw results have more."""
ROWS_OF_GLUSTERD = (
    ("form_s", "form the pool, s"),
    ("join_ms", "one more peer is probed, ms"),
    ("memory_mib_median", "memory of a glusterd (PSS, median), MiB"),
    ("idle_cores", "cores used by the idle pool"),
    *((f"{what}_ms", f"{what}, ms") for what in ("create", "start", "set", "stop", "delete")),
    ("packets_per_create", "packets for a create"),
    ("packets_per_join", "packets for a join"),
    ("packets_per_set", "packets for a set"),
)
FITTED = ("form_s", "create_ms", "start_ms", "set_ms", "packets_per_create")
EXTRAPOLATED = (100, 1000)


def result_path(name: str, peers: int) -> Path:
    return report.RESULTS / f"{name}-{peers}.json"


def keep(found: Result) -> None:
    """Store the result of a run in bench/results, and write the section again."""
    result_path(found["name"], found["peers"]).write_text(json.dumps(found, indent=1) + "\n")
    write_docs()


def write_docs() -> None:
    """Write the section of bench/RESULTS.md from all kept results."""
    kept, rivals = _results("peers"), _results("glusterd")
    series = _series(kept, "commit", "machine", "per_process")
    widest = max(series, key=lambda runs: runs[-1]["peers"] / runs[0]["peers"], default=[])
    plot(widest, max(_series(rivals, "machine"), key=len, default=[]))
    lines = [
        "## Many peers", "",
        "- All daemons are real and run on one machine, forked from one process. The pool has one replica 3 volume with real bricks.",
        "- The voters, the volume's peers, a joining peer and the client have a raised scheduling priority, as if they had their own machines. "
        "[The design note](../docs/design/many-peers.md) explains the set-up.",
        "- Messages for a join include all peers' messages during that time, such as those of peers that are still changing their upstream.",
        "- Each table comes from one commit on one machine. Do not compare times between the tables.",
        "- Repeat: `./dev bench peers --peers N --write-docs`. The raw results are in bench/results/peers-N.json.", "",
        *(line for runs in series for line in _runs(runs, f"Commit {runs[0]['commit']}", ROWS)),
        *(_beside(rivals) if rivals else []),
        "The plot shows the series of each daemon that covers the widest range of sizes. Dashed lines are extrapolations.", "", "![Many peers](../docs/plots/peers.svg)",
    ]  # fmt: skip
    report.submit("peers", "\n".join(lines))


def _results(name: str) -> list[Result]:
    """Load the kept results, by size."""
    kept = [json.loads(path.read_text()) for path in report.RESULTS.glob(f"{name}-*.json")]
    return sorted(kept, key=lambda found: int(found["peers"]))


def _series(kept: list[Result], *keys: str) -> list[list[Result]]:
    """Group the results that agree in these keys, so that no table mixes unlike runs."""
    groups: dict[tuple[object, ...], list[Result]] = {}
    for found in kept:
        groups.setdefault(tuple(found.get(key) for key in keys), []).append(found)
    return list(groups.values())


def _runs(runs: list[Result], subject: str, wanted: tuple[tuple[str, str], ...]) -> list[str]:
    """Return the lines that introduce one series and show its table."""
    about = f"{subject}, measured on {runs[0].get('date', '')} with {runs[0]['machine']}."
    if (shared := runs[0].get("per_process", 1)) > 1:
        about += f" **{shared} daemons share a process**, except the first {ALONE}."
    for found in runs:
        if "failed" in found:
            about += f" The run with {found['peers']} peers failed: {found['failed'].splitlines()[0][:200]}"
    rows = [["", *(f"{found['peers']} peers" for found in runs)]]
    for name, text in wanted:
        if any(found.get(name) is not None for found in runs):
            rows.append([text, *(_cell(found.get(name)) for found in runs)])
    return [about, "", report.markdown(rows), "", *_partial_runs(runs)]


def _partial_runs(runs: list[Result]) -> list[str]:
    """Return the lines that say how to repeat the runs that left out experiments."""
    lines = []
    for found in runs:
        if skipped := ",".join(found.get("left_out", ())):
            shared = found.get("per_process", 1)
            sharing = f"--per-process {shared} " if shared > 1 else ""
            lines += [f"The run with {found['peers']} peers used `{sharing}--skip {skipped}`.", ""]
    return lines


def _beside(rivals: list[Result]) -> list[str]:
    """Return the lines about glusterd: its measurements, and the curves fitted to them."""
    series = _series(rivals, "machine")
    name_and_version = f"glusterd {rivals[-1]['version']}"
    texts = dict(ROWS_OF_GLUSTERD)
    rows = [["", "n peers", "residual", *(f"at {n}, extrapolated" for n in EXTRAPOLATED)]]
    for name in FITTED:
        if curve := fit(_points(max(series, key=len), name)):
            rows.append(
                [
                    texts[name],
                    str(curve),
                    f"{100 * curve.residual:.0f} %",
                    *(_cell(curve.at(n)) for n in EXTRAPOLATED),
                ]
            )
    return [
        f"### The same with {name_and_version}", "",
        "- Each glusterd runs in its own network namespace, with the package's hook scripts. All of them share the cores and the disk, which is part of every time.",
        "- The peers are probed one at a time. A replica 3 volume is created on the last three, through the first peer's RPC. Times are medians of five.",
        "- Packets are counted on all peers until 2 s after the work is done, without pure acknowledgements and idle traffic. They correspond roughly to the messages above. However, several "
        "messages can share a packet, and gd2raft's message counts exclude the commit and its replication.",
        "- Repeat: `./dev bench peers --glusterd --peers N --write-docs`. The raw results are in bench/results/glusterd-N.json.", "",
        *(line for runs in series for line in _runs(runs, name_and_version, ROWS_OF_GLUSTERD)),
        "The following curves are fitted to the longest series, by least squares of the relative errors. Each uses those terms of c0 + c1 n + c2 n² that leave the smallest residual. "
        "The last two columns are extrapolations, not measurements.",
        "", report.markdown(rows), "",
    ]  # fmt: skip


def _points(kept: list[Result], name: str) -> list[tuple[float, float]]:
    return [(found["peers"], found[name]) for found in kept if name in found]


def _cell(value: object) -> str:
    """
    >>> [_cell(value) for value in (None, True, 12, 12345, 0.12345, 0.0000024, [3, 1.0])]
    ['-', 'yes', '12', '12345', '0.123', '0', '3 + 1']
    """
    if value is None:
        return "-"
    if isinstance(value, list):
        return " + ".join(map(_cell, value))
    if isinstance(value, bool):
        return "yes" if value else "no"
    return f"{value:.3g}" if isinstance(value, float) and 0.0001 < value < 1000 else f"{value:.0f}"


PANELS = (
    (
        "seconds",
        {"form_s": "form", "restart_all_s": "all restarted", "leader_kill_s": "leader killed"},
        {"form_s": "form"},
    ),
    (
        "milliseconds",
        {
            "create_ms": "create",
            "set_ms": "set",
            "delete_ms": "delete",
            "spread_p99_ms": "a change reaches every peer, p99",
        },
        {"create_ms": "create", "set_ms": "set", "delete_ms": "delete"},
    ),
    (
        "MiB for a daemon",
        {"memory_mib_median": "median", "memory_mib_leader": "leader"},
        {"memory_mib_median": "median"},
    ),
    (
        "messages; glusterd: packets",
        {
            "messages_per_join": "a join",
            "messages_per_create": "a create",
            "messages_per_set": "a set",
        },
        {
            "packets_per_join": "a join",
            "packets_per_create": "a create",
            "packets_per_set": "a set",
        },
    ),
)
"""Unit, lines of ours, lines of glusterd: these have the colours of ours in the same order."""


def plot(kept: list[Result], rivals: list[Result]) -> None:
    """docs/plots/peers.svg: four panels over the number of peers, both axes logarithmic.

    Of glusterd the points, and a curve, dashed where extrapolated.
    """
    furthest = max((found["peers"] for found in kept), default=1)
    with report.figure("peers", 2, 2, figsize=(10, 7)) as panels:
        for axes, (unit, lines, theirs) in zip(panels.flat, PANELS, strict=True):
            for name, label in lines.items():
                points = _points(kept, name)
                axes.plot([n for n, _ in points], [value for _, value in points], "o-", label=label)
            for number, (name, label) in enumerate(theirs.items()):
                if points := _points(rivals, name):
                    axes.plot(
                        [n for n, _ in points],
                        [value for _, value in points],
                        "x",
                        color=f"C{number}",
                        label=f"glusterd: {label}",
                    )
                    if curve := fit(points):
                        _draw(axes, curve, points[0][0], points[-1][0], furthest, f"C{number}")
            axes.set(xscale="log", yscale="log", xlabel="peers", ylabel=unit)
            axes.grid(alpha=0.3)
            axes.legend(fontsize=7)


def _draw(axes: Any, curve: Curve, first: float, last: float, furthest: float, colour: str) -> None:
    """Over what was measured, and dashed from there on."""
    for begin, end, style in ((first, last, "-"), (last, furthest, "--")):
        if end > begin:
            places = [begin * (end / begin) ** (step / 50) for step in range(51)]
            axes.plot(places, [curve.at(n) for n in places], style, color=colour, linewidth=0.8)
