"""Translation of REST errors into glusterd's wording, which scripts look for.

The tables are keyed by REST's stable error codes. An error that is not in the tables keeps its REST
message and hint.
"""

import errno
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import NamedTuple

from gd2raft.core.plan import CommandError, Failed
from gd2raft.gluster_cli import brick_words as bricks
from gd2raft.gluster_cli.advice import with_hint
from gd2raft.gluster_cli.call import FAILED, GlusterCall, Refusal

PROBE, DETACH, CREATE, DELETE, STOP, REBALANCE = 1, 2, 4, 7, 9, 11
ADD_BRICK, REMOVE_BRICK, REPLACE_BRICK, LOG_ROTATE, SYNC, RESET = 13, 14, 15, 16, 19, 20
PROFILE, HEAL, STATEDUMP, CLEAR_LOCKS = 23, 31, 32, 34
BARRIER, GET, RESET_BRICK = 40, 41, 47

Words = str | Callable[[GlusterCall, CommandError], str]
"""A message, or a function that returns one. Keys of the request may appear in braces."""


class StatusMessage(NamedTuple):
    """A message with an unusual errno or return value, which show in the XML and the exit code."""

    words: Words
    errno: int = FAILED
    ret: int = -1


Table = Mapping[str, Words | StatusMessage]


def not_joining(call: GlusterCall, error: CommandError) -> str:
    kind = error.fields.get("kind")
    if kind not in ("in-pool", "has-volumes"):
        return ""
    host = call.text("hostname")
    return f"{host} is either already part of another cluster or having volumes configured"


def not_migrated(_call: GlusterCall, error: CommandError) -> str:
    how = "has failed" if error.fields.get("status") == "failed" else "is in progress"
    return f"use 'force' option as migration {how}"


