"""The tables and the plot of `bench peers`, from the results that are stored in bench/results."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from bench.common import report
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
    ("cluster_status_ms", "cluster status, ms"),
    ("leader_cpu_ms_per_commit", "leader's CPU per commit at 50 per second, ms"),
    ("spread_p50_ms", "a change reaches every peer, median, ms"),
    ("spread_p99_ms", "a change reaches every peer, p99, ms"),
    ("fast_rate", "changes per second, when 50 are attempted"),
    ("fast_behind_max_s", "largest lag meanwhile, s"),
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
ALWAYS_SHOWN = "unplanned_elections"
"""This row counts failures, so every series shows its own."""
NOT_IN_SERIES = frozenset({"rest", "spread", "lists"})
"""The series of many sizes, which the plot shows, leaves out these usual experiments."""


def result_path(name: str, peers: int, left_out: Sequence[str] = ()) -> Path:
    """Return where a run is stored. A partial run of gd2raft never replaces a whole one.

    The plot's series has its own files, because a usual run of two sizes would cut it short.

    >>> [result_path("peers", 10, out).stem for out in ([], ["fast"], ["rest", "spread", "lists"])]
    ['peers-10', 'peers-10-partial', 'peers-10-series']
    """
    suffix = ""
    if left_out and name == "peers":
        suffix = "-series" if NOT_IN_SERIES.issubset(left_out) else "-partial"
    return report.RESULTS / f"{name}-{peers}{suffix}.json"


def keep(found: Result) -> None:
    """Store the result of a run in bench/results, and write the section and the plot again."""
    path = result_path(found["name"], found["peers"], found["left_out"])
    path.write_text(json.dumps(found, indent=1) + "\n")
    write_docs()


def write_docs() -> None:
    plot()
    report.submit("peers", section())


def table(runs: Sequence[Result], hidden: Sequence[str] = ()) -> list[list[str]]:
    """Return a column for each run, and a row for each published figure that some run has."""
    rows = [["", *(f"{found['peers']:,} peers" for found in runs)]]
    for name, text in ROWS_OF_GLUSTERD if runs[0]["name"] == "glusterd" else ROWS:
        if name not in hidden and any(found.get(name) is not None for found in runs):
            rows.append([text, *(_cell(found.get(name)) for found in runs)])
    return rows


def section() -> str:
    """Return the section of bench/RESULTS.md. Each figure comes from the first series that has it."""
    facts = [
        "All daemons are real and run on one machine, forked from one process. The pool has one "
        "replica 3 volume with real bricks, and the time of a command is the median of nine.",
        "The voters, the relays, the volume's peers, a joining peer and the client have a raised "
        "scheduling priority at every size, as if they had their own machines. "
        "[The design note](../docs/design/many-peers.md#how-the-benchmark-runs-a-thousand-real-daemons) "
        "explains the set-up.",
        "Messages for a join include all peers' messages during that time, such as those of peers "
        "that are still changing their upstream.",
    ]
    parts = ["![Scaling with the number of peers](../docs/plots/peers.svg)"]
    shown: list[str] = []
    for runs in _series("peers"):
        rows = table(runs, shown)
        if len(rows) > 1:
            parts += [_origin(f"Commit {runs[0]['commit']}", runs), report.markdown(rows)]
        shown += [name for name in runs[-1] if name != ALWAYS_SHOWN]
    for runs in _series("glusterd")[:1]:
        parts += _beside(runs)
    return report.section("Many peers", facts, *parts)


def _series(name: str) -> list[list[Result]]:
    """Group the stored results so that no table mixes unlike runs.

    The series with the most sizes comes first, and the newer one of two that have equally many.
    """
    kept = [json.loads(path.read_text()) for path in report.RESULTS.glob(f"{name}-*.json")]
    kept.sort(key=lambda found: int(found["peers"]))
    keys = ["machine"] if name == "glusterd" else ["commit", "machine", "per_process", "left_out"]
    groups: dict[str, list[Result]] = {}
    for found in kept:
        groups.setdefault(str([found.get(key) for key in keys]), []).append(found)
    return sorted(groups.values(), key=lambda runs: (len(runs), runs[0]["date"]), reverse=True)


def _origin(subject: str, runs: Sequence[Result]) -> str:
    """Say where a series was measured, and how to repeat it."""
    first = runs[0]
    text = f"{subject}, measured on {first['date']} with {first['machine']}."
    if first["name"] == "glusterd":
        return f"{text} Repeat: `./dev bench peers --glusterd --peers N --write-docs`."
    options = f"--peers {','.join(str(found['peers']) for found in runs)}"
    if first["per_process"] > 1:
        text += f" **{first['per_process']} daemons share a process**, except the first {ALONE}."
        options += f" --per-process {first['per_process']}"
    options += f" --skip {','.join(first['left_out'])}" if first["left_out"] else " --all"
    return f"{text} Repeat: `./dev bench peers {options} --write-docs`."


def _beside(runs: Sequence[Result]) -> list[str]:
    """Return the paragraphs about glusterd."""
    name_and_version = f"glusterd {runs[0]['version']}"
    facts = [
        "Each glusterd runs in its own network namespace, with the package's hook scripts and "
        "without a raised priority. All of them share the cores and the disk.",
        "The peers are probed one at a time. A replica 3 volume is created on the last three, "
        "through the first peer's RPC. Times are medians of five.",
        "Packets are counted on all peers until 2 s after the work is done, without pure "
        "acknowledgements and idle traffic. They are not the same unit as the messages above. "
        "Several messages can share a packet, and gd2raft's count excludes the commit and its "
        "replication, which reaches each peer once.",
    ]
    return [
        f"### The same with {name_and_version}",
        report.bullets(facts),
        _origin(name_and_version, runs),
        report.markdown(table(runs)),
    ]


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


class Panel(NamedTuple):
    title: str
    unit: str
    ours: str
    theirs: str
    their_note: str = ""


PANELS = (
    Panel("Traffic to create a volume", "messages or packets", "messages_per_create", "packets_per_create", ", packets"),
    Panel("Time to create a volume", "milliseconds", "create_ms", "create_ms"),
    Panel("Time to set an option", "milliseconds", "set_ms", "set_ms"),
    Panel("Time to form the pool", "seconds", "form_s", "form_s"),
)  # fmt: skip
OUR_COLOUR, THEIR_COLOUR = "#1f6feb", "#d1601a"


def plot() -> None:
    """Draw docs/plots/peers.svg from the first series of each daemon, without extrapolating."""
    ours = next(iter(_series("peers")), [])
    theirs = next(iter(_series("glusterd")), [])
    sizes = [3, 10, 30, 100, 300, 1000]
    with report.figure("peers", 2, 2, figsize=(9, 6.4)) as panels:
        for axes, panel in zip(panels.flat, PANELS, strict=True):
            our_label = "gd2raft, messages" if panel.their_note else "gd2raft"
            _draw(axes, ours, panel.ours, our_label, OUR_COLOUR, "o")
            _draw(axes, theirs, panel.theirs, f"glusterd{panel.their_note}", THEIR_COLOUR, "s")
            axes.set(xscale="log", yscale="log", title=panel.title)
            axes.set(xlabel="peers in the pool", ylabel=panel.unit)
            axes.set_xticks(sizes, [f"{size:,}" for size in sizes])
            axes.margins(x=0.08, y=0.2)
            axes.minorticks_off()
            axes.grid(alpha=0.3)
            axes.legend(fontsize=9, loc="best")
        panels.flat[0].figure.supxlabel(_caption(ours, theirs), fontsize=8.5)


def _draw(axes: Any, runs: Sequence[Result], key: str, label: str, colour: str, mark: str) -> None:
    """Draw one line, and write its last value beside it."""
    points = [(found["peers"], found[key]) for found in runs if key in found]
    if not points:
        return
    axes.plot(*zip(*points, strict=True), marker=mark, color=colour, label=label)
    axes.annotate(
        _cell(points[-1][1]),
        points[-1],
        (0, 7),
        textcoords="offset points",
        ha="center",
        color=colour,
    )


def _caption(ours: Sequence[Result], theirs: Sequence[Result]) -> str:
    lines = [
        "All daemons are real and share one machine. The volume has three bricks.",
        "gd2raft's voters and relays, the volume's three peers and the client had a raised "
        "scheduling priority. No glusterd had one.",
    ]
    if ours and theirs:
        machines = [runs[0]["machine"].partition(", ")[0] for runs in (ours, theirs)]
        lines.append(
            f"gd2raft ran on {machines[0]}. glusterd {theirs[0]['version']} ran on {machines[1]}, "
            f"with up to {theirs[-1]['peers']} peers."
        )
    return "\n".join(lines)
