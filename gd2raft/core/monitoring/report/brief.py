"""Shortens a report to examples of similar findings, of which a zone's outage has thousands."""

from collections.abc import Hashable, Mapping, Sequence

from gd2raft.core.findings import About, Finding

EXAMPLES_MAX = 25
"""This is more than `gd2` prints of any kind."""


def examples(found: Sequence[Finding], roots: Mapping[Finding, Finding]) -> dict[Finding, int]:
    """Return the findings to show, each with the number of omitted ones that it stands for.

    Findings are similar if they have the same code, severity and root cause. Without a cause they
    must be about volumes and have the same advice. A cause is never omitted.
    """
    causes = {id(root) for root in roots.values()}  # Hashing thousands of findings is slow.
    shown: dict[Finding, int] = {}
    similar: dict[Hashable, list[Finding]] = {}
    for finding in found:
        root = roots.get(finding)
        has_own_advice = finding.about is not About.VOLUME or not finding.do
        if root is None and (has_own_advice or id(finding) in causes):
            shown[finding] = 0
            continue
        kind = (finding.code, finding.raised_to, id(root) if root else finding.do)
        group = similar.setdefault(kind, [])
        group.append(finding)
        if len(group) <= EXAMPLES_MAX:
            shown[finding] = 0
    for group in similar.values():
        if len(group) > EXAMPLES_MAX:
            shown[group[EXAMPLES_MAX - 1]] = len(group) - EXAMPLES_MAX
    return shown
