"""The health codes for the pool's own work: jobs, transactions, webhooks and health itself."""

from gd2raft.core.findings import Code, Serving, Severity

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
HEALTH_CHECK_FAILED = Code(
    "HEALTH_CHECK_FAILED",
    Severity.WARNING,
    "A part of the health check raised an unexpected error, so the pool may have problems that are "
    "not listed. The other parts have run. If the failed part rates volumes, their state is "
    "`unknown`. Alerts are not cleared while this finding lasts, unless it is muted.",
    "Look for problems with `gd2 volume status` and `gd2 peer status` instead. Report the "
    "finding as a bug (see `gd2 support-bundle --help`), or to the author of the package that it names.",
    state=Serving.UNKNOWN,
)
