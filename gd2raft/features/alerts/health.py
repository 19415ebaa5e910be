"""The findings about alerts and heartbeats that do not arrive."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.wording import counted
from gd2raft.features.alerts import records
from gd2raft.rest.v1.health import id_of

FAILING = Code(
    "ALERT_FAILING",
    Severity.WARNING,
    "A receiver, or one of its addresses, does not accept [alerts](../operate/alerts.md). The leader "
    "keeps the last ten messages, and offers them every two minutes to the addresses that lack them. "
    "It drops a message that is still refused an hour after a newer one was accepted.",
    "Run `gd2 alert test` on the leader to see the reason. Repair the receiver, or correct its URL "
    "with `gd2 alert add URL name NAME`.",
    "gd2 alert list",
)
# As a warning it would make the pool unhealthy, and so stop the heartbeat for good.
HEARTBEAT_FAILING = Code(
    "HEARTBEAT_FAILING",
    Severity.INFO,
    "The last request for the [heartbeat URL](../operate/alerts.md#notice-a-dead-pool) failed. "
    "The leader tries again every minute while the pool is healthy.",
    "Check that the leader can reach the URL, or correct it with `gd2 alert heartbeat URL`.",
    "gd2 alert list",
)


def _failure(name: str, why: str = "", since: float = 0.0) -> Finding:
    return Finding(FAILING, f"alert receiver {name} {why}", About.POOL, name, since=since)


def id_of_failure(name: str) -> str:
    """Return the id of the finding about a receiver."""
    return id_of(_failure(name))


def _failing_receivers(view: model.View) -> Iterator[Finding]:
    for receiver in records.receivers(view):
        ledger = records.ledger(view, receiver.name)
        if not receiver.url:
            yield _failure(receiver.name, "was restored from an export without its URL")
        elif ledger.failing_since:
            why = f"has not accepted {counted(len(ledger.outbox), 'message')}"
            yield _failure(receiver.name, why, ledger.failing_since)


def _failing_heartbeat(view: model.View) -> Iterator[Finding]:
    if found := records.missed_beat(view):
        what = f"the request for the heartbeat URL failed: {found.error}"
        yield Finding(HEARTBEAT_FAILING, what, About.POOL, since=found.since)


CHECKS = (
    HealthCheck(FAILING, _failing_receivers),
    HealthCheck(HEARTBEAT_FAILING, _failing_heartbeat),
)
