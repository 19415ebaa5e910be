"""Benchmark reports: statistics, a table, a plot, and a marked section of bench/RESULTS.md.

Samples are in seconds and are shown in milliseconds. This file must not know what was measured.
"""

import contextlib
import datetime
import hashlib
import math
import os
import platform
import re
import shutil
import statistics
import subprocess
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
RESULTS = ROOT / "bench" / "results"
PAGE = ROOT / "bench" / "RESULTS.md"
HEADING = "# Benchmark results\n\nWritten by `./dev bench NAME --write-docs`; every section says how to repeat it.\n"
FILE_WORK = (
    "share",
    "check",
    "repair",
    "moves",
    "refill",
    "wsync",
    "size-",
    "diagnose-",
    "files",
    "caches-",
)
"""Sections whose names begin like this measure work on files, and have a page of their own."""
ONLY_STORED = ("commands-basic", *(f"outage-breaks-{seconds}" for seconds in (3, 8, 21, 35)))
"""These sections would repeat another table, so they stay in the records."""
_MEASURED = (".", ":(exclude)*.md", ":(exclude)docs/plots", ":(exclude)bench/results")


@dataclass
class Draft:
    """What the running benchmark has reported. bench/publish.py stores it when the run ends."""

    seed: int | None = None
    sections: dict[str, str] = field(default_factory=dict)


draft = Draft()


class Samples:
    """Durations in seconds by (side, operation)."""

    def __init__(self) -> None:
        self._durations: dict[tuple[str, str], list[float]] = defaultdict(list)

    def add(self, side: str, operation: str, seconds: float) -> None:
        self._durations[side, operation].append(seconds)

    def of(self, side: str, operation: str) -> list[float]:
        """Return the sorted samples. Raises KeyError if nothing was measured."""
        if (side, operation) not in self._durations:
            raise KeyError(f"no sample of {operation} by {side}")
        return sorted(self._durations[side, operation])

    def median_ms(self, side: str, operation: str) -> float:
        return 1000 * statistics.median(self.of(side, operation))

    def percentile_ms(self, side: str, operation: str, percent: float) -> float:
        return 1000 * percentile(self.of(side, operation), percent)

    def ratio(self, operation: str, ours: str, theirs: str) -> float:
        """Median over median."""
        return self.median_ms(ours, operation) / self.median_ms(theirs, operation)


def percentile(ordered: Sequence[float], percent: float) -> float:
    """Nearest rank: always a value that was really seen. With fewer than 100 values the 99th percentile is the largest.

    >>> percentile([1, 2, 3, 4], 50), percentile([1, 2, 3, 4], 99)
    (2, 4)
    """
    return ordered[max(math.ceil(percent / 100 * len(ordered)), 1) - 1]


def milliseconds(value: float) -> str:
    """Three digits that matter.

    >>> [milliseconds(x) for x in (0.3456, 34.56, 2234.5)]
    ['0.346', '34.6', '2234']
    """
    return f"{value:.0f}" if value >= 100 else f"{value:.3g}"


@dataclass(frozen=True)
class Comparison:
    """What was measured: of one side, or of two (ours first) with goals for the ratio of medians."""

    samples: Samples
    labels: Sequence[str]
    operations: Sequence[str]
    goals: Mapping[str, float] = field(default_factory=dict)

    def ratio(self, operation: str) -> float:
        return self.samples.ratio(operation, self.labels[0], self.labels[1])

    def table(self) -> list[list[str]]:
        """Rows of cells, the heading first.

        With two sides: the ratio of medians, and whether it meets the goal (where there is one).
        """
        compared = len(self.labels) == 2
        heading = ["ms"]
        for label in self.labels:
            heading += [f"{label} median", "middle half", "n"]
        rows = [heading + (["ours/theirs", "goal"] if compared else [])]
        for operation in self.operations:
            cells = [cell for label in self.labels for cell in self._cells(label, operation)]
            rows.append(
                [
                    operation,
                    *cells,
                    *(
                        _verdict(self.ratio(operation), self.goals.get(operation))
                        if compared
                        else []
                    ),
                ]
            )
        return rows

    def _cells(self, label: str, operation: str) -> list[str]:
        low, high = (
            milliseconds(self.samples.percentile_ms(label, operation, percent))
            for percent in (25, 75)
        )
        median = milliseconds(self.samples.median_ms(label, operation))
        return [median, f"{low} - {high}", str(len(self.samples.of(label, operation)))]


