"""`bench commands --processes` shows the worst ratios first, and counts the goals that it misses."""

import itertools

from bench.commands import process_report
from bench.commands.process_orders import CHANGES, COMMON_READS, FEATURE_READS, READS
from bench.commands.processes import CLICK, CURL, GD2, GLUSTER, GLUSTERD, SIZES, name_of
from bench.common import report


def test_the_manual_shows_the_worst_ratios_first_and_then_the_common_commands(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(report, "PAGE", tmp_path / "RESULTS.md")
    monkeypatch.setattr(report, "draft", report.Draft())
    slow = {"health (60 / 12)": 0.04, "events (1 / 3)": 0.02, "volume info V (1 / 3)": 0.005}
    samples = report.Samples()
    for typed, size in itertools.product((*READS, *CHANGES), SIZES):
        name = name_of(typed, size)
        samples.add(GD2, name, slow.get(name, 0.01))
        for interface in (CLICK, CURL, GLUSTER, GLUSTERD):
            samples.add(interface, name, 0.01)

    process_report.write_docs(samples, "glusterd 10.3", [])

    text = report.read_sections(report.PAGE)["commands-processes"]
    summary, table = text.partition("**gd2 against import click**")[2].split("\n\n")[:2]
    names = [row.split(" | ")[0].removeprefix("| ") for row in table.splitlines()[2:]]
    assert [*names[:2], names[-1]] == list(slow)
    assert len(names) == process_report.WORST_SHOWN + 1
    reads = len(COMMON_READS) * len(SIZES) + len(FEATURE_READS)
    assert f"met in {reads - 2} of {reads}" in summary