NO_VOLUME = "Volume {volname} does not exist"
NOT_STARTED = "Volume {volname} is not in the started state"
NO_QUORUM = "Quorum not met. Volume operation not allowed."
NO_QUORUM_FOR_PEERS = "Cluster quorum is not met. Changing peers is not allowed in this state"
SHD_OFF = "Self-heal-daemon is disabled. Heal will not be triggered on volume {volname}"
REBALANCING = "Volume name {volname} rebalance is in progress. Please retry after completion"
OF_ALL: Table = {
    "volume-not-found": NO_VOLUME,
    "not-started": "Volume {volname} is not started",
    "already-started": "Volume {volname} already started",
    "no-quorum": NO_QUORUM,
    "no-server-quorum": NO_QUORUM,
    "outcome-unknown": "The command timed out and may or may not take effect. Run the same command again to see its "
    "result",
}
NEW_BRICKS: Table = {
    "peer-not-found": "Pre-validation failed on localhost. Please check log file for details",
    "brick-in-use": bricks.taken,
    "same-peer": bricks.same_peer,
    "peer-offline": bricks.offline,
    "job-under-way": REBALANCING,
    Failed.code: bricks.bad_path,
}
ONE_BRICK: Table = {
    **NEW_BRICKS,
    "not-started": "volume: {volname} is not started",
    "no-such-brick": "brick: {src-brick} does not exist in volume: {volname}",
}
OF_PROCEDURE: Mapping[int, Table] = {
    PROBE: {
        "unreachable": StatusMessage(
            "Probe returned with Transport endpoint is not connected", errno.ENOTCONN
        ),
        "no-quorum": StatusMessage(NO_QUORUM_FOR_PEERS, 8),
        "peer-refuses": StatusMessage(not_joining, 3),
    },
    DETACH: {
        "peer-not-found": StatusMessage("{hostname} is not part of cluster", 2),
        "is-self": StatusMessage("{hostname} is localhost", 1),
        "has-bricks": StatusMessage(
            "Peer {hostname} hosts one or more bricks. If the peer is in not recoverable state "
            "then use either replace-brick or remove-brick command with force to remove all bricks "
            "from the peer and attempt the peer detach again.",
            3,
            ret=1,
        ),
        "peer-offline": StatusMessage(
            "One of the peers is probably down. Check with 'peer status'", 4
        ),
        "no-quorum": StatusMessage(NO_QUORUM_FOR_PEERS, 5),
    },
    CREATE: {
        **NEW_BRICKS,
        "peer-not-found": bricks.unknown_host,
        "volume-exists": StatusMessage("Volume {volname} already exists", 0),
    },
    DELETE: {
        "started": "Volume {volname} has been started.Volume needs to be stopped before deletion.",
        "peer-offline": "Some of the peers are down",
        "has-snapshots": lambda call, error: (
            f"Cannot delete Volume {call.text('volname')} ,as it has {error.fields['count']} "
            "snapshots. To delete the volume, first delete all the snapshots under it."
        ),
    },
    STOP: {
        "not-started": NOT_STARTED,
        "job-under-way": "rebalance session is in progress for the volume '{volname}'",
    },
    REBALANCE: {
        "not-started": "Volume {volname} needs to be started to perform rebalance",
        "no-rebalance": "Rebalance not started for volume {volname}.",
        "no-remove-brick": "remove-brick not started for volume {volname}.",
        "not-distributed": "Volume {volname} is not a distribute volume or contains only 1 brick.\n"
        "Not performing rebalance",
        "job-under-way": "Rebalance on {volname} is already started",
        "remove-brick-pending": "A remove-brick task on volume {volname} is not yet committed. "
        "Either commit or stop the remove-brick task.",
    },
    ADD_BRICK: {
        **NEW_BRICKS,
        "volume-not-found": StatusMessage("Unable to get volinfo for volume name {volname}", 0),
        "bad-layout": StatusMessage(bricks.count_to_add, 0),
        "stopped": " Volume must not be in stopped state when replica-count needs to  be increased.",
    },
    REMOVE_BRICK: {
        "volume-not-found": StatusMessage(NO_VOLUME, 0),
        "no-such-brick": StatusMessage(bricks.not_of_volume, 0),
        "bad-layout": StatusMessage(bricks.count_to_remove, 0),
        "peer-offline": bricks.offline,
        "last-bricks": "Deleting all the bricks of the volume is not allowed",
        **dict.fromkeys(
            ("not-decommissioned", "needs-force"),
            "Brick {brick1} is not decommissioned. Use start or force option",
        ),
        "not-needed": "Migration of data is not needed when reducing replica count. "
        "Use the 'force' option",
        "not-started": "Volume {volname} needs to be started before remove-brick "
        "(you can use 'force' or 'commit' to override this behavior)",
        "remove-brick-pending": "An earlier remove-brick task exists for volume {volname}. "
        "Either commit it or stop it before starting a new task.",
        "job-under-way": "Rebalance is in progress. Please retry after completion",
        "not-migrated": not_migrated,
        "files-left": "use 'force' option as migration of some files might have been skipped "
        "or has failed",
    },
    REPLACE_BRICK: {
        **ONE_BRICK,
        "same-brick": bricks.taken,
        "not-redundant": "replace-brick is not permitted on distribute only volumes. "
        "Please use add-brick and remove-brick operations instead.",
    },
    RESET_BRICK: {
        **ONE_BRICK,
        "not-reset": bricks.still_running,
        Failed.code: bricks.not_emptied,
    },
    LOG_ROTATE: {
        "not-started": "Volume {volname} needs to be started before log rotate.",
        "no-such-brick": "Incorrect brick {brick} for volume {volname}",
    },
    SYNC: {"peer-not-found": "{hostname}, is not a friend"},
    RESET: {"needs-force": "'{key}' is protected. To reset use 'force'."},
    PROFILE: {
        "not-started": "Volume {volname} is not started.",
        "already-started": "Profile on Volume {volname} is already started",
        "profile-not-started": "Profile on Volume {volname} is not started",
        "no-such-brick": "Brick ops failed on localhost. Please check log file for details",
    },
    HEAL: {
        "not-started": "Volume {volname} is not started.",
        "not-redundant": SHD_OFF,
        "shd-off": SHD_OFF,
    },
    STATEDUMP: {"not-started": NOT_STARTED},
    CLEAR_LOCKS: {
        "not-started": "Couldn't get port numbers of local bricks",
        "no-such-path": "clear-locks getxattr command failed. Reason: No such file or directory",
    },
    BARRIER: {"already-so": "Failed to reconfigure barrier."},
}
WITHOUT_ERRNO = (REPLACE_BRICK, RESET_BRICK, GET)


def refusal_of(call: GlusterCall, procedure: int, error: CommandError, own: Table) -> Refusal:
    """Return a refusal with glusterd's message, or else with REST's message, and REST's hint.

    `own` is the wording that the procedure brings itself.
    """
    found = {**OF_ALL, **OF_PROCEDURE.get(procedure, {}), **own}.get(error.code, "")
    usual = 0 if procedure in WITHOUT_ERRNO else FAILED
    words, number, ret = found if isinstance(found, StatusMessage) else StatusMessage(found, usual)
    text = (
        words(call, error) if callable(words) else words.format_map(defaultdict(str, call.values))
    )
    if text == bricks.HAS_ARBITER:  # glusterd detects this later than other wrong counts.
        number = FAILED
    if "takeover" in error.fields:  # glusterd's message would hide the reason.
        text = ""
    return Refusal(with_hint(text, error), number, ret=ret)
