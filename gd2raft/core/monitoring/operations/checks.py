"""The health of the pool's own work: jobs, transactions and webhooks."""

import shlex
from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import (
    About,
    Advice,
    Finding,
    brick_name,
)
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.monitoring.operations.codes import (
    BRICK_WALK,
    JOB_FAILING,
    REMOVAL_UNCOMMITTED,
    TRANSACTION_STUCK,
    UNDO_LEFT,
    WEBHOOK_FAILING,
)
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction
from gd2raft.core.volumes import jobs
from gd2raft.core.wording import counted


def advice_for_running(transaction: str) -> Advice:
    text = f"{walks.advice(transaction).capitalize()}."
    return Advice(text, f"gd2 transaction show {transaction}") if transaction else Advice()


def _of_walks(view: model.View) -> Iterator[Finding]:
    for walk in walks.current(view.reader):
        what = f"volume {walk.volume}: {walk.describe(view)}"
        place = f"{view.host(walk.peer_id)}:{walk.path}", walk.peer_id, walk.volume
        yield Finding(
            BRICK_WALK,
            what,
            About.BRICK,
            *place,
            walk.started,
            *advice_for_running(walk.transaction),
        )


def _of_jobs(view: ObservedView) -> Iterator[Finding]:
    for job, peer_id, note in view.seen.failing:
        name = view.host(peer_id)
        what = f"the {job.kind.value} of volume {job.volume} on peer {name}: {note}"
        yield Finding(JOB_FAILING, what, About.VOLUME, job.volume, peer_id, job.volume)


def _of_removals(view: model.View) -> Iterator[Finding]:
    for job in model.read_all(view.reader, jobs.JOBS, jobs.Job):
        if job.kind is not jobs.Kind.REMOVE_BRICK or job.phase is not jobs.Phase.WANTED:
            continue
        volume = view.volume(job.volume)
        if volume is None or volume.job != job.id:
            continue
        if jobs.overall(job, jobs.results(view, job)) is not jobs.Status.COMPLETED:
            continue
        leaving = [brick_name(view, brick) for brick in volume.bricks() if brick.id in job.bricks]
        what = (
            f"volume {volume.name}: the removal of {counted(len(leaving), 'brick')} has finished "
            "moving files and waits for its commit"
        )
        command = shlex.join(["gd2", "volume", "remove-brick", volume.name, *leaving, "commit"])
        yield Finding(
            REMOVAL_UNCOMMITTED,
            what,
            About.VOLUME,
            volume.name,
            volume=volume.name,
            do=REMOVAL_UNCOMMITTED.do,
            run=command,
        )


def of_webhooks(view: model.View) -> Iterator[Finding]:
    """Report failing webhooks by their position in the list, because URL paths may be secret."""
    for number, (webhook, reached) in enumerate(webhooks.hooks(view), 1):
        if reached.error:
            name = f"webhook {number} ({webhooks.without_secrets(webhook.url)})"
            what = f"{name} is not accepting events: {reached.error}"
            yield Finding(WEBHOOK_FAILING, what, About.POOL, name, since=reached.failing_since)


def _of_transactions(view: model.View) -> Iterator[Finding]:
    for record in model.read_all(view.reader, model.TRANSACTIONS, Transaction):
        if record.phase is Phase.STUCK:
            what = f"{record.command} ({record.id})"
            yield Finding(
                TRANSACTION_STUCK, what, About.TRANSACTION, record.id, since=record.started
            )
    left: dict[tuple[str, str], float] = {}  # The earliest start time by peer and command.
    for key, item in view.reader.list(model.LEFTOVERS):
        if key.count("/") == 2:  # Skip the guard keys.
            leftover = model.load(key, item.value, Leftover)
            where = key.split("/")[1], leftover.command
            left[where] = min(left.get(where, leftover.since), leftover.since)
    for (peer_id, command), since in sorted(left.items()):
        name = view.host(peer_id)
        what = f"peer {name} still has to undo its part of the failed command {command}"
        yield Finding(UNDO_LEFT, what, About.PEER, name, peer_id, since=since)


CHECKS = (
    HealthCheck(JOB_FAILING, _of_jobs),
    HealthCheck(REMOVAL_UNCOMMITTED, _of_removals),
    HealthCheck(TRANSACTION_STUCK, _of_transactions),
    HealthCheck(BRICK_WALK, _of_walks),
    HealthCheck(WEBHOOK_FAILING, of_webhooks),
)
