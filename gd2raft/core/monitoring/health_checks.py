"""Runs the health checks of the core and of the features, each in isolation."""

from collections.abc import Iterator
from importlib import import_module
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import SUBJECTS, Finding, Serving, Severity, catalog
from gd2raft.core.monitoring import feature_checks
from gd2raft.core.monitoring.conditions import MACHINE, POOL
from gd2raft.core.monitoring.feature_checks import HealthCheck, failure
from gd2raft.core.monitoring.network import link_findings
from gd2raft.core.monitoring.network.codes import PEER_UNREACHABLE
from gd2raft.core.monitoring.observations import ObservedView, PoolObservation
from gd2raft.core.monitoring.report.expected import expected

CORE_CHECKS: tuple[HealthCheck, ...] = tuple(
    check
    for subject in SUBJECTS
    for check in import_module(f"gd2raft.core.monitoring.{subject}.checks").CHECKS
)


class Examination(NamedTuple):
    """All findings, most severe first, and those of them that planned work explains."""

    found: list[Finding]
    expected: set[Finding]


def examine(view: model.View, seen: PoolObservation) -> Examination:
    found = findings(view, seen)
    try:
        return Examination(found, expected(view, found))
    except Exception as error:
        return Examination(_ordered([*found, failure("the search for planned work", error)]), set())


def findings(view: model.View, seen: PoolObservation) -> list[Finding]:
    """Return all findings, most severe first. A check that raises becomes a finding itself."""
    observed = ObservedView(view, seen)
    found = list(seen.failures)
    for check in (*CORE_CHECKS, *feature_checks.registered()):
        found += _isolated(check, observed)
    return _ordered(found)


def _isolated(check: HealthCheck, view: ObservedView) -> Iterator[Finding]:
    """Yield what the check finds before it raises, and then its failure."""
    try:
        for finding in check.run(view):
            yield link_findings.guard_advice(view, view.seen, _dated(view, finding))
    except Exception as error:
        unrated = view.started if check.code.state is not Serving.FULLY else ()
        yield failure(f"the check for {check.code.name}", error, (each.name for each in unrated))


def _dated(view: ObservedView, finding: Finding) -> Finding:
    """Add the start time to a finding if a stored condition provides one."""
    code = finding.code.name
    if finding.since or not view.with_code(code):
        return finding
    path = finding.name.partition(":/")[2]
    known = (
        view.conditions.get((code, POOL, finding.peer_id))
        or view.conditions.get((code, finding.peer_id, f"/{path}"))
        or view.conditions.get((code, finding.peer_id, MACHINE))
    )
    return finding if known is None else finding._replace(since=known.since)


def _ordered(found: list[Finding]) -> list[Finding]:
    position = {code: number for number, code in enumerate(catalog().values())}
    position[PEER_UNREACHABLE] = -1  # A broken link explains the other findings.
    severities = list(Severity)
    return sorted(found, key=lambda each: (severities.index(each.severity), position[each.code]))
