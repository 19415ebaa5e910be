"""The section of docs/benchmarks.md about many peers and its plot, from the results that are kept
in docs/plots. Measures nothing.
"""

from __future__ import annotations

import json
from typing import Any

from bench.common import report
from bench.common.curve import Curve, fit
from bench.crowd.crowd import ALONE

ROWS = (
    ("form_s", "form the pool, s"),
    ("join_ms", "one more joins, ms"),
    ("messages_per_join", "messages for a join"),
    ("memory_mib_median", "memory of a daemon (PSS, median), MiB"),
    ("memory_gib", "memory of all, GiB"),
    ("idle_cores", "cores at rest, all"),
    *((f"{what}_ms", f"{what}, ms") for what in ("create", "start", "set", "stop", "delete")),
    ("messages_per_create", "messages for a create"),
    ("messages_of_bystanders", "messages of ten others meanwhile"),
    ("leader_cpu_ms_per_commit", "leader's CPU for a commit, 50 a second, ms"),
    ("spread_p50_ms", "a change is everywhere, median, ms"),
    ("spread_p99_ms", "a change is everywhere, p99, ms"),
    ("fast_behind_max_s", "anybody behind under 50 changes a second, at most, s"),
    ("leader_kill_s", "leader killed: writes again, s"),
    ("restart_all_s", "all killed and started: whole again, s"),
    ("detach_new_keys_s", "a peer is detached: all have new keys, s"),
    ("detach_commands_failed", "commands that failed meanwhile"),
    ("catch_up_s", "away for 10,000 changes: current again, s"),
)
"""What a reader asks for. The raw results have more."""
ROWS_OF_GLUSTERD = (
    ("form_s", "form the pool, s"),
    ("join_ms", "one more is probed, ms"),
    ("memory_mib_median", "memory of a glusterd (PSS, median), MiB"),
    ("idle_cores", "cores at rest, all"),
    *((f"{what}_ms", f"{what}, ms") for what in ("create", "start", "set", "stop", "delete")),
    ("packets_per_create", "packets for a create"),
    ("packets_per_join", "packets for a join"),
    ("packets_per_set", "packets for a set"),
)
FITTED = ("form_s", "create_ms", "start_ms", "set_ms", "packets_per_create")
EXTRAPOLATED = (100, 1000)


def write_docs() -> None:
    """The section of docs/benchmarks.md, from all results that are kept."""
    kept, rivals = _results("peers"), _results("glusterd")
    plot(kept, rivals)
    lines = [
        "## Many peers", "",
        *_about(kept),
        "- Real daemons on this one machine, forked from one process; a replica 3 volume with real bricks. Voters, hosts and the client run before the others, as on machines of their own.",
        "- Messages for a join are those of all peers in that time: in the run with 2000 also of peers that changed their upstream after the forming.",
        "- Raw results: docs/plots/peers-N.json. Repeat: `./dev bench peers --peers N --write-docs`; the table from the kept results: `--report`.",
        "- How it is arranged and why: [many peers](design/many-peers.md).",
        "", report.markdown(_table(kept, ROWS)), "", *(_beside(rivals) if rivals else []), "![Many peers](plots/peers.svg)",
    ]  # fmt: skip
    report.replace_section(report.DOCS / "benchmarks.md", "peers", "\n".join(lines))


def _results(name: str) -> list[dict[str, Any]]:
    """Those that are kept, by size."""
    kept = [json.loads(path.read_text()) for path in (report.DOCS / "plots").glob(f"{name}-*.json")]
    return sorted(kept, key=lambda found: int(found["peers"]))


def _about(kept: list[dict[str, Any]]) -> list[str]:
    return [
        f"- {found['peers']} peers: {found.get('date', '')} commit {found['commit']}, {found['machine']}."
        + (
            f" **{n} daemons share a process**, except the first {ALONE}."
            if (n := found.get("per_process", 1)) > 1
            else ""
        )
        + (f" It ended early: {found['failed'].splitlines()[0][:200]}" if "failed" in found else "")
        for found in kept
    ]


def _table(kept: list[dict[str, Any]], wanted: tuple[tuple[str, str], ...]) -> list[list[str]]:
    rows = [["", *(str(found["peers"]) + " peers" for found in kept)]]
    return rows + [[text, *(_cell(found.get(name)) for found in kept)] for name, text in wanted]


def _beside(rivals: list[dict[str, Any]]) -> list[str]:
    """The opponent: what was measured, and the curves through it."""
    texts = dict(ROWS_OF_GLUSTERD)
    rows = [["", "n peers", "residual", *(f"at {n}, extrapolated" for n in EXTRAPOLATED)]]
    for name in FITTED:
        if curve := fit(_points(rivals, name)):
            rows.append(
                [
                    texts[name],
                    str(curve),
                    f"{100 * curve.residual:.0f} %",
                    *(_cell(curve.at(n)) for n in EXTRAPOLATED),
                ]
            )
    return [
        f"### Beside them: glusterd {rivals[-1]['version']}", "", *_about(rivals),
        "- Each glusterd in a network namespace of its own, with the package's hook scripts. Probed one after the other. A replica 3 volume with real bricks on the three that joined last, asked of "
        "the first by its RPC over a kept connection; medians of five. All of them share the cores and the disk: a part of each time is that.",
        "- Packets and bytes: what left all peers by their cables until 2 s after the work was done everywhere, without bare acknowledgements, less what they say at rest in as long. It is what "
        "corresponds to messages of the first table, with two differences: several messages may share a packet, and for a command of ours the commit and its feed are not among its messages.",
        "- Repeat: `./dev bench peers --glusterd --peers N --write-docs`. Raw results: docs/plots/glusterd-N.json.",
        "", report.markdown(_table(rivals, ROWS_OF_GLUSTERD)), "",
        "Fitted by least squares of relative errors: of c0 + c1 n + c2 n², the terms (c1 and c2 positive) that leave the smallest residual (root of the mean square, over the degrees of freedom). "
        "Beyond the largest size of the table above nothing was measured.",
        "", report.markdown(rows), "",
    ]  # fmt: skip


def _points(kept: list[dict[str, Any]], name: str) -> list[tuple[float, float]]:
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
            "spread_p99_ms": "a change is everywhere, p99",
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


def plot(kept: list[dict[str, Any]], rivals: list[dict[str, Any]]) -> None:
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
