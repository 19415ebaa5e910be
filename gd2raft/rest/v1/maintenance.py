"""Routes that make a volume's processes clear locks or rotate their logs.

These routes do not change the pool's state.
"""

import re
from enum import StrEnum

from gd2raft.commands import lookup
from gd2raft.core.plan import NotFound, Refused, Request
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.volumes.volume_paths import check_path
from gd2raft.queries.built_in import CLEAR_LOCKS, ROTATE_LOGS
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.peer_queries import by_brick, chosen_bricks
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import TIMEOUT, Routes

CLEAR_S = 25.0
KEY_BYTES_MAX = 255
"""Maximum length of an extended attribute's name, which carries the command to GlusterFS."""
RANGE = re.compile(r"\d{1,19},\d{1,19}-\d{1,19}")
ROUTES = Routes()


class LockState(StrEnum):
    """The state of a lock: `blocked` if a client is waiting for it, `granted` if it is held."""

    BLOCKED = "blocked"
    GRANTED = "granted"
    ALL = "all"


class LockType(StrEnum):
    """The type of a lock.

    GlusterFS itself takes `inode` locks on a file's data and `entry` locks on the names in a
    directory. Applications take `posix` locks.
    """

    INODE = "inode"
    ENTRY = "entry"
    POSIX = "posix"


class ClearLocks(Request, frozen=True, kw_only=True):
    """Selects the locks to clear on `path`, which is a path within the volume.

    `range` (WHENCE,START-LENGTH) applies to inode and posix locks, and `basename` to entry locks.
    An empty value selects all locks.
    """

    volume: str
    path: VolumeText
    kind: LockState
    type: LockType
    range: VolumeText = ""
    basename: VolumeText = ""

    def key(self) -> str:
        """Return the extended attribute name that encodes this command. Raises Refused."""
        only = self.basename if self.type is LockType.ENTRY else self.range
        if (self.range if self.type is LockType.ENTRY else self.basename) or (
            self.range and not RANGE.fullmatch(self.range)
        ):
            raise Refused(
                "use a range (WHENCE,START-LENGTH, such as 0,0-100) only for inode and posix "
                "locks, and a basename only for entry locks",
                code="bad-parameter",
            )
        if "/" in only or not only.isprintable():
            raise Refused(
                f"{only[:300]!r} is not a valid basename; give a file name without slashes or "
                "control characters",
                code="bad-parameter",
            )
        key = f"glusterfs.clrlk.t{self.type}.k{self.kind}"
        if only:
            key += f".{only}"
        if len(key.encode()) > KEY_BYTES_MAX:
            raise Refused(
                f"the basename has {len(only.encode())} bytes, which is too long for GlusterFS; "
                "omit it to clear all entry locks of the directory",
                code="bad-parameter",
            )
        return key


class ClearedLocks(schemas.Shape, frozen=True, kw_only=True):
    """The result of clearing locks. `lines` is GlusterFS's report of how many were cleared."""

    lines: list[str]


class RotateLogs(Request, frozen=True, kw_only=True):
    """A request to rotate brick logs. `brick` (PEER:/path) restricts it to one brick."""

    volume: str
    brick: VolumeText = ""


class RotatedLog(schemas.Shape, frozen=True, kw_only=True):
    """The result of rotating a brick's log.

    `log` is the file that the brick now writes to, and `kept` is the file with the earlier
    messages. `error` explains why the log was not rotated.
    """

    info: schemas.BrickInfo
    log: str = ""
    kept: str = ""
    error: str = ""


@ROUTES.change(
    "POST /v1/volumes/{volume}/clear-locks",
    "volume-clear-locks",
    ClearedLocks,
    role="operator",
    request=ClearLocks,
    parameters=(TIMEOUT,),
    not_in_body=("volume",),
    errors=(400, 404, 500),
)
async def clear_locks(call: Call) -> Reply:
    """Clear the locks that clients hold or are waiting for on a path."""
    request = await call.parsed(ClearLocks)
    path, key = check_path(request.path), request.key()
    volume = lookup.started_volume(call.view(), request.volume)
    replies = await CLEAR_LOCKS.send(
        call, volume, {"path": path, "key": key}, peers=[call.api.peer_id], timeout_s=CLEAR_S
    )
    found = replies.only(volume, "not-cleared")
    if found.get("missing"):
        raise NotFound(
            f"there is no {path} in volume {volume.name}",
            hint="give the path from the root of the volume, without the mount point",
            code="no-such-path",
        )
    return Reply(body=ClearedLocks(lines=found["lines"]))


@ROUTES.change(
    "POST /v1/volumes/{volume}/rotate-logs",
    "volume-rotate-logs",
    list[RotatedLog],
    role="operator",
    scope="process",
    request=RotateLogs,
    parameters=(TIMEOUT,),
    not_in_body=("volume",),
    errors=(400, 404),
)
async def rotate_logs(call: Call) -> Reply:
    """Rotate the log files of a volume's bricks."""
    request = await call.parsed(RotateLogs)
    volume = lookup.started_volume(call.view(), request.volume)
    bricks = chosen_bricks(call, volume, request.brick)
    answered = await ROTATE_LOGS.send(call, volume, {"bricks": [b.id for b in bricks]})
    return Reply(
        body=[
            RotatedLog(
                info=i, log=k.get("log", ""), kept=k.get("kept", ""), error=k.get("error", "")
            )
            for i, k in by_brick(call, volume, answered, bricks)
        ]
    )