def _verdict(ratio: float, goal: float | None) -> list[str]:
    if goal is None:
        return [f"{ratio:.3f}", ""]
    return [f"{ratio:.3f}", f"{goal:g} {'met' if ratio <= goal else 'MISSED'}"]


def show(rows: Sequence[Sequence[str]]) -> None:
    """Print rows in columns: the first to the left, numbers to the right."""
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    for first, *others in rows:
        print(
            "  ".join(
                [
                    first.ljust(widths[0]),
                    *(cell.rjust(width) for cell, width in zip(others, widths[1:], strict=True)),
                ]
            )
        )


def markdown(rows: Sequence[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in rows]
    return "\n".join([lines[0], "|---" + "|---:" * (len(rows[0]) - 1) + "|", *lines[1:]])


def machine() -> str:
    """One line: what this ran on."""
    memory = re.search(r"MemTotal:\s+(\d+)", Path("/proc/meminfo").read_text())
    model = re.search(r"model name\s*:\s*(.+)", Path("/proc/cpuinfo").read_text())
    gib = int(memory.group(1)) / 2**20 if memory else math.nan
    name = model.group(1).strip() if model else platform.machine()
    return f"{os.cpu_count()} cores ({name}), {gib:.0f} GiB, Linux {platform.release()}, Python {platform.python_version()}"


def file_system(path: Path) -> str:
    """The type of the file system that holds `path`: the mount with the longest matching prefix."""
    mounts = [line.split()[1:3] for line in Path("/proc/mounts").read_text().splitlines()]
    holding = [(len(point), kind) for point, kind in mounts if path.resolve().is_relative_to(point)]
    return max(holding)[1] if holding else "unknown"


def commit() -> str:
    """Name the last commit that changed more than results and pages, and any changes since.

    A long run can therefore commit its results so far, and resume under the same name.
    """
    if shutil.which("git") is None:
        return "unknown"

    def git(*arguments: str) -> bytes:
        command = ["git", *arguments, "--", *_MEASURED]
        return subprocess.run(command, cwd=ROOT, capture_output=True, timeout=60).stdout

    known = git("log", "-1", "--format=%H").decode()[:8]
    if known and (changes := git("diff", "HEAD")):
        return f"{known} with uncommitted changes ({hashlib.sha256(changes).hexdigest()[:4]})"
    return known or "unknown"


def write_docs(
    name: str, title: str, measured: Comparison, facts: Sequence[str], *, repeat: str = ""
) -> None:
    """Replace or append the section `name` in bench/RESULTS.md, and write its plot.

    The plot is docs/plots/<name>.svg. `repeat` names the benchmark if it differs from `name`.
    """
    plot(name, title, measured)
    note = "The middle half is the range from the 25th to the 75th percentile of the n samples."
    body = f"{markdown(measured.table())}\n\n{note}\n\n![{title}](../docs/plots/{name}.svg)"
    write_section(name, title, facts, body, repeat=repeat)


def write_section(
    name: str, title: str, facts: Sequence[str], body: str, *, repeat: str = ""
) -> None:
    """Write a section of bench/RESULTS.md with the machine, the method and the results."""
    about = [
        f"{datetime.datetime.now(datetime.UTC).date()}, commit {commit()}.",
        f"{machine()}.",
        *facts,
        f"Repeat: `./dev bench {repeat or name} --write-docs`.",
    ]
    submit(name, section(title, about, body))


def section(title: str, facts: Sequence[str], *paragraphs: str) -> str:
    return "\n\n".join([f"## {title}", bullets(facts), *paragraphs])


def bullets(lines: Sequence[str]) -> str:
    return "\n".join(f"- {line}" for line in lines)


def submit(name: str, text: str) -> None:
    """Write a section of bench/RESULTS.md, and add it to the record of this run."""
    draft.sections[name] = text
    if name not in ONLY_STORED:
        replace_section(page_of(name), name, text)


def pages() -> tuple[Path, Path]:
    return PAGE, PAGE.with_name("RESULTS-files.md")


def page_of(section_name: str) -> Path:
    main, files = pages()
    return files if section_name.startswith(FILE_WORK) else main


def read_sections(page: Path) -> dict[str, str]:
    text = page.read_text() if page.exists() else ""
    return dict(re.findall(r"<!-- bench:(\S+) -->\n(.*?)\n?<!-- end -->", text, re.S))


def replace_section(page: Path, name: str, body: str) -> None:
    """The text between `<!-- bench:NAME -->` and the next `<!-- end -->`; appended when the page
    has no such marks.
    """
    text = page.read_text() if page.exists() else HEADING
    section = f"<!-- bench:{name} -->\n{body}\n<!-- end -->"
    pattern = re.compile(rf"<!-- bench:{re.escape(name)} -->.*?<!-- end -->", re.DOTALL)
    text, found = pattern.subn(lambda _: section, text, count=1)
    if not found:
        text = f"{text.rstrip()}\n\n{section}\n"
    page.parent.mkdir(parents=True, exist_ok=True)
    page.write_text(text)


@contextlib.contextmanager
def figure(name: str, *grid: int, figsize: tuple[float, float]) -> Iterator[Any]:
    """Yield axes or a grid of axes, and save the figure as docs/plots/NAME.svg."""
    import matplotlib  # here: a run without --write-docs must not pay for it, nor need it

    matplotlib.use("Agg")
    matplotlib.rcParams["svg.hashsalt"] = "bench"  # the same numbers give the same file
    from matplotlib import pyplot, ticker

    made, axes = pyplot.subplots(*grid, figsize=figsize)
    yield axes
    for axis in (one for each in made.axes for one in (each.xaxis, each.yaxis)):
        if isinstance(axis.get_major_formatter(), ticker.LogFormatter):  # 20, not 2 x 10^1
            low, high = axis.get_view_interval()
            axis.set_major_locator(ticker.LogLocator(subs=(1, 2, 5) if high < 300 * low else (1,)))
            axis.set_major_formatter("{x:,.10g}")
            axis.set_minor_formatter("")
    made.tight_layout()
    (DOCS / "plots").mkdir(parents=True, exist_ok=True)
    made.savefig(DOCS / "plots" / f"{name}.svg", metadata={"Date": None})
    pyplot.close(made)


def plot(name: str, title: str, measured: Comparison) -> None:
    """Plot medians as dots on a logarithmic scale, with a whisker to the 75th percentile."""
    samples, labels, operations = measured.samples, measured.labels, measured.operations
    with figure(name, figsize=(8, 0.36 * len(operations) + 1.5)) as axes:
        for index, label in enumerate(labels):
            medians = [samples.median_ms(label, operation) for operation in operations]
            whiskers = [
                max(samples.percentile_ms(label, name, 75) - median, 0.0)
                for name, median in zip(operations, medians, strict=True)
            ]
            places = [
                row + 0.36 * (index - (len(labels) - 1) / 2) for row in range(len(operations))
            ]
            axes.errorbar(
                medians,
                places,
                xerr=[[0.0] * len(medians), whiskers],
                fmt="o",
                capsize=3,
                label=label,
            )
            for median, place in zip(medians, places, strict=True):
                axes.annotate(
                    milliseconds(median),
                    (median, place),
                    (-7, 0),
                    textcoords="offset points",
                    ha="right",
                    va="center",
                    fontsize=8,
                )
        axes.margins(x=0.15, y=0.5 / len(operations))
        axes.set_yticks(range(len(operations)), operations)
        axes.invert_yaxis()
        axes.set(
            xscale="log", xlabel="milliseconds, median; whisker to the 75th percentile", title=title
        )
        axes.grid(axis="x", alpha=0.3)
        axes.legend()
