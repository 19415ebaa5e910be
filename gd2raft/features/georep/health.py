"""The health codes of geo-replication. The leader stores the problems that they report."""

from collections.abc import Iterator
from functools import partial

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.features.georep import records, status

STATUS = "gd2 georep status {volume}"
FAULTY = Code(
    status.FAULTY,
    Severity.WARNING,
    "A geo-replication worker cannot send changes to the secondary. The changes are kept on "
    "the brick and are sent when the worker recovers.",
    "Fix the cause that `gd2 georep status` shows for the brick. The worker restarts automatically.",
    STATUS,
)
LAGGING = Code(
    status.LAGGING,
    Severity.WARNING,
    "The oldest change that has not reached the secondary is older than the session's "
    "`lag-limit`. A forced failover would lose the changes since then.",
    "Start or resume the session if it is not running. Otherwise check the bandwidth between "
    "the sites, or raise the limit with `gd2 georep config VOLUME lag-limit=SECONDS`.",
    STATUS,
    caused_by=(FAULTY,),
)
INCOMPLETE = Code(
    status.INCOMPLETE,
    Severity.WARNING,
    "The secondary differs from the primary although gsyncd treats the changes as sent. A check "
    "found differences, a test file did not arrive intact, gsyncd gave up on some files, or the "
    "session cannot copy a sharded volume.",
    "Fix the cause that the finding names, and run `gd2 georep repair VOLUME`.",
    STATUS,
)
FAILOVER = Code(
    "GEOREP_FAILOVER",
    Severity.WARNING,
    "A failover or failback has not finished, so the volume's new changes are not replicated. "
    "After a forced failover, this lasts until the former primary has rejoined.",
    "Check what the failover is waiting for. After a forced failover, run `gd2 georep failback "
    "VOLUME` on the former primary, or `gd2 georep revoke VOLUME` here if that site is gone for good.",
    STATUS,
)


def _observed(code: Code, view: model.View) -> Iterator[Finding]:
    for session in records.sessions(view):
        stored = records.problems(view, session.id)
        # The result of a check must show at once, and not only after the leader's next rounds.
        checked = status.SessionStatus(session, [], records.site_check(view, session))
        for problem in (*stored, *(each for each in checked.differences() if each not in stored)):
            if problem.code == code.name:
                name = session.volume
                yield Finding(code, problem.what, About.VOLUME, name, volume=name, do=problem.do)


def _unfinished(view: model.View) -> Iterator[Finding]:
    found = {
        session.volume: f"is read-only while it hands over to {session.target}"
        for session in records.sessions(view)
        if session.switch
    }
    promoted = (each.volume for each in records.secondaries(view) if each.promotion)
    found |= dict.fromkeys(promoted, "was promoted to primary and has no secondary yet")
    for name, text in found.items():
        yield Finding(FAILOVER, f"volume {name} {text}", About.VOLUME, name, volume=name)


CHECKS = (
    *(HealthCheck(code, partial(_observed, code)) for code in (FAULTY, LAGGING, INCOMPLETE)),
    HealthCheck(FAILOVER, _unfinished),
)
