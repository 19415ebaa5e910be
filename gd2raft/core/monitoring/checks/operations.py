"""The health of the pool's own work: jobs, transactions and webhooks."""

import shlex
from collections.abc import Iterable, Iterator

from gd2raft.core import model
from gd2raft.core.findings import (
    About,
    Advice,
    Code,
    Finding,
    Severity,
    brick_name,
)
from gd2raft.core.monitoring import webhooks
from gd2raft.core.monitoring.observations import Facts, FailingPart
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction
from gd2raft.core.volumes import jobs
from gd2raft.core.wording import counted

BRICK_WALK = Code(
    "BRICK_WALK",
    Severity.INFO,
    "A command or quota is visiting every file of a brick. The finding shows the progress. The "
    "volume is not locked, and the walk continues after a restart of the daemons.",
    "Wait for the walk to end. It pauses while a peer or a disk that it needs is offline.",
)
JOB_FAILING = Code(
    "JOB_FAILING",
    Severity.WARNING,
    "A rebalance or remove-brick process keeps exiting without a result and being restarted. "
    "The finding names the peer and shows how the process exited.",
    "Read VOLUME-rebalance.log on that peer. Its files are not migrated until the cause is "
    "fixed. To cancel, run `gd2 volume rebalance VOLUME stop` or `remove-brick ... stop`.",
    "gd2 volume status {volume} tasks",
    on_request=True,
    remark="job failing",
)
REMOVAL_UNCOMMITTED = Code(
    "REMOVAL_UNCOMMITTED",
    Severity.INFO,
    "A remove-brick has finished moving files and waits for its commit. Until then its bricks "
    "still belong to the volume, but they receive no new files.",
    "Check that the job's status reports no failures. Then repeat the remove-brick command with "
    "`commit` to remove the bricks, or with `stop` to keep them.",
    "gd2 volume status {volume} tasks",
)
TRANSACTION_STUCK = Code(
    "TRANSACTION_STUCK",
    Severity.WARNING,
    "A command could not be undone and still holds its locks.",
    "Find the cause with `gd2 transaction list` and `gd2 transaction show`. Fix the named peer "
    "and run `gd2 transaction resume`, or run `gd2 transaction abort` to release the locks "
    "and leave the undo to that peer.",
    "gd2 transaction show {name}",
)
UNDO_LEFT = Code(
    "UNDO_LEFT",
    Severity.WARNING,
    "A peer still has to undo part of a command. It was offline, or it lacks a disk or a package.",
    "Bring the peer back online, or provide the disk or package that its log names. The peer "
    "then finishes the undo automatically. `gd2 transaction list` shows what is left.",
    "gd2 transaction list",
)
WEBHOOK_FAILING = Code(
    "WEBHOOK_FAILING",
    Severity.WARNING,
    "A webhook has rejected an event or failed to answer for at least 30 seconds. The leader "
    "retries every minute and sends the waiting events once the receiver is back. Events that "
    "the receiver rejected with a 4xx status (except 407, 408, 425 and 429) are skipped and "
    "are not sent again. The leader reports their number every minute instead.",
    "Restore the receiver and check with `gd2 webhook test URL` that the voters can reach it. "
    "If it is no longer needed, run `gd2 webhook remove URL`.",
    "gd2 webhook list",
)


def find(view: model.View, facts: Facts) -> Iterator[Finding]:
    yield from _of_jobs(view, facts.seen.failing)
    yield from _of_removals(view)
    yield from _of_transactions(view)
    yield from _of_walks(view)
    yield from of_webhooks(view)


def advice_for_running(transaction: str) -> Advice:
    text = f"{walks.advice(transaction).capitalize()}."
    return Advice(text, f"gd2 transaction show {transaction}") if transaction else Advice()


def _of_walks(view: model.View) -> Iterator[Finding]:
    for walk in walks.current(view.reader):
        what = f"volume {walk.volume}: {walk.describe(view)}"
        place = f"{view.host(walk.peer_id)}:{walk.path}", walk.peer_id, walk.volume
        yield Finding(
            BRICK_WALK.name,
            what,
            About.BRICK,
            *place,
            walk.started,
            *advice_for_running(walk.transaction),
        )


def _of_jobs(view: model.View, failing: Iterable[FailingPart]) -> Iterator[Finding]:
    for job, peer_id, note in failing:
        name = view.host(peer_id)
        what = f"the {job.kind.value} of volume {job.volume} on peer {name}: {note}"
        yield Finding(JOB_FAILING.name, what, About.VOLUME, job.volume, peer_id, job.volume)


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
            REMOVAL_UNCOMMITTED.name,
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
            yield Finding(WEBHOOK_FAILING.name, what, About.POOL, name, since=reached.failing_since)


def _of_transactions(view: model.View) -> Iterator[Finding]:
    for record in model.read_all(view.reader, model.TRANSACTIONS, Transaction):
        if record.phase is Phase.STUCK:
            what = f"{record.command} ({record.id})"
            yield Finding(
                TRANSACTION_STUCK.name, what, About.TRANSACTION, record.id, since=record.started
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
        yield Finding(UNDO_LEFT.name, what, About.PEER, name, peer_id, since=since)
