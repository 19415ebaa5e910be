"""Shortens a report to examples of similar findings, of which a zone's outage has thousands."""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence

from gd2raft.core.findings import About, Finding

EXAMPLES_MAX = 25
"""This is more than `gd2` prints of any kind."""


def examples(found: Sequence[Finding], roots: Mapping[Finding, Finding]) -> dict[Finding, int]:
    """Return the findings to show, each with the number of omitted ones that it stands for.

    Findings are similar if they have the same code, severity and root cause. Without a cause they
    must be about volumes and have the same advice. A cause is never omitted.
    """
    causes = set(roots.values())
    shown: dict[Finding, int] = {}
    last_example: dict[Hashable, Finding] = {}
    counts = Counter[Hashable]()
    for finding in found:
        root = roots.get(finding)
        has_own_advice = finding.about is not About.VOLUME or not finding.do
        if root is None and (has_own_advice or finding in causes):
            shown[finding] = 0
            continue
        kind = (finding.code, finding.raised_to, root or finding.do)
        counts[kind] += 1
        if counts[kind] <= EXAMPLES_MAX:
            shown[finding] = 0
            last_example[kind] = finding
    for kind, count in counts.items():
        shown[last_example[kind]] = max(0, count - EXAMPLES_MAX)
    return shown
